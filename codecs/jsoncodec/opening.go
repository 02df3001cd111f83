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
	next  uintptr // address of the next member, or behind the closing brace
	limit uintptr // last address at which readOpenings can continue, see limitOf
}

const (
	// reach is how many bytes the assembly reads from the start of a name before it looks at its limit again: a name of
	// 32 bytes, and 32 of its value with its quotation marks and a comma.
	reach = 67
	// maxBeyond limits place.beyond.
	maxBeyond = 96
	// generalRounds is the value of place.general after a value that was no positive integer.
	generalRounds = 32 //lint:ignore U1000 only the assembly in members_amd64.s uses it
	// overread is how many bytes must be readable from each address at which readOpenings continues.
	overread = reach + maxBeyond
	// pageBytes is the smallest unit in which memory can be unreadable.
	pageBytes = 4096
)

// endOf returns the address after the last byte of a record.
func endOf(record []byte) uintptr {
	return uintptr(unsafe.Pointer(unsafe.SliceData(record))) + uintptr(len(record))
}

// limitOf returns opening.limit for a record that ends less than overread bytes before the end of a page. The next page
// can be read if one of the following records ends in it. That is the usual case, because a batch has one buffer.
func limitOf(record []byte, following [][]byte) uintptr {
	end := endOf(record)
	nextPage := end + -end%pageBytes
	for _, other := range following[:min(len(following), together)] {
		if len(other) > 0 && endOf(other)-1-nextPage < pageBytes {
			return end
		}
	}
	return nextPage - overread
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
		o.base, o.limit = &record[0], endOf(record)
		if -o.limit%pageBytes < overread {
			o.limit = limitOf(record, records[k+1:])
		}
		o.moveTo(1)
	}
	for more := true; more; {
		taken, read := readOpenings(&d.openings, &places[d.opened], len(places)-d.opened)
		d.keepOpened(four, taken)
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

// keepOpened puts the members that readOpenings has found in each record into their columns.
func (d *Decoder) keepOpened(records *[together][]byte, taken int) {
	o, row := &d.openings, d.row
	for n := range o[0].found[:taken] {
		m0, m1, m2, m3 := &o[0].found[n], &o[1].found[n], &o[2].found[n], &o[3].found[n]
		c := &d.cols[m0.column]
		kinds := (*[together]codecs.Kind)(c.Kinds[row : row+together])
		switch {
		case *kinds != [together]codecs.Kind{}: // an earlier member had the same name, so its cells have to be cleared
			d.keepMixed(records, n)
		case m0.scale|m1.scale|m2.scale|m3.scale == 0 && m0.minus|m1.minus|m2.minus|m3.minus == 0 && !d.marked:
			*kinds = [together]codecs.Kind{codecs.Int, codecs.Int, codecs.Int, codecs.Int}
			nums := c.Nums[row : row+together]
			nums[0], nums[1], nums[2], nums[3] = m0.digits, m1.digits, m2.digits, m3.digits
		case m0.scale&m1.scale&m2.scale&m3.scale == isString: // it has all bits set
			*kinds = [together]codecs.Kind{codecs.String, codecs.String, codecs.String, codecs.String}
			texts := c.Strs[row : row+together]
			texts[0], texts[1], texts[2], texts[3] = o[0].text(m0), o[1].text(m1), o[2].text(m2), o[3].text(m3)
		default:
			d.keepMixed(records, n)
		}
	}
}

// text returns the value of a member that is a string.
func (o *opening) text(m *member) string {
	return unsafe.String((*byte)(unsafe.Add(unsafe.Pointer(o.base), m.start)), m.end-m.start)
}

// keepMixed is keepOpened for the n-th member of each record, whatever their kinds are.
func (d *Decoder) keepMixed(records *[together][]byte, n int) {
	c := &d.cols[d.openings[0].found[n].column]
	kinds, nums := (*[together]codecs.Kind)(c.Kinds[d.row:]), (*[together]uint64)(c.Nums[d.row:])
	texts := (*[together]string)(c.Strs[d.row:])
	for k := range together {
		o := &d.openings[k]
		switch m := &o.found[n]; {
		case m.scale == isString:
			kinds[k], nums[k], texts[k] = codecs.String, 0, o.text(m)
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
