package stages

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
)

// NotationsConfig configures a Notations.
type NotationsConfig struct {
	Keys    []int // columns that tell the rows apart
	Varying []int // those of Keys whose equal values may be written differently
	// Compared returns the one notation of all values that are equal to one in Varying.
	Compared func(codecs.Value) codecs.Value
	// Follows withdraws a row whose key is now written in another way, and passes on the new one. Without it, a row keeps
	// the notation that it had first.
	Follows bool
}

// Notations follows groups whose keys may change their notation, see aggregates.Spec.OfKey. Later operators, views and
// sinks compare keys by their bytes. So a row that replaces or withdraws another one has to have its notation.
//
// Its only space has the canonical keys of the Varying columns of each row that may still change, by the compared key.
type Notations struct {
	dataflow.NotInStateLog
	NotationsConfig
	rows keyed.Map

	key, written []byte // of the current row
	former       []int32
}

// NewNotations returns a Notations without rows.
func NewNotations(c NotationsConfig) *Notations { return &Notations{NotationsConfig: c} }

// Spaces implements dataflow.Keyed.
func (n *Notations) Spaces() []*keyed.Space { return []*keyed.Space{&n.rows.Space} }

// Process implements dataflow.Operator. It passes on the batch itself, because the groups read from its upsert
// operations what later operators have done. After an error, the state has what has been emitted.
func (n *Notations) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	before := n.rows.Bytes()
	n.former = n.former[:0]
	for _, row := range b.Selected {
		switch old, found := n.find(b, int(row)); {
		case !found || bytes.Equal(old, n.written) || b.OpAt(int(row)) == dataflow.OnlyTry:
		case n.Follows && b.OpAt(int(row)) != dataflow.Withdraw:
			n.former = append(n.former, row)
		default:
			n.write(b, int(row), old)
		}
	}
	if err := n.withdrawFormer(b, out); err != nil {
		return err
	}
	if err := out.Emit(b); err != nil {
		return err
	}
	for _, row := range b.Selected {
		switch _, found := n.find(b, int(row)); {
		case b.Final || b.OpAt(int(row)) == dataflow.Withdraw:
			n.rows.Delete(n.key)
		case !found && b.UpsertOps != nil && b.OpAt(int(row)) != dataflow.OnlyTry:
			n.rows.Put(n.key, n.written)
		}
	}
	return b.Charge(int(n.rows.Bytes() - before))
}

// withdrawFormer emits a withdrawal with the stored notation for each row in n.former.
func (n *Notations) withdrawFormer(b *dataflow.Batch, out dataflow.Emitter) error {
	if len(n.former) == 0 {
		return nil
	}
	w := &dataflow.Batch{Source: b.Source, Names: b.Names}
	reset(w, len(n.former), len(b.Columns.Cols))
	for i, row := range n.former {
		for c := range b.Columns.Cols {
			w.Columns.Cols[c].Set(i, b.Columns.Cols[c].Value(int(row)))
		}
		old, _ := n.find(b, int(row))
		n.write(w, i, old)
		w.Selected, w.UpsertOps = append(w.Selected, int32(i)), append(w.UpsertOps, dataflow.Withdraw)
	}
	w.Rows, w.Columns.Rows = len(n.former), len(n.former)
	if err := out.Emit(w); err != nil {
		return err
	}
	for _, row := range n.former {
		n.find(b, int(row))
		n.rows.Delete(n.key)
	}
	return nil
}

// find sets n.key and n.written, and returns the stored notation of a row.
func (n *Notations) find(b *dataflow.Batch, row int) (old []byte, found bool) {
	n.key, n.written = n.key[:0], n.written[:0]
	for _, c := range n.Keys {
		v := b.Columns.Cols[c].Value(row)
		if slices.Contains(n.Varying, c) {
			n.written, v = codecs.AppendKey(n.written, v), n.Compared(v)
		}
		n.key = codecs.AppendKey(n.key, v)
	}
	return n.rows.Get(n.key)
}

// write gives a row a stored notation.
func (n *Notations) write(b *dataflow.Batch, row int, stored []byte) {
	stored = bytes.Clone(stored) // the values may be views
	for _, c := range n.Varying {
		v, rest, err := codecs.DecodeKey(stored)
		if err != nil { // impossible: it was made by AppendKey
			panic("undecodable notation: " + err.Error())
		}
		b.Columns.Cols[c].Set(row, v)
		stored = rest
	}
}
