package protocodec

import (
	"leat/codecs"
	"leat/codecs/internal/asked"
	"leat/codecs/internal/varint"
)

// The functions in this file find the values at the paths that a program does not support. A message field may occur
// several times in a record, and its value is then merged from these pieces. The functions read all pieces of a message
// together, and are correct for every record that has been validated.

// evaluate sets the requested cells of a message and of everything in it. pieces is the first piece of the message.
func (m *machine) evaluate(w *asked.Tree, t *message, pieces int32) {
	if w.Column >= 0 {
		m.set(w.Column, m.messageCell(t, pieces))
	}
	m.evaluateInside(w, t, pieces)
}

// evaluateInside sets the requested cells of everything in a message, but not that of the message itself.
func (m *machine) evaluateInside(w *asked.Tree, t *message, pieces int32) {
	if len(w.Members) == 0 && len(w.Elements) == 0 || t.special.isScalar() {
		return
	}
	mark := len(m.occurrences)
	base := m.scan(t, pieces)
	switch t.special {
	case object:
		m.evaluateMap(w, &t.fields[0], m.heads[base])
	case list:
		m.evaluateList(w, &t.fields[0], m.heads[base])
	case anyValue:
		m.evaluateValue(w, t, base)
	default:
		for k := range w.Members {
			if place, known := t.byName[w.Members[k].Step.Member]; known {
				m.evaluateField(w.Members[k].Tree, &t.fields[place], m.heads[base+place])
			}
		}
		if t.unpacks() {
			m.evaluateContent(w, t, base)
		}
	}
	m.close(base, mark)
}

// evaluateValue sets the requested cells inside the struct or list of a google.protobuf.Value.
func (m *machine) evaluateValue(w *asked.Tree, t *message, base int) {
	for place := range t.fields {
		f := &t.fields[place]
		if h := m.heads[base+place]; h.first >= 0 && f.msg != nil {
			m.evaluateInside(w, f.msg, h.first)
		}
	}
}

func (m *machine) evaluateField(w *asked.Tree, f *field, h head) {
	switch {
	case f.list && w.Packed != nil:
		m.pack(w, f, h)
	case f.list || f.isMap:
		m.evaluateMany(w, f, h)
	case h.first < 0:
		if w.Column >= 0 {
			m.set(w.Column, m.absent(f))
		}
	default:
		m.evaluateOne(w, f, h.first)
	}
}

// evaluateOne sets the requested cells of one value of f.
func (m *machine) evaluateOne(w *asked.Tree, f *field, o int32) {
	switch {
	case f.msg != nil:
		m.evaluate(w, f.msg, o)
	case w.Column >= 0:
		m.set(w.Column, m.scalarCell(f, m.occurrences[o]))
	}
}

// scalarCell returns the cell for a value that is not a message.
func (m *machine) scalarCell(f *field, o occurrence) codecs.Value {
	if f.wire == wireBytes {
		return f.bytesCell(m.record[o.from:o.to])
	}
	bits, _ := number(f.wire, m.record, int(o.from))
	return m.detailed(f.cell(bits))
}

func (m *machine) evaluateMany(w *asked.Tree, f *field, h head) {
	if w.Column >= 0 {
		from := m.begin()
		m.manyText(f, h)
		if f.list {
			m.set(w.Column, codecs.ArrayValue(view(m.arena[from:])))
		} else {
			m.set(w.Column, codecs.ObjectValue(view(m.arena[from:])))
		}
	}
	if f.list {
		m.evaluateList(w, f, h)
	} else {
		m.evaluateMap(w, f, h)
	}
}

func (m *machine) evaluateList(w *asked.Tree, f *field, h head) {
	for k := range w.Elements {
		mark := len(m.occurrences)
		if o := m.element(f, h, w.Elements[k].Step.Index); o >= 0 {
			m.evaluateOne(w.Elements[k].Tree, f, o)
		}
		m.occurrences = m.occurrences[:mark]
	}
}

// element returns the occurrence of the list element at an index, or -1.
func (m *machine) element(f *field, h head, index int) int32 {
	for c := m.values(f, h); c.next(); index-- {
		if index == 0 {
			return m.piece(c.value.from, c.value.to)
		}
	}
	return -1
}

// cursor iterates over the values of a list.
type cursor struct {
	m     *machine
	f     *field
	at    int32 // the next occurrence, or -1
	in    occurrence
	value occurrence
}

func (m *machine) values(f *field, h head) cursor { return cursor{m: m, f: f, at: h.first} }

func (c *cursor) next() bool {
	for {
		if c.in.from < c.in.to {
			_, end := number(c.f.wire, c.m.record, int(c.in.from))
			c.value = occurrence{from: c.in.from, to: int32(end), next: -1}
			c.in.from = int32(end)
			return true
		}
		if c.at < 0 {
			return false
		}
		c.value = c.m.occurrences[c.at]
		c.at = c.value.next
		if !c.value.packed {
			return true
		}
		c.in = c.value
	}
}

// evaluateMap sets the requested cells of the entries of a map. If several entries have the same key, the last one
// counts.
func (m *machine) evaluateMap(w *asked.Tree, f *field, h head) {
	for k := range w.Members {
		mark := len(m.occurrences)
		found := int32(-1)
		for o := h.first; o >= 0; o = m.occurrences[o].next {
			if m.hasKey(f.msg, o, w.Members[k].Step.Member) {
				found = o
			}
		}
		if found >= 0 {
			m.evaluateEntry(w.Members[k].Tree, f.msg, found)
		}
		m.occurrences = m.occurrences[:mark]
	}
}

// entry returns the indexes of the key and value fields of a map entry. They have the numbers 1 and 2, and may be
// declared in any order.
func (t *message) entry() (key, value int) { return t.find(1), t.find(2) }

