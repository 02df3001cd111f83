package jsoncodec

import (
	"errors"
	"fmt"
	"unsafe"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// Elements decodes the elements of arrays, given as the text of codecs.Array values. The paths of the decoder start at
// an element, and the value at the zero path is the element itself. into has one row for each element of all arrays, in
// order. For each array, ends has the index of the row after its last element. ends is valid until the next call. As
// for Decode, strings refer to the memory of the text or of the decoder.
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
		b := viewBytes(text)
		for ; d.row < d.ends[k]; d.row++ {
			d.stamp++
			start := d.starts[d.row]
			if d.value(b, start, &d.root, 0) < 0 {
				return nil, fmt.Errorf("not valid JSON: %s", d.fault.Reason)
			}
			if d.joined.seen == d.stamp && b[start] == '{' {
				d.again(b, start, &d.root, 1)
			}
		}
	}
	for _, c := range d.copies {
		into.Cols[c.to].Copy(&into.Cols[c.from])
	}
	return d.ends, nil
}

// Len returns the number of elements of an array, given as text.
func Len(array string) (int, error) {
	var d Decoder
	err := d.split(array)
	return len(d.starts), err
}

// Len is the function Len, for interfaces.
func (*Decoder) Len(array string) (int, error) { return Len(array) }

// split appends the index of each element of an array to d.starts.
func (d *Decoder) split(text string) error {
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
