package jsoncodec

import (
	"unsafe"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// member is the value of a requested field, as returned by readMembers.
type member struct {
	digits     uint64 // digits of a number, without its decimal point
	start, end uint32 // position of the text
	column     uint32
	scale      int32 // number of digits after the decimal point, or isString
	_          uint64
}

const isString = -1

// found has the members that one call of readMembers returns, at most one for each place.
type found [maxPlaces]member

// ending says where readMembers stopped.
type ending int

const (
	beforeName  ending = iota // before the name of the next member, which may differ from the expected one
	beforeValue               // before the value of the expected member
	behindValue               // after the value of the expected member, without a comma after it
)

// readMembersAnywhere is readMembers for processors without vector instructions. It reads members from b[i] on, as long
// as they match places[at] and the following places and their values are ASCII strings without escapes. It returns the
// number n of members that it has written to found, and where it stopped: the index next in b, and the place.
func readMembersAnywhere(b []byte, i int, places []place, at int, found *found) (n, next, place int, end ending) {
	for ; at < len(places); at++ {
		p := &places[at]
		if !p.begins(b, i) {
			break
		}
		i += p.size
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
	var count int
	if d.vectors {
		count, i, at, end = readMembers(b, i, n.order.places, at, &d.found)
	} else {
		count, i, at, end = readMembersAnywhere(b, i, n.order.places, at, &d.found)
	}
	d.keep(b, d.found[:count])
	return i, at, end
}

// keep puts members of a record into their columns.
func (d *Decoder) keep(b []byte, members []member) {
	for k := range members {
		m := &members[k]
		text := unsafe.String(&b[m.start], m.end-m.start)
		column := &d.cols[m.column]
		switch {
		case m.scale < 0:
			column.Set(d.row, codecs.Value{Kind: codecs.String, Str: text})
		case d.marked && jsontext.IsMarked(b, int(m.start)): // the remembered text before it ends with the mark
			column.Set(d.row, codecs.Value{Kind: codecs.Decimal, Str: text})
		case m.scale == 0:
			column.Set(d.row, codecs.Value{Kind: codecs.Int, Num: m.digits})
		default:
			form, bits := jsontext.Fraction(m.digits, int(m.scale))
			column.Set(d.row, codecs.NumberValue(form, bits, text))
		}
	}
}
