package operators

import (
	"unsafe"

	"leat/codecs"
	"leat/dataflow"
)

// ResultKeysConfig configures a ResultKeys.
type ResultKeysConfig struct {
	// Identity returns the canonical keys that tell a row apart, one after the other, from the key of its record.
	Identity func(key []byte) (identity []byte, withdrawn bool)
	Parts    []KeyPart
	// Whole is the column that gets all of the identity as one value; -1 if the rows are a stream. If they are a table,
	// its records lose their keys, and a withdrawal becomes a tombstone.
	Whole int
}

// KeyPart is a column with one of the canonical keys of an identity.
type KeyPart struct {
	Column int
	Index  int // of the canonical key; -1 makes the column null
}

// ResultKeys reads the keys of the records in the result log of another query. They have the identity of a row even if
// "select" has dropped its members. It takes the batches of one partition.
type ResultKeys struct {
	ResultKeysConfig
	values [][]byte
	parts  []codecs.Value
}

// NewResultKeys returns a ResultKeys.
func NewResultKeys(c ResultKeysConfig) *ResultKeys { return &ResultKeys{ResultKeysConfig: c} }

// Process implements dataflow.Operator.
func (r *ResultKeys) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	r.values = append(r.values[:0], b.Values...)
	for _, row := range b.Selected {
		identity, withdrawn := r.Identity(b.RecordKeys[row])
		if r.Parts != nil {
			r.setParts(&b.Columns, int(row), identity)
		}
		if r.Whole >= 0 {
			b.Columns.Cols[r.Whole].Set(int(row), codecs.BytesValue(unsafe.String(unsafe.SliceData(identity), len(identity))))
		}
		if withdrawn {
			r.values[row] = nil
		}
	}
	if r.Whole >= 0 {
		b.Values, b.RecordKeys, b.Headers = r.values, nil, nil
	}
	return out.Emit(b)
}

func (r *ResultKeys) setParts(columns *codecs.Columns, row int, identity []byte) {
	r.parts = r.parts[:0]
	for len(identity) > 0 {
		v, rest, err := codecs.DecodeKey(identity)
		if err != nil {
			break
		}
		r.parts, identity = append(r.parts, v), rest
	}
	for _, p := range r.Parts {
		v := codecs.NullValue()
		if p.Index >= 0 && p.Index < len(r.parts) {
			v = r.parts[p.Index]
		}
		columns.Cols[p.Column].Set(row, v)
	}
}
