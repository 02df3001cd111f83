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
	size  int     // of the record; readOpenings puts another limit there
	next  uintptr // address behind the comma or brace after the last member that has been read
}

// end returns the index of next in the record.
func (o *opening) end() int { return int(o.next - uintptr(unsafe.Pointer(o.base))) }

// open decodes the first members of the next four records, of which the first is d.row, as long as all of them have the
// remembered names and simple values. It returns true if nothing of these records is left to decode.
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
		d.openings[k].base, d.openings[k].size = &record[0], len(record)
	}
	var taken int
	taken, d.opened = readOpenings(&d.openings, &places[0], len(places))
	for n := range taken {
		d.keepOpened(four, n)
	}
	d.closed = d.opened == len(places)
	done = d.closed && d.root.column < 0
	for k, record := range four {
		done = done && d.openings[k].end() == len(record)
	}
	return done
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
