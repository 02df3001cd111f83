// Package consolidation combines the changes of a table's rows, so that rows which exist only while other operators are
// still emitting are never written.
package consolidation

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// Config configures a Consolidator.
type Config struct {
	Identity []int    // columns that tell the rows apart
	Names    []string // of the columns, for dead letters
	// OnlyAdds reports whether the earlier operators will retract no row until all of them are done, see
	// dataflow.Graph.OnlyAdds.
	OnlyAdds func() bool
}

// Consolidator keeps the changes that it gets, see dataflow.Batch.Retracted, until all earlier operators are done. Then
// it emits one change for each identity: the row that it had before is retracted, and its last row follows in the same
// batch. A row that was added and then retracted in the meantime leads to nothing.
//
// Identities are emitted in the order of their first changes. So if a row replaces one with another identity, the old
// row is still retracted first. That matters to a sink in which both have the same key.
//
// While rows are only added, as when the tables of an inner join are loaded, each of them is final and need not wait.
//
// Process takes every batch: it never returns dataflow.ErrFull.
type Consolidator struct {
	dataflow.NotInStateLog
	Config
	queue    queue
	retracts bool // the queue may have a row that has been retracted

	keys    [][]byte   // by task: the keys of its part of the current batch
	rows    []incoming // of the current batch, by index in Selected
	isNew   []bool     // the same: the row has begun a change
	out     dataflow.Batch
	offered []change // those in out
	cells   [][]byte // by row of out
}

// incoming is a row on its way to the queue.
type incoming struct {
	key  []byte
	hash uint64
}

// Limits of a batch.
const (
	maxChanges = 1024
	maxBytes   = 256 << 10 // of cells, about
)

// New returns a Consolidator without changes.
func New(c Config) *Consolidator {
	q := queue{workers: dataflow.Alone{}, parts: make([]part, 1)}
	return &Consolidator{Config: c, keys: make([][]byte, 1), queue: q}
}

// Divide implements dataflow.Divider. The changes are divided by their keys. A Consolidator is still no Receiver,
// because it may pass a batch on.
func (n *Consolidator) Divide(w dataflow.Workers) (owners int) {
	n.keys, n.queue.workers, n.queue.parts = make([][]byte, w.Len()), w, make([]part, w.Len())
	n.queue.stored.Divide(w.Len())
	return 1
}

// Process implements dataflow.Operator.
func (n *Consolidator) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	retracted := func(row int32) bool { return b.Retracted != nil && b.Retracted[row] }
	n.retracts = n.retracts || slices.ContainsFunc(b.Selected, retracted)
	if n.queue.isEmpty() && n.areFinal() {
		if err := out.Emit(b); !errors.Is(err, dataflow.ErrFull) {
			return err
		}
	}
	return n.enqueue(b)
}

// enqueue adds the rows of a batch to the queue.
func (n *Consolidator) enqueue(b *dataflow.Batch) error {
	q := &n.queue
	n.encodeKeys(b)
	defer clear(n.rows)
	n.isNew = codecs.Resize(n.isNew, len(n.rows))
	err := q.eachOwner(len(n.rows), func(owner int) error {
		p := &q.parts[owner]
		for i, r := range n.rows {
			if dataflow.OwnerOf(r.hash, len(q.parts)) != owner {
				continue
			}
			row := int(b.Selected[i])
			p.cells = appendCells(p.cells[:0], &b.Columns, row)
			if err := b.Charge(len(r.key) + len(p.cells)); err != nil {
				return err
			}
			n.isNew[i] = q.note(p, r.hash, r.key, p.cells, b.Retracted != nil && b.Retracted[row])
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i, r := range n.rows {
		if n.isNew[i] {
			q.order = append(q.order, uint8(dataflow.OwnerOf(r.hash, len(q.parts))))
		}
	}
	return nil
}

// encodeKeys sets n.rows.
func (n *Consolidator) encodeKeys(b *dataflow.Batch) {
	rows, tasks := len(b.Selected), len(n.keys)
	n.rows = codecs.Resize(n.rows, rows)
	_ = n.queue.workers.Each(tasks, rows, func(task int) error {
		keys := n.keys[task][:0]
		for i := task * rows / tasks; i < (task+1)*rows/tasks; i++ {
			from := len(keys)
			for _, c := range n.Identity {
				keys = codecs.AppendKey(keys, b.Columns.Cols[c].Value(int(b.Selected[i])))
			}
			n.rows[i] = incoming{keys[from:], codecs.KeyHash(keys[from:])}
		}
		n.keys[task] = keys
		if cap(keys) > maxBytes {
			n.keys[task] = nil
		}
		return nil
	})
}

func appendCells(dst []byte, columns *codecs.Columns, row int) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(columns.Cols)))
	for c := range columns.Cols {
		dst = entry.AppendValue(dst, columns.Cols[c].Value(row))
	}
	return dst
}

