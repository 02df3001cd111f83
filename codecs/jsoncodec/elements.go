package jsoncodec

import (
	"errors"
	"fmt"
	"unsafe"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
	"leat/codecs/packed"
)

// Elements decodes the elements of arrays, given as the text of codecs.Array values. The paths of the decoder start at
// an element, and the value at the zero path is the element itself. into has one row for each element of all arrays, in
// order. For each array, ends has the index of the row after its last element. ends is valid until the next call. As
// for Decode, strings refer to the memory of the text or of the decoder.
//
// An array may also be packed, with the paths of the decoder as its element paths.
func (d *Decoder) Elements(arrays []string, into *codecs.Columns) (ends []int, err error) {
	d.starts, d.ends, d.marked = d.starts[:0], d.ends[:0], true
	for _, text := range arrays {
		if err := d.split(text); err != nil {
			return nil, err
		}
		d.ends = append(d.ends, len(d.starts))
	}
	into.Reset(len(d.starts), d.width)
	d.cols, d.arena = into.Cols, d.arena[:0]
	defer func() { d.cols = nil }()
	d.row = 0
	for k, text := range arrays {
		if packed.Is(text) {
			packed.Unpack(text, d.cols, d.row)
			d.row = d.ends[k]
		}
		for ; d.row < d.ends[k]; d.row++ {
			if d.element(viewBytes(text), d.starts[d.row], 0) < 0 {
				return nil, fmt.Errorf("not valid JSON: %s", d.fault.Reason)
			}
		}
	}
	for _, c := range d.copies {
		into.Cols[c.to].Copy(&into.Cols[c.from])
	}
	return d.ends, nil
}

// element decodes the element at b[i] into the current row. depth is the nesting depth of its array.
func (d *Decoder) element(b []byte, i, depth int) int {
	d.stamp++
	end := d.value(b, i, &d.root, depth)
	if end >= 0 && d.joined.seen == d.stamp && b[i] == '{' {
		d.again(b, i, &d.root, depth+1)
	}
	return end
}

// Len returns the number of elements of an array, which is text or packed.
func Len(array string) (int, error) {
	if packed.Is(array) {
		return packed.Len(array), nil
	}
	var d Decoder
	err := d.split(array)
	return len(d.starts), err
}

// Len is the function Len, for interfaces.
func (*Decoder) Len(array string) (int, error) { return Len(array) }

// split appends the index of each element of an array to d.starts. Those of a packed array are 0.
func (d *Decoder) split(text string) error {
	if packed.Is(text) {
		d.starts = append(d.starts, make([]int, packed.Len(text))...)
		return nil
	}
	b := viewBytes(text)
	i := jsontext.SkipSpace(b, 0)
	if i == len(b) || b[i] != '[' {
		return errors.New("not an array")
	}
	end := jsontext.Each(b, i, 0, &d.fault, func(_ []byte, _, at int) int {
		d.starts = append(d.starts, at)
		return jsontext.Skip(b, at, 1, &d.fault)
	})
	if end < 0 {
		return fmt.Errorf("not valid JSON: %s", d.fault.Reason)
	}
	return nil
}

// viewBytes returns the bytes of s without copying them. They must not be modified.
func viewBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
