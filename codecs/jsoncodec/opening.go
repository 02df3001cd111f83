package jsoncodec

import (
	"unsafe"

	"leat/codecs"
)

// together is the number of records that readOpenings reads at the same time.
const together = 4

// opening is the first members of a record, or all of them, which readOpenings reads together with those of other
// records.
type opening struct {
	found found
	base  *byte   // the record
	size  int     // of the record
	next  uintptr // address of the next member, or behind the closing brace
	limit uintptr // last address at which readOpenings can continue; it sets this itself
}

// end returns the index of next in the record.
func (o *opening) end() int { return int(o.next - uintptr(unsafe.Pointer(o.base))) }

// moveTo sets next to an index in the record.
func (o *opening) moveTo(i int) { o.next = uintptr(unsafe.Pointer(o.base)) + uintptr(i) }

// open decodes the first members of the next four records, of which the first is d.row, as long as all of them have the
// remembered names. It returns true if nothing of these records is left to decode.
func (d *Decoder) open(records [][]byte) (done bool) {
	d.opened = 0
	places := d.root.order.places
	if !d.vectors || len(records) < together || len(places) == 0 {
		return false
	}
	four := (*[together][]byte)(records)
	for k, record := range four {
		if len(record) == 0 || record[0] != '{' {
			return false
		}
		o := &d.openings[k]
		o.base, o.size = &record[0], len(record)
		o.moveTo(1)
	}
	for more := true; more; {
		taken, read := readOpenings(&d.openings, &places[d.opened], len(places)-d.opened)
		for n := range taken {
			d.keepOpened(four, n)
		}
		d.opened += read
		more = d.opened < len(places)-1 && d.openOneByOne(four)
	}
	d.closed = d.opened == len(places)
	done = d.closed && d.root.column < 0
	for k, record := range four {
		done = done && d.openings[k].end() == len(record)
	}
	return done
}

// openOneByOne decodes the member at which readOpenings has stopped in each record, for example a long number, an
// object, or a string with escapes. It reports whether readOpenings can continue after that member.
//
// If a record has another name there, or no comma after the value, the openings stay as they were. The member is then
// decoded again with the rest of its record, which also reports any fault.
func (d *Decoder) openOneByOne(records *[together][]byte) (more bool) {
	p := &d.root.order.places[d.opened]
	if p.child != nil && p.child.below != nil { // node.seen can describe only one record at a time
		return false
	}
	for k, record := range records {
		if !p.begins(record, d.openings[k].end()) {
			return false
		}
	}
	var commas [together]int
	first := d.row
	for k, record := range records {
		d.row = first + k
		i, _ := d.member(record, d.openings[k].end()+p.size, &d.root, d.opened, beforeValue, 1)
		d.row = first
		if i < 0 || i >= len(record) || record[i] != ',' {
			return false
		}
		commas[k] = i
	}
	d.opened++
	more = true
	for k := range together {
		o := &d.openings[k]
		o.moveTo(commas[k] + 1)
		more = more && o.next <= o.limit
	}
	return more
}

// keepOpened puts the n-th member that readOpenings has found in each record into their column.
func (d *Decoder) keepOpened(records *[together][]byte, n int) {
	c := &d.cols[d.openings[0].found[n].column]
	kinds, nums := (*[together]codecs.Kind)(c.Kinds[d.row:]), (*[together]uint64)(c.Nums[d.row:])
	texts := (*[together]string)(c.Strs[d.row:])
	for k := range together {
		o := &d.openings[k]
		switch m := &o.found[n]; {
		case m.scale == isString:
			kinds[k], nums[k] = codecs.String, 0
			texts[k] = unsafe.String((*byte)(unsafe.Add(unsafe.Pointer(o.base), m.start)), m.end-m.start)
		case m.isPlainInt() && !d.marked:
			kinds[k], nums[k], texts[k] = codecs.Int, m.integer(), ""
		case m.scale < 0:
			kinds[k], nums[k], texts[k] = m.literal(), m.digits, ""
		default:
			v := d.number(records[k], m)
			kinds[k], nums[k], texts[k] = v.Kind, v.Num, v.Str
		}
	}
}

// resume decodes the rest of a record whose first members have been decoded.
func (d *Decoder) resume(b []byte) int {
	next := d.openings[d.row%together].end()
	if d.closed {
		return next
	}
	return d.members(b, next, &d.root, d.opened, 1)
}
