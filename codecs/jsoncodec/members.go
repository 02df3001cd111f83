package jsoncodec

import (
	"unsafe"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// member is the value of a requested field, as returned by readMembers.
type member struct {
	digits     uint64 // digits of a number, without its decimal point; 1 for true, and 0 for false and null
	start, end uint32 // position of the text of a number or a string
	column     uint32
	scale      int32  // number of digits after the decimal point, or isString, isBool or isNull
	minus      uint32 // 1 if a minus sign is before the text of a number, else 0
	_          uint32
}

const (
	isString = -1
	isBool   = -2
	isNull   = -3
)

// literal returns the kind of true, false or null.
func (m *member) literal() codecs.Kind {
	if m.scale == isBool {
		return codecs.Bool
	}
	return codecs.Null
}

// isPlainInt reports whether the value is an integer other than -0, which keeps its notation.
func (m *member) isPlainInt() bool { return m.scale == 0 && m.digits >= uint64(m.minus) }

// integer returns the value of an integer, with its sign.
func (m *member) integer() uint64 { return (m.digits ^ -uint64(m.minus)) + uint64(m.minus) }

// found has the members that one call of readMembers returns, at most one for each place whose act is take.
// readOpenings also writes to the element after the last of them.
type found [maxTaken + 1]member

// ending says where readMembers stopped.
type ending int

const (
	beforeName  ending = iota // before the name of the next member, which may differ from the expected one
	beforeValue               // before the value of the expected member
	behindValue               // after the value of the expected member, without a comma after it
)

// readMembersAnywhere is readMembers for processors without vector instructions. It reads members from b[i] on, as long
// as their names are those of o.places[at:] in the same order and their values are ASCII strings without escapes. It
// returns the number n of members that it has written to found, and where it stopped: the index next in b, and the
// place.
func readMembersAnywhere(b []byte, i int, o *order, at int, found *found) (n, next, place int, end ending) {
	for ; at < len(o.places); at++ {
		k := o.next(b, i, at)
		if k < 0 {
			break
		}
		p := &o.places[k]
		at, i = k, i+p.size
		if i >= len(b) || b[i] != '"' || p.act == stopAt {
			return n, i, at, beforeValue
		}
		stop := jsontext.SkipPlain(b, i+1)
		if stop == len(b) || b[stop] != '"' {
			return n, i, at, beforeValue
		}
		if p.act == take {
			found[n] = member{start: uint32(i + 1), end: uint32(stop), column: p.column, scale: isString}
			n++
		}
		if i = stop + 1; i == len(b) || b[i] != ',' {
			return n, i, at, behindValue
		}
		i++
	}
	return n, i, at, beforeName
}

// known decodes the members of an object from b[i] on, as long as they match the remembered ones from position at on.
func (d *Decoder) known(b []byte, i int, n *node, at int) (next, place int, end ending) {
	n.order.forgetIfStale()
	var count int
	if d.vectors {
		count, i, at, end = readMembers(b, i, &n.order, at, &d.found)
	} else {
		count, i, at, end = readMembersAnywhere(b, i, &n.order, at, &d.found)
	}
	d.keep(b, d.found[:count])
	return i, at, end
}

// keep puts members of a record into their columns.
func (d *Decoder) keep(b []byte, members []member) {
	for k := range members {
		m := &members[k]
		column := &d.cols[m.column]
		switch {
		case m.scale == isString:
			column.Set(d.row, codecs.Value{Kind: codecs.String, Str: unsafe.String(&b[m.start], m.end-m.start)})
		case m.isPlainInt() && !d.marked:
			column.Set(d.row, codecs.Value{Kind: codecs.Int, Num: m.integer()})
		case m.scale < 0:
			column.Set(d.row, codecs.Value{Kind: m.literal(), Num: m.digits})
		default:
			column.Set(d.row, d.number(b, m))
		}
	}
}

// number returns the value of a member of b that is a number.
func (d *Decoder) number(b []byte, m *member) codecs.Value {
	start := m.start - m.minus
	text := unsafe.String(&b[start], m.end-start)
	switch {
	case d.marked && jsontext.IsMarked(b, int(start)): // the remembered text before it ends with the mark
		return codecs.Value{Kind: codecs.Decimal, Str: text}
	case m.isPlainInt():
		return codecs.Value{Kind: codecs.Int, Num: m.integer()}
	case m.scale == 0:
		return codecs.NumberValue(jsontext.IntText, 0, text)
	}
	form, bits := jsontext.Fraction(m.digits, int(m.scale))
	return codecs.NumberValue(form, bits|uint64(m.minus)<<63, text)
}