func (m *machine) hasKey(t *message, o int32, name string) bool {
	mark := len(m.occurrences)
	key, _ := t.entry()
	base := m.scan(t, m.piece(m.occurrences[o].from, m.occurrences[o].to))
	var buffer [24]byte
	same := string(m.appendKey(buffer[:0], &t.fields[key], m.heads[base+key])) == name
	m.close(base, mark)
	return same
}

// appendKey appends the key of a map entry in the form of a member name, without quotes.
func (m *machine) appendKey(dst []byte, f *field, h head) []byte {
	switch {
	case h.first < 0 && f.absent.Kind == codecs.String:
		return dst
	case h.first < 0:
		return append(dst, f.text...)
	case f.wire == wireBytes:
		o := m.occurrences[h.first]
		return append(dst, m.record[o.from:o.to]...)
	}
	return codecs.AppendJSON(dst, m.scalarCell(f, m.occurrences[h.first]))
}

func (m *machine) evaluateEntry(w *asked.Tree, t *message, o int32) {
	mark := len(m.occurrences)
	_, value := t.entry()
	f := &t.fields[value]
	base := m.scan(t, m.piece(m.occurrences[o].from, m.occurrences[o].to))
	switch h := m.heads[base+value]; {
	case h.first < 0 && f.msg == nil:
		if w.Column >= 0 {
			m.set(w.Column, f.absent)
		}
	default:
		m.evaluateOne(w, f, h.first)
	}
	m.close(base, mark)
}

// messageCell returns the cell for a message.
func (m *machine) messageCell(t *message, pieces int32) codecs.Value {
	if t.special.isScalar() {
		return m.scalarMessage(t, pieces)
	}
	if t.special == anyValue {
		return m.valueCell(t, pieces)
	}
	from := m.begin()
	m.messageText(t, pieces)
	if t.special == list {
		return codecs.ArrayValue(view(m.arena[from:]))
	}
	return codecs.ObjectValue(view(m.arena[from:]))
}

// valueCell returns the cell for a google.protobuf.Value. It is null if the Value is empty.
func (m *machine) valueCell(t *message, pieces int32) codecs.Value {
	mark := len(m.occurrences)
	base := m.scan(t, pieces)
	v := codecs.NullValue()
	for place := range t.fields {
		f := &t.fields[place]
		switch h := m.heads[base+place]; {
		case h.first < 0:
		case f.msg != nil:
			v = m.messageCell(f.msg, h.first)
		default:
			v = m.scalarCell(f, m.occurrences[h.first])
		}
	}
	m.close(base, mark)
	return v
}

// scalarMessage returns the cell for a Timestamp, Duration or wrapper message.
func (m *machine) scalarMessage(t *message, pieces int32) codecs.Value {
	mark := len(m.occurrences)
	base := m.scan(t, pieces)
	v := codecs.Value{}
	if t.special == wrapper {
		f := &t.fields[0]
		v = f.absent
		if m.heads[base].first >= 0 {
			v = m.scalarCell(f, m.occurrences[m.heads[base].first])
		}
	} else {
		var parts [2]int64
		for place := range parts {
			if h := m.heads[base+place]; h.first >= 0 {
				parts[place] = m.scalarCell(&t.fields[place], m.occurrences[h.first]).Int()
			}
		}
		v = m.timeCell(parts[0], parts[1])
	}
	m.close(base, mark)
	return v
}

// milliseconds converts a time in seconds and nanoseconds to milliseconds, rounded down. The result saturates at the
// limits of int64.
func milliseconds(seconds, nanos int64) int64 {
	const most = 1<<63 - 1
	const least = -1 << 63
	ms := nanos / 1_000_000
	if nanos%1_000_000 < 0 {
		ms--
	}
	switch {
	case seconds > most/1000-3000:
		return most
	case seconds < least/1000+3000:
		return least
	}
	return seconds*1000 + ms
}

// appendKeyText appends the key of a map entry to the arena, as a JSON member name with its colon.
func (m *machine) appendKeyText(f *field, h head) {
	switch {
	case h.first >= 0 && f.wire == wireBytes:
		o := m.occurrences[h.first]
		m.arena = codecs.AppendJSONString(m.arena, view(m.record[o.from:o.to]))
	default:
		m.arena = append(m.arena, '"')
		m.arena = append(m.appendKey(m.arena, f, h), '"')
	}
	m.arena = append(m.arena, ':')
}

// specialCell returns the cell for a Timestamp, Duration or wrapper message. b is the whole message and must be valid.
func (m *machine) specialCell(t *message, b []byte) codecs.Value {
	if t.special == wrapper {
		return m.detailed(wrapperCell(&t.fields[0], b))
	}
	var parts [2]int64
	var never fault
	for i := 0; i < len(b); {
		number, wire, next := never.tag(b, i)
		if number <= 2 && wire == wireVarint {
			var v uint64
			v, next = varint.Read(b, next)
			parts[number-1] = int64(v)
		} else {
			next = never.skip(b, next, number, wire, 0)
		}
		if i = next; i < 0 {
			break
		}
	}
	return m.timeCell(parts[0], int64(int32(parts[1])))
}

func wrapperCell(f *field, b []byte) codecs.Value {
	v := f.absent
	var never fault
	for i := 0; i < len(b); {
		tag, wire, next := never.tag(b, i)
		end := never.skip(b, next, tag, wire, 0)
		switch {
		case end < 0:
			return v
		case tag != f.number || wire != f.wire:
		case wire == wireBytes:
			from, to := span(b, next)
			v = f.bytesCell(b[from:to])
		default:
			bits, _ := number(wire, b, next)
			v = f.cell(bits)
		}
		i = end
	}
	return v
}
