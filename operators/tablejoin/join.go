// Package tablejoin joins tables, whose rows change.
package tablejoin

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
	"leat/operators/joins"
)

// Table is the operator whose rows a side of a Join gets. Rows may be filtered on their way, but not changed.
type Table interface {
	// HasKey reports whether the key of the table consists of these columns, in this order.
	HasKey(columns []int) bool
	// AppendKey appends the key of a row that the table has emitted. It is not empty.
	AppendKey(dst []byte, columns *codecs.Columns, row int) []byte
	// Emitted returns all cells of the row that was last emitted for a key, or nil if there is none. It is called
	// concurrently.
	Emitted(key []byte) (cells []byte)
}

// Join joins the rows of two tables that have equal keys, and follows their changes: see dataflow.Batch.Retracted.
// A key that contains null matches no row. If the condition fails for a pair, the pair becomes a dead letter, and both
// rows count as matched.
//
// Process only queues the changes. OnChanges, or the end of a bounded run, applies them one after the other: each is
// joined to the rows that the other side has at that moment. So the emitted rows always add up to the join of the rows
// that the changes so far have left. A change with more pairs than fit in a batch is continued by the next call.
type Join struct {
	joiner // of the first change of the queue
	queue  queue
	// removed has the right rows of a semi or an anti join that the current batch retracts. They are queued last, so
	// that a key which loses one row and gains another is not without rows in between.
	removed []queued
	inputs  []input // of the current batch

	workers dataflow.Workers
	owners  []*owner // nil with one worker; each is made when it is first needed
	pace    pace
	done    <-chan struct{} // see StopAt

	out     dataflow.Batch
	spans   []span                 // the pairs for out, in order
	failed  [][]operators.Rejected // by task: the rows of out for which the condition has failed
	made    []int32                // rows of out that have not been emitted, without those that became dead letters
	madeAt  backlog
	pending keyed.Map // see state.go

	restored map[string][]byte // entries of the state log by key, until Open
}

// limits are the same for all joins, except in tests.
type limits struct {
	batch  int // rows in a batch, from which no pair is begun
	page   int // entries in a page of partners; a stored position depends on it
	few    int // entries of a join key that are searched at each change, see stored.matches
	queue  int // changes from which the join is backlogged
	copied int // bytes of cells up to which a row is stored although a table has it too
}

// maxBytes is roughly the size of the rows in a batch, in a page, and in the queue. A stored position depends on it.
const maxBytes = 256 << 10

// New returns a Join without rows. It uses Keys, Computed, Columns, Outer, Existence, Condition, Comparison and
// Names of the Config. The table of a side is nil if its rows come from another join. A Comparison changes the layout
// of the state.
func New(c joins.Config, tables [2]Table) *Join {
	return newJoin(c, tables, limits{batch: 1024, page: 1024, few: 32, queue: 4096, copied: 32})
}

func newJoin(c joins.Config, tables [2]Table, l limits) *Join {
	j := &Join{joiner: joiner{Config: c, limits: l, room: extent{l.batch, maxBytes}}, workers: dataflow.Alone{}}
	for i := range j.sides {
		// An outer join with a condition searches a side without a pause in which the rows of a table could be evicted.
		searched := c.Condition != nil && c.Outer[1-i]
		unique := tables[i] != nil && tables[i].HasKey(c.Keys[i])
		j.sides[i] = side{rows: newEntries(unique), table: tables[i], unique: unique, refers: !searched, copied: l.copied}
	}
	if c.Existence != joins.Pairs {
		j.sides[joins.Right] = side{rows: newEntries(c.Condition == nil)}
	}
	if c.Existence == joins.Pairs || j.sides[joins.Left].unique { // one left row for each key makes few pairs
		j.Comparison = nil
	}
	for i := range j.sides {
		j.sides[i].held, j.sides[i].scope = make([]heldRows, 1), j.sides[i].rows.Space
	}
	for k, col := range c.Columns {
		if col.Kind == joins.Cell && (col.Side == joins.Left || c.Existence == joins.Pairs || c.Condition != nil) {
			s := &j.sides[col.Side]
			s.cells, s.filled = append(s.cells, col.Column), append(s.filled, k)
			if col.Added {
				s.added++
			}
		}
	}
	return j
}

// Backlogged implements dataflow.Queuer. A short queue waits for the changes of the other side, so that their joined
// rows are in one batch. The next operator then drops a row that is added and then retracted.
func (j *Join) Backlogged() bool {
	return len(j.queue.changes) >= j.limits.queue || j.queue.bytes >= 2*maxBytes
}

// StopAt makes the condition stop, see dataflow.Graph.StopAt.
func (j *Join) StopAt(done <-chan struct{}) {
	j.done = done
	j.tested.StopAt(done)
	j.out.StopAt(done)
}

// Negated implements dataflow.Negator. In an outer or an anti join, a new partner retracts the row that had none.
func (j *Join) Negated() (side int) {
	switch {
	case j.Outer[joins.Left] || j.Existence == joins.Anti:
		return joins.Right
	case j.Outer[joins.Right]:
		return joins.Left
	}
	return -1
}

// OnlyAdds implements dataflow.Adder. In a full join the new rows of both sides may retract rows.
func (j *Join) OnlyAdds() bool {
	negated := j.Negated()
	return j.Outer != [2]bool{true, true} && j.queue.olds == 0 && (negated < 0 || j.queue.bySide[negated] == 0) &&
		!slices.ContainsFunc(j.made, func(row int32) bool { return j.out.Retracted[row] })
}

// Drained implements dataflow.Adder.
func (j *Join) Drained() bool { return len(j.queue.changes)+len(j.made) == 0 }

// OnWatermark implements dataflow.WatermarkHandler. At the end of a bounded run it applies the changes.
func (j *Join) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		return j.OnChanges(out)
	}
	return true, nil
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (j *Join) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if len(j.made) == 0 {
		if len(j.queue.changes) == 0 {
			return true, nil
		}
		if err := j.makeRows(out); err != nil {
			return false, err
		}
		if len(j.made) == 0 {
			dataflow.Worked(out)
			return false, nil
		}
	}
	for limit := len(j.made); limit > 0; limit /= 2 {
		j.out.Selected = append(j.out.Selected[:0], j.made[:limit]...)
		sent, _, err := dataflow.TryEmit(out, &j.out)
		if sent {
			j.madeAt.advance(joinedEntry, limit, func(key []byte, _ int) { j.pending.Delete(key) })
			j.made = j.made[:copy(j.made, j.made[limit:])]
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil // there is no room until the epoch has been committed
}

// arena has memory for short texts that never change.
type arena struct{ block []byte }

// begin returns an empty slice to which a text is appended.
func (a *arena) begin() []byte {
	const blockBytes = 16 << 10
	if cap(a.block) < blockBytes/8 {
		a.block = make([]byte, 0, blockBytes)
	}
	return a.block
}

// end ends the text.
func (a *arena) end(text []byte) []byte {
	a.block = text[len(text):]
	return text[:len(text):len(text)]
}
