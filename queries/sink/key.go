package sink

import (
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/dataflow"
	"leat/log"
	"leat/queries/output"
)

// RowKeys computes the keys that rows have in a target.
type RowKeys interface {
	// Decode decodes the next rows.
	Decode(values [][]byte)
	// Key returns the key of a row, which is valid until the next call; nil if it has none.
	Key(row int) ([]byte, error)
}

// KeysNeedDetails reports whether the sink computes keys of records that have the microseconds of their times. If rows
// change, only the fractions in their text count, because a withdrawal has no details.
func (s *Sink) KeysNeedDetails() bool {
	return s.WritesRecords() && s.Key != nil && !s.Changes && !s.AllKeys
}

// WithDetails returns rows of a log with the details in their headers, see codecs.MergeDetails. It does not modify
// values.
func WithDetails(values [][]byte, headers []log.Headers) [][]byte {
	var all []byte // when it grows, earlier rows keep the old memory
	for i, h := range headers {
		details, from := output.Details(h), len(all)
		if details == nil {
			continue
		}
		if all == nil {
			values = slices.Clone(values)
		}
		all = codecs.MergeDetails(all, details, values[i])
		values[i] = all[from:]
	}
	return values
}

// nullKey stands for null in the key of a group. It is not "null", which is the key of that text.
const nullKey = "__null__"

// KeyReader computes the parts of the keys of rows.
type KeyReader struct {
	parts  []KeyPart
	all    bool // Sink.AllKeys
	decode func([][]byte, *codecs.Columns) []codecs.RowError
	rows   dataflow.Batch
}

// NewKeyReader returns a reader for the key of a sink.
func NewKeyReader(s *Sink) *KeyReader {
	decoder := jsoncodec.New(s.Paths)
	k := &KeyReader{parts: s.Key, all: s.AllKeys, decode: decoder.Decode}
	if s.KeysNeedDetails() {
		k.decode = decoder.Objects
	}
	return k
}

// Decode decodes the next rows.
func (k *KeyReader) Decode(values [][]byte) {
	if bad := k.decode(values, &k.rows.Columns); len(bad) > 0 {
		// A row may be nested deeper than the decoder allows. Its key is hardly ever in the deep part.
		values = slices.Clone(values)
		for _, e := range bad {
			values[e.Row] = codecs.CutDeeper(values[e.Row], codecs.MaxRecordDepth)
		}
		k.decode(values, &k.rows.Columns)
	}
	k.rows.Rows = len(values)
}

// Part returns a part of the key of a row, which is valid until the next rows are decoded.
func (k *KeyReader) Part(row, part int) (codecs.Value, error) {
	k.rows.BeginRow()
	return k.parts[part].Expr.Eval(&k.rows, row)
}

// Text returns a part of the key of a row, with nullKey in place of null if all rows have a key.
func (k *KeyReader) Text(row, part int) (codecs.Value, error) {
	v, err := k.Part(row, part)
	if v.IsNull() && k.all {
		v = codecs.StringValue(nullKey)
	}
	return v, err
}

// groupKeys are the keys that some rows have in the result log, without the mark of a withdrawal.
type groupKeys [][]byte

func (groupKeys) Decode([][]byte) {}

func (k groupKeys) Key(row int) ([]byte, error) {
	key := k[row][len(output.Route(k[row])):]
	if output.IsWithdrawal(k[row]) {
		key = key[1:]
	}
	return key, nil
}
