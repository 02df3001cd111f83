package browse

import (
	"bytes"
	"context"
	"slices"
	"unicode/utf8"

	"leat/codecs"
	"leat/dataflow"
)

// prepareKeys loads the schemas of the keys in the batch, and decodes the keys if the filter reads their values.
func (s *scan) prepareKeys(ctx context.Context) (err error) {
	if !slices.ContainsFunc(s.meta, dataflow.MetaColumn.DecodesKeys) {
		return s.keys.Prepare(ctx, s.batch.RecordKeys)
	}
	s.batch.DecodedKeys, err = s.keys.Values(ctx, s.batch.RecordKeys)
	return err
}

func (s *scan) setKey(r *Record, key []byte) {
	r.Key = new(string(key))
	if !utf8.Valid(key) {
		r.KeyBytes = bytes.Clone(key)
	}
	if v := s.keys.Read(key).Decoded(); !v.IsNull() {
		r.DecodedKey = codecs.AppendJSON(nil, v)
	}
}
