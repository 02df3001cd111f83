package formats

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// mayHaveMarks reports whether an encoder could take white space in a user's JSON for a codecs.Detail. Every such mark
// has two adjacent carriage returns.
func mayHaveMarks(row []byte) bool { return bytes.Contains(row, []byte("\r\r")) }

// withoutMarks returns row, or a copy without white space. An invalid row stays as it is, for the error message.
func withoutMarks(row []byte) []byte {
	if !mayHaveMarks(row) || jsontext.Validate(row[jsontext.Start(row):], new(jsontext.Fault)) < 0 {
		return row
	}
	return jsontext.Compact(make([]byte, 0, len(row)), row)
}

// unmarkedDecoder decodes JSON records for a query that keeps details.
type unmarkedDecoder struct{ codecs.Decoder }

// Decode implements codecs.Decoder.
func (d unmarkedDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	if slices.ContainsFunc(values, mayHaveMarks) {
		values = slices.Clone(values)
		for i, v := range values {
			values[i] = withoutMarks(v)
		}
	}
	return d.Decoder.Decode(values, into)
}

// ignoringMarks wraps a decoder of JSON records if the format keeps details.
func (f *format) ignoringMarks(d codecs.Decoder) codecs.Decoder {
	if f.details {
		return unmarkedDecoder{d}
	}
	return d
}
