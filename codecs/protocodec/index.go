package protocodec

import "leat/codecs/internal/varint"

// occurrence is a value of a field in the record, or a piece of a message that has to be merged. from and to are the
// position of its bytes, and next is the next occurrence of the same field.
type occurrence struct {
	from, to int32
	next     int32 // index in machine.occurrences, or -1
	packed   bool  // the bytes are a packed list
}

// head has the first and last occurrence of a field, or -1 if there is none.
type head struct{ first, last int32 }

// whole adds an occurrence for the whole record, as a message in one piece, and returns its index.
func (m *machine) whole() int32 { return m.piece(0, int32(len(m.record))) }

// piece adds an occurrence without a next one, and returns its index.
func (m *machine) piece(from, to int32) int32 {
	m.occurrences = append(m.occurrences, occurrence{from: from, to: to, next: -1})
	return int32(len(m.occurrences) - 1)
}

// scan finds the occurrences of all fields in the pieces of a message, which must be valid. It notes the last value of
// a singular scalar, all pieces of a singular message, all values of a list or map, and only the last field of a oneof.
// The heads of the fields start at m.heads[base]. close removes them again.
func (m *machine) scan(t *message, pieces int32) (base int) {
	base = len(m.heads)
	for range len(t.fields) + t.oneofs {
		m.heads = append(m.heads, head{-1, -1})
	}
	for ; pieces >= 0; pieces = m.occurrences[pieces].next {
		p := m.occurrences[pieces]
		m.scanPiece(t, base, m.record[:p.to], int(p.from))
	}
	return base
}

// close removes the heads of a scan, and all occurrences from mark on.
func (m *machine) close(base, mark int) {
	m.heads, m.occurrences = m.heads[:base], m.occurrences[:mark]
}

func (m *machine) scanPiece(t *message, base int, b []byte, i int) {
	var never fault
	for i < len(b) {
		number, wire, next := never.tag(b, i)
		if next < 0 {
			return
		}
		place := t.find(number)
		end := never.skip(b, next, number, wire, 0)
		if end < 0 {
			return
		}
		i = end
		if place < 0 || m.lean && !t.fields[place].completes() {
			continue
		}
		f := &t.fields[place]
		from, to := next, end
		packed := false
		switch {
		case wire == wireBytes && (f.wire == wireBytes || f.packable()):
			from, to = span(b, next)
			packed = f.wire != wireBytes
		case wire != f.wire:
			continue // skipped, like unknown fields
		case wire == wireGroup:
			to = endOfGroup(b, end, number)
		}
		o := occurrence{from: int32(from), to: int32(to), next: -1, packed: packed}
		if f.extension && m.ignored[o.from] {
			continue
		}
		if m.lean && f.msg != nil && (f.list || f.isMap) {
			switch {
			case m.lacking || m.completeOne(f, o):
			case f.extension:
				m.ignore(o.from)
			default:
				m.lacking = true
			}
			continue
		}
		m.note(t, base, place, o)
	}
}

// endOfGroup returns the index of the end tag of a group. end is the index after this tag. The function searches
// backwards, which is correct because no shorter suffix of a tag is the same tag.
func endOfGroup(b []byte, end int, number uint32) int {
	want := uint64(number)<<3 | uint64(wireEnd)
	for i := end - 1; i >= 0 && i >= end-varint.MaxBytes; i-- {
		if v, next := varint.Read(b, i); next == end && v == want {
			return i
		}
	}
	return end
}

func (m *machine) note(t *message, base, place int, o occurrence) {
	f := &t.fields[place]
	h := &m.heads[base+place]
	if f.oneof >= 0 {
		current := &m.heads[base+len(t.fields)+f.oneof]
		if before := current.first; before >= 0 && before != int32(place) {
			m.heads[base+int(before)] = head{-1, -1}
		}
		current.first = int32(place)
	}
	switch {
	case h.first >= 0 && !f.list && f.msg == nil:
		m.occurrences[h.first] = o
		return
	case h.first < 0:
		h.first = int32(len(m.occurrences))
	default:
		m.occurrences[h.last].next = int32(len(m.occurrences))
	}
	h.last = int32(len(m.occurrences))
	m.occurrences = append(m.occurrences, o)
}
