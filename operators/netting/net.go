// Package netting combines the changes of a table's rows, so that rows which exist only while other operators are
// still emitting are never written.
package netting

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// Config configures a Net.
type Config struct {
	Identity []int    // columns that tell the rows apart
	Names    []string // of the columns, for dead letters
	// OnlyAdds reports whether the earlier operators will take back no row until all of them are done, see
	// dataflow.Graph.OnlyAdds.
	OnlyAdds func() bool
}

// Net keeps the changes that it gets, see dataflow.Batch.TakenBack, until all earlier operators are done. Then it emits
// one change for each identity: the row that it had before is taken back, and its last row follows in the same batch.
// A row that was added and taken back again in the meantime leads to nothing.
//
// Identities are emitted in the order of their first changes. So if a row replaces one with another identity, the old
// row is still taken back first. That matters to a sink in which both have the same key.
//
// While rows are only added, as when the tables of an inner join are loaded, each of them is final and need not wait.
//
// Process takes every batch: it never returns dataflow.ErrFull.
type Net struct {
	dataflow.NoRelease03
	Config
	queue     queue
	takesBack bool // the queue may have a row that has been taken back
	release03 bool // see BeginRelease03

	out        dataflow.Batch
	offered    []change // those in out
	key, cells []byte   // buffers
}

// Limits of a batch.
const (
	maxChanges = 1024
	maxBytes   = 256 << 10 // of cells, about
)

// New returns a Net without changes.
func New(c Config) *Net { return &Net{Config: c} }

// BeginRelease03 makes the operator pass all batches on as they are. A node of release 0.3 may continue the query at
// any time, and could not read changes that wait here.
func (n *Net) BeginRelease03() { n.release03 = true }

// EndRelease03 undoes BeginRelease03.
func (n *Net) EndRelease03() { n.release03 = false }

// Process implements dataflow.Operator.
func (n *Net) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	if n.release03 {
		return out.Emit(b)
	}
	takenBack := func(row int32) bool { return b.TakenBack != nil && b.TakenBack[row] }
	n.takesBack = n.takesBack || slices.ContainsFunc(b.Selected, takenBack)
	if n.queue.isEmpty() && n.areFinal() {
		if err := out.Emit(b); !errors.Is(err, dataflow.ErrFull) {
			return err
		}
	}
	for _, row := range b.Selected {
		n.encode(&b.Columns, int(row))
		if err := b.Charge(len(n.key) + len(n.cells)); err != nil {
			return err
		}
		n.queue.note(n.key, n.cells, takenBack(row))
	}
	return nil
}

// encode sets n.key and n.cells to those of a row.
func (n *Net) encode(columns *codecs.Columns, row int) {
	n.key, n.cells = n.key[:0], binary.AppendUvarint(n.cells[:0], uint64(len(columns.Cols)))
	for _, c := range n.Identity {
		n.key = codecs.AppendKey(n.key, columns.Cols[c].Value(row))
	}
	for c := range columns.Cols {
		n.cells = entry.AppendValue(n.cells, columns.Cols[c].Value(row))
	}
}

// areFinal reports whether no further change of the rows so far can come before the earlier operators are done.
func (n *Net) areFinal() bool { return !n.takesBack && n.Config.OnlyAdds() }

// Backlogged implements dataflow.Queuer. Final rows are in the queue only because an epoch was full. They leave at
// once, so that the next ones need not be queued behind them.
func (n *Net) Backlogged() bool { return !n.queue.isEmpty() && n.areFinal() }

// OnlyAdds implements dataflow.Adder.
func (n *Net) OnlyAdds() bool { return !n.takesBack }

// Drained implements dataflow.Adder.
func (n *Net) Drained() bool { return n.queue.isEmpty() }

// OnWatermark implements dataflow.WatermarkHandler. At the end of a bounded run it emits the changes.
func (n *Net) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		return n.OnChanges(out)
	}
	return true, nil
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (n *Net) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if n.queue.isEmpty() {
		n.takesBack = false
		return true, nil
	}
	defer func() { clear(n.offered) }()
	for n.offered = n.queue.first(n.offered[:0]); len(n.offered) > 0; n.offered = n.offered[:len(n.offered)/2] {
		if n.fill(); n.out.Rows > 0 {
			if err := out.Emit(&n.out); errors.Is(err, dataflow.ErrFull) {
				continue
			} else if err != nil {
				return false, err
			}
		}
		n.queue.remove(n.offered)
		dataflow.Worked(out)
		break
	}
	return false, nil // if nothing was emitted, there is no room until the epoch has been committed
}

// fill fills the batch with the offered changes.
func (n *Net) fill() {
	o := &n.out
	o.Source, o.Names, o.Indivisible = -1, n.Names, len(n.offered) == 1
	o.Selected, o.TakenBack, o.Times = o.Selected[:0], o.TakenBack[:0], o.Times[:0]
	o.Columns.Reset(2*len(n.offered), len(n.Names))
	for i := range n.offered {
		if c := &n.offered[i]; !bytes.Equal(c.before, c.after) {
			n.addRow(c.before, true)
			n.addRow(c.after, false)
		}
	}
	o.Rows, o.Columns.Rows = len(o.Selected), len(o.Selected)
}

// addRow adds a row to the batch, unless it has no cells.
func (n *Net) addRow(cells []byte, takenBack bool) {
	if len(cells) == 0 {
		return
	}
	o, in := &n.out, entry.Reader{Src: cells}
	row, width := len(o.Selected), int(in.Uvarint())
	o.Columns.Widen(width)
	for c := range width {
		o.Columns.Cols[c].Set(row, in.Value())
	}
	o.Selected, o.TakenBack, o.Times = append(o.Selected, int32(row)), append(o.TakenBack, takenBack), append(o.Times, 0)
}
