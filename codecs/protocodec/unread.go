package protocodec

import (
	"encoding/binary"

	"leat/codecs/internal/varint"
)

// Fields that no path requests still have to be validated. If there are messages among them, skipUnread does that for
// consecutive fields at once, see utf8text.Mask. It only accepts records. If one is invalid or has a group, run decides
// and names the fault.

// unreadOp says how skipFields validates a field with some tag.
type unreadOp uint8

// skipCommon clears the first byte of a number after the tag only from unreadString to unreadVarint.
const (
	unreadOther unreadOp = iota // see skipOther
	unreadString
	unreadMessage
	unreadVarint
	unreadFixed64
	unreadStop // a path depends on the field
)

// unreadOp returns the operation of skipFields for the field of an action.
func (a *action) unreadOp() unreadOp {
	switch {
	case a.col >= 0, a.once >= 0, a.sub != nil && !a.sub.onlyValidates:
		return unreadStop
	case a.op == opString:
		return unreadString
	case a.op == opMessage:
		return unreadMessage
	case a.op == opVarint:
		return unreadVarint
	case a.op == opFixed && a.wire == wire64:
		return unreadFixed64
	}
	return unreadOther
}

// skipUnread skips the field whose tag is at b[i] and the following ones, up to the first that a path depends on. It
// returns -1 if it does not accept them, and then must not be called again for the record.
func (m *machine) skipUnread(pr *program, b []byte, i, depth int) int {
	fill := m.fill
	end := m.skipFields(pr, b, i, depth)
	if end < 0 || m.fill < 0 || !m.mask.Valid(i, end) {
		m.fill = fill
		m.mask.Drop()
		return -1
	}
	return end
}

// skipFields is skipUnread without validating the strings.
func (m *machine) skipFields(pr *program, b []byte, i, depth int) int {
	for {
		if i = m.skipCommon(pr, b, i, depth); i == len(b) {
			return i
		} else if uint(i) > uint(len(b)) {
			return -1
		}
		next := m.skipOther(pr, b, i, depth)
		if next == i || next < 0 {
			return next
		}
		i = next
	}
}

// skipCommon skips fields with a tag of one byte and a short number after it, and returns the index of the first other
// one. The result may also be -1, or beyond the end of b.
func (m *machine) skipCommon(pr *program, b []byte, i, depth int) int {
	mask := m.mask[:len(b)]
	for uint(i+1) < uint(len(b)) && i >= 0 {
		tag, n := b[i], int(b[i+1])
		op := pr.unread[tag]
		if op == unreadString && n < 0x80 {
			i += 2 + n
			continue
		}
		next := i + 2
		if op == unreadFixed64 && len(b)-i > 8 {
			binary.LittleEndian.PutUint64(mask[i+1:], 0)
			i += 9
			continue
		}
		if n >= 0x80 {
			if next >= len(b) || b[next] >= 0x80 || op < unreadString || op > unreadVarint {
				return i
			}
			n, mask[i+1] = n&0x7F|int(b[next])<<7, 0
			next++
		}
		switch op {
		case unreadString:
			i = next + n
		case unreadVarint:
			i = next
		case unreadMessage:
			i = m.skipMessage(pr.actions[pr.byByte[tag&0x7F]-1].sub, b, next, next+n, depth+1)
		default:
			return i
		}
	}
	return i
}

// skipMessage skips the message in b[from:end]. depth includes it.
func (m *machine) skipMessage(pr *program, b []byte, from, end, depth int) int {
	if end > len(b) || depth > maxDepth {
		return -1
	}
	m.fill -= pr.msg.fill
	i := m.skipCommon(pr, b[:end], from, depth)
	if i == end {
		return end
	}
	return m.skipFields(pr, b[:end], i, depth)
}

// skipOther skips any field. It returns i if a path depends on the field.
func (m *machine) skipOther(pr *program, b []byte, i, depth int) int {
	tag, value := varint.Read(b, i)
	if value < 0 || tag>>3 == 0 || tag>>3 > maxNumber {
		return -1
	}
	a := &action{op: opBytes} // an unknown field
	if n := pr.action(uint32(tag)); n > 0 {
		if a = &pr.actions[n-1]; a.unread == unreadStop {
			return i
		}
	}
	if value > i+1 {
		varint.Clear(m.mask, b, i)
	}
	switch wire := wireType(tag & 7); wire {
	case wireVarint:
		return varint.Clear(m.mask, b, value)
	case wire32, wire64:
		return m.mask.Clear(value, value+fixedSize(wire), len(b))
	case wireBytes:
		return m.skipDelimited(a, b, value, depth)
	}
	return -1
}

// skipDelimited skips the value whose length is at b[i].
func (m *machine) skipDelimited(a *action, b []byte, i, depth int) int {
	from, end := span(b, i)
	if end < 0 {
		return -1
	}
	varint.Clear(m.mask, b, i)
	switch {
	case a.op == opString:
		return end
	case a.op == opMessage:
		return m.skipMessage(a.sub, b, from, end, depth+1)
	case a.op == opPackedVarint:
		for i = from; uint(i) < uint(end); {
			_, i = varint.Read(b[:end], i)
		}
		if i < 0 {
			return -1
		}
	case a.op == opPackedFixed && (end-from)%fixedSize(a.wire) != 0:
		return -1
	}
	return m.mask.Clear(from, end, len(b))
}
