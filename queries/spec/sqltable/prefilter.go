package sqltable

import (
	"slices"

	"leat/codecs"
)

// Prefiltered returns a decoder like d, which is a result of Definition.Decoding. In rows that a filter is going to
// drop, it may check the deferred cells without converting them.
func Prefiltered(d codecs.Decoder, p codecs.Prefilter) codecs.Decoder {
	converting, is := d.(*decoder)
	if !is {
		return d
	}
	f := &prefilteredDecoder{decoder: converting, candidates: p.Candidates}
	for i := range converting.columns {
		if c := &converting.columns[i]; c.quickType() != notQuick && slices.Contains(p.Deferred, c.cells) {
			f.deferred = append(f.deferred, c)
		} else {
			f.early = append(f.early, c)
		}
	}
	if f.deferred == nil {
		return d
	}
	return f
}

// prefilteredDecoder implements codecs.Decoder.
type prefilteredDecoder struct {
	*decoder
	early, deferred []*conversion
	candidates      func(*codecs.Columns) []int32
	dropped         []bool // by row
}

// Decode implements codecs.Decoder.
func (d *prefilteredDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	undecoded := d.plain.Decode(values, into)
	d.bad = append(d.bad[:0], undecoded...)
	for _, c := range d.early {
		d.convert(c, &into.Cols[c.cells], undecoded, nil)
	}
	d.dropped = d.dropped[:0]
	if len(d.bad) == len(undecoded) { // otherwise the filter could get a cell of another type
		d.findDropped(into)
	}
	for _, c := range d.deferred {
		d.convert(c, &into.Cols[c.cells], undecoded, d.dropped)
	}
	return d.finish(into, undecoded)
}

func (d *prefilteredDecoder) findDropped(cells *codecs.Columns) {
	d.dropped = codecs.Resize(d.dropped, cells.Rows)
	for row := range d.dropped {
		d.dropped[row] = true
	}
	for _, row := range d.candidates(cells) {
		d.dropped[row] = false
	}
}