// areFinal reports whether no further change of the rows so far can come before the earlier operators are done.
func (n *Consolidator) areFinal() bool { return !n.retracts && n.Config.OnlyAdds() }

// Backlogged implements dataflow.Queuer. Final rows are in the queue only because an epoch was full. They leave at
// once, so that the next ones need not be queued behind them.
func (n *Consolidator) Backlogged() bool { return !n.queue.isEmpty() && n.areFinal() }

// OnlyAdds implements dataflow.Adder.
func (n *Consolidator) OnlyAdds() bool { return !n.retracts }

// Drained implements dataflow.Adder.
func (n *Consolidator) Drained() bool { return n.queue.isEmpty() }

// OnWatermark implements dataflow.WatermarkHandler. At the end of a bounded run it emits the changes.
func (n *Consolidator) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		return n.OnChanges(out)
	}
	return true, nil
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (n *Consolidator) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if n.queue.isEmpty() {
		n.retracts = false
		return true, nil
	}
	defer func() { clear(n.offered[:cap(n.offered)]); clear(n.cells[:cap(n.cells)]) }()
	for n.offered = n.queue.first(n.offered[:0]); len(n.offered) > 0; n.offered = n.offered[:len(n.offered)/2] {
		n.fill()
		if n.out.Rows > 0 {
			if err := out.Emit(&n.out); errors.Is(err, dataflow.ErrFull) {
				continue
			} else if err != nil {
				return false, err
			}
		}
		dataflow.Worked(out)
		return false, n.queue.remove(n.offered)
	}
	return false, nil // there is no room until the epoch has been committed
}

// fill fills the batch with the offered changes.
func (n *Consolidator) fill() {
	o := &n.out
	o.Source, o.Names, o.Indivisible = -1, n.Names, len(n.offered) == 1
	o.Selected, o.Retracted, o.Times, n.cells = o.Selected[:0], o.Retracted[:0], o.Times[:0], n.cells[:0]
	width := len(n.Names)
	for i := range n.offered {
		if c := &n.offered[i]; !bytes.Equal(c.before, c.after) {
			width = max(width, n.addRow(c.before, true), n.addRow(c.after, false))
		}
	}
	o.Rows = len(n.cells)
	o.Columns.Reset(o.Rows, width)
	tasks := len(n.keys)
	_ = n.queue.workers.Each(tasks, o.Rows, func(task int) error {
		for row := task * o.Rows / tasks; row < (task+1)*o.Rows/tasks; row++ {
			in := entry.Reader{Src: n.cells[row]}
			for c := range int(in.Uvarint()) {
				o.Columns.Cols[c].Set(row, in.Value())
			}
		}
		return nil
	})
}

// addRow adds a row to the batch, unless it has no cells, and returns their number. It does not set the columns.
func (n *Consolidator) addRow(cells []byte, retracted bool) (width int) {
	if len(cells) == 0 {
		return 0
	}
	o, in := &n.out, entry.Reader{Src: cells}
	o.Selected, o.Retracted = append(o.Selected, int32(len(n.cells))), append(o.Retracted, retracted)
	o.Times, n.cells = append(o.Times, 0), append(n.cells, cells)
	return int(in.Uvarint())
}
