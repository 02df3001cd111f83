package stages

import (
	"bytes"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
	"leat/operators/internal/entry"
)

// LatestConfig configures a Latest.
type LatestConfig struct {
	Keys     []int                // columns that tell the rows apart
	Columns  []int                // of the rows that it emits; Computed may add them
	Computed []operators.Computed // if one fails, the row is a dead letter, and the row of its key is retracted
	Names    []string             // of Columns, for dead letters
	// Compared is nil, or has for each of Keys an expression whose value is compared in its place. These never fail.
	Compared []dataflow.Expr
}

// Latest makes a table of rows that replace or withdraw the previous row of their key, see dataflow.UpsertOp. For each
// change it retracts the previous row and adds the new one. A row that is the same as before changes nothing.
//
// Its only space has the cells of the emitted row of each canonical key, as package entry writes them.
type Latest struct {
	dataflow.NotInStateLog
	LatestConfig
	rows    keyed.Map
	compute *operators.Compute

	out        dataflow.Batch
	replaced   []replaced // by the current batch
	keys       []byte     // of replaced
	key, cells []byte     // buffers
	dead       []operators.Rejected
}

// replaced is an entry as it was before a change.
type replaced struct {
	key, cells []byte
	existed    bool
}

// NewLatest returns a Latest without rows.
func NewLatest(c LatestConfig) *Latest {
	return &Latest{LatestConfig: c, compute: operators.NewCompute(c.Computed)}
}

// Spaces implements dataflow.Keyed.
func (l *Latest) Spaces() []*keyed.Space { return []*keyed.Space{&l.rows.Space} }

// Process implements dataflow.Operator. After an error the rows are as before, so the batch can be offered again.
func (l *Latest) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	defer func() { clear(l.replaced) }()
	l.replaced, l.keys, l.dead = l.replaced[:0], operators.Reusable(l.keys), l.dead[:0]
	reset(&l.out, 2*len(b.Selected), len(l.Columns))
	l.out.Names, l.out.Retracted, l.out.Indivisible = l.Names, l.out.Retracted[:0], len(b.Selected) == 1
	before := l.rows.Bytes()
	err := l.apply(b)
	l.out.Columns.Rows = l.out.Rows
	if err == nil && l.out.Rows > 0 {
		err = out.Emit(exchanged(&l.out))
	}
	if err != nil {
		l.undo()
		return err
	}
	operators.Report(l.dead, b, out)
	return b.Charge(int(l.rows.Bytes() - before))
}

// apply changes the rows, and adds the changes to the output batch.
func (l *Latest) apply(b *dataflow.Batch) error {
	l.compute.Widen(b)
	size := 0
	for _, row := range b.Selected {
		op := b.OpAt(int(row))
		if op == dataflow.OnlyTry {
			continue
		}
		if size > dataflow.MaxBatchBytes {
			return dataflow.ErrLargeBatch
		}
		l.key = l.key[:0]
		for i, c := range l.Keys {
			v := b.Columns.Cols[c].Value(int(row))
			if l.Compared != nil {
				v, _ = l.Compared[i].Eval(b, int(row))
			}
			l.key = codecs.AppendKey(l.key, v)
		}
		exists := op != dataflow.Withdraw
		if exists {
			if err := l.encode(b, int(row)); err != nil {
				exists, l.dead = false, append(l.dead, operators.Rejected{Row: int(row), Reason: err.Error()})
			}
		}
		size += l.set(exists)
	}
	return nil
}

// encode sets l.cells to those of a row.
func (l *Latest) encode(b *dataflow.Batch, row int) error {
	if len(l.key) > operators.MaxKeyBytes+len(l.Keys)*16 { // a group key may have its window in addition
		return fmt.Errorf("the key has %d bytes, more than %d", len(l.key), operators.MaxKeyBytes)
	}
	if _, err := l.compute.AddRow(b, row); err != nil {
		return err
	}
	if l.cells = entry.AppendCells(l.cells[:0], &b.Columns, l.Columns, row); len(l.cells) > 2*operators.MaxRowBytes {
		l.cells = nil
		return errLongRow
	}
	return nil
}

// set replaces the row of l.key by l.cells, or removes it. It returns the size of the rows that it adds to the output.
func (l *Latest) set(exists bool) (size int) {
	old, existed := l.rows.Get(l.key)
	if existed == exists && (!exists || bytes.Equal(old, l.cells)) {
		return 0
	}
	from := len(l.keys)
	l.keys = append(l.keys, l.key...)
	l.replaced = append(l.replaced, replaced{l.keys[from:], old, existed})
	if existed {
		addRow(&l.out, old, 0)
		l.out.Retracted = append(l.out.Retracted, true)
	}
	if !exists {
		l.rows.Delete(l.key)
		return len(old)
	}
	addRow(&l.out, l.rows.Keep(l.key, l.cells, !existed), 0)
	l.out.Retracted = append(l.out.Retracted, false)
	return len(old) + len(l.cells)
}

// undo restores the rows that the current batch has changed.
func (l *Latest) undo() {
	for _, r := range slices.Backward(l.replaced) {
		if r.existed {
			l.rows.Put(r.key, r.cells)
		} else {
			l.rows.Delete(r.key)
		}
	}
}
