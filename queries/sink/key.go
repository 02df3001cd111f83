package sink

import (
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/dataflow"
)

// keyReader computes the parts of the keys of rows.
type keyReader struct {
	parts   []KeyPart
	decoder *jsoncodec.Decoder
	rows    dataflow.Batch
}

func newKeyReader(s *Sink) *keyReader {
	return &keyReader{parts: s.Key, decoder: jsoncodec.New(s.Paths)}
}

// decode decodes the next rows.
func (k *keyReader) decode(values [][]byte) {
	if bad := k.decoder.Decode(values, &k.rows.Columns); len(bad) > 0 {
		// A row may be nested deeper than the decoder allows. Its key is hardly ever in the deep part.
		values = slices.Clone(values)
		for _, e := range bad {
			values[e.Row] = codecs.CutDeeper(values[e.Row], codecs.MaxRecordDepth)
		}
		k.decoder.Decode(values, &k.rows.Columns)
	}
	k.rows.Rows = len(values)
}

// part returns a part of the key of a row, which is valid until the next rows are decoded.
func (k *keyReader) part(row, part int) (codecs.Value, error) {
	k.rows.BeginRow()
	return k.parts[part].Expr.Eval(&k.rows, row)
}
