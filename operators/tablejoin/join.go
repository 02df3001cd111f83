// Package tablejoin joins tables, whose rows change.
package tablejoin

import (
	"bytes"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
	"leat/operators/internal/entry"
	"leat/operators/joins"
)

// Table is the operator whose rows a side of a Join gets. Rows may be filtered on their way, but not changed.
type Table interface {
	// HasKey reports whether the key of the table consists of these columns, in this order.
	HasKey(columns []int) bool
	// AppendKey appends the key of a row that the table has emitted. It is not empty.
	AppendKey(dst []byte, columns *codecs.Columns, row int) []byte
	// Emitted returns all cells of the row that was last emitted for a key, or nil if there is none.
	Emitted(key []byte) (cells []byte)
}

// Join joins the rows of two tables that have equal keys, and follows their changes: see dataflow.Batch.TakenBack.
// A key that contains null matches no row. If the condition fails for a pair, the pair becomes a dead letter, and both
// rows count as matched.
//
// Process only queues the changes. OnChanges, or the end of a bounded run, applies them one after the other: each is
// joined to the rows that the other side has at that moment. So the emitted rows always add up to the join of the rows
// that the changes so far have left. A change with more pairs than fit in a batch is continued by the next call.
type Join struct {
	joins.Config
	limits limits
	sides  [2]side
	next   uint64 // number of the next row
	queue  queue
	// removed has the right rows of a semi or an anti join that the current batch takes back. They are queued last, so
	// that a key which loses one row and gains another is not without rows in between.
	removed []encoded
	at      position // in the first change of the queue
	page    page     // the partners that begin at at.from
	peers   page     // the first rows with the same join key on the side of that change

	out     dataflow.Batch
	size    int     // bytes that were read for out
	made    []int32 // rows of out that have not been emitted, without those that became dead letters
	madeAt  backlog
	tested  dataflow.Batch
	pending keyed.Map // see state.go

	arena    arena
	id, key  []byte            // buffers
	restored map[string][]byte // entries of release 0.3 by key, until Open
	written  *written          // nil unless snapshots are for release 0.3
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

// New returns a Join without rows. It uses Keys, Computed, Columns, Outer, Existence, Condition and Names of the
// Config. The table of a side is nil if its rows come from another join.
func New(c joins.Config, tables [2]Table) *Join {
	return newJoin(c, tables, limits{batch: 1024, page: 1024, few: 32, queue: 4096, copied: 32})
}

func newJoin(c joins.Config, tables [2]Table, l limits) *Join {
	j := &Join{Config: c, limits: l}
	for i := range j.sides {
		// An outer join with a condition searches a side without a pause in which the rows of a table could be evicted.
		searched := c.Condition != nil && c.Outer[1-i]
		unique := tables[i] != nil && tables[i].HasKey(c.Keys[i])
		j.sides[i] = side{rows: newEntries(unique), table: tables[i], unique: unique, refers: !searched, copied: l.copied}
	}
	if c.Existence != joins.Pairs {
		j.sides[joins.Right] = side{rows: newEntries(c.Condition == nil)}
	}
	for k, col := range c.Columns {
		if col.Kind == joins.Cell && (col.Side == joins.Left || c.Existence == joins.Pairs || c.Condition != nil) {
			s := &j.sides[col.Side]
			s.cells, s.filled = append(s.cells, col.Column), append(s.filled, k)
		}
	}
	return j
}

// Process implements dataflow.Operator.
func (j *Join) Process(side int, b *dataflow.Batch, out dataflow.Emitter) error {
	if compute := j.Computed[side]; compute != nil {
		if err := compute.Add(b, out); err != nil {
			return err
		}
	}
	var old encoded
	for _, at := range b.Selected {
		r := j.encode(side, &b.Columns, int(at))
		if err := b.Charge(len(r)); err != nil {
			return err
		}
		switch size := len(j.key); {
		case size > operators.MaxKeyBytes:
			out.Dead(b, int(at), fmt.Sprintf("the join key has %d bytes, more than %d", size, operators.MaxKeyBytes))
		case b.TakenBack[at]:
			j.list(side, old, nil)
			old = r
		default:
			j.list(side, old, r)
			old = nil
		}
	}
	j.list(side, old, nil)
	for _, r := range j.removed {
		j.push(queued{side, r, nil})
	}
	clear(j.removed)
	j.removed = j.removed[:0]
	return nil
}

// encode encodes a row of a batch, and sets j.key to its join key.
func (j *Join) encode(side int, columns *codecs.Columns, at int) encoded {
	s := &j.sides[side]
	j.id, j.key = j.id[:0], j.key[:0]
	for _, c := range j.Keys[side] {
		v := columns.Cols[c].Value(at)
		if v.IsNull() {
			j.key = j.key[:0]
			break
		}
		j.key = codecs.AppendKey(j.key, v)
	}
	if s.unique {
		j.id = append(j.id, j.key...)
	} else if s.table != nil && len(j.key) > 0 {
		j.id = s.table.AppendKey(j.id, columns, at)
	}
	data := entry.AppendSized(entry.AppendSized(j.arena.begin(), j.id), j.key)
	for _, c := range s.cells {
		data = entry.AppendValue(data, columns.Cols[c].Value(at))
	}
	return j.arena.end(data)
}

// list queues the change of a row, as two changes if its join key is another one.
func (j *Join) list(side int, old, next encoded) {
	if old != nil && next != nil && !bytes.Equal(old.row().key, next.row().key) {
		j.list(side, old, nil)
		old = nil
	}
	switch {
	case bytes.Equal(old, next):
	case next == nil && side == joins.Right && j.Existence != joins.Pairs:
		j.removed = append(j.removed, old)
	default:
		j.push(queued{side, old, next})
	}
}

// Backlogged implements dataflow.Queuer. A short queue waits for the changes of the other side, so that their joined
// rows are in one batch. The next operator then drops a row that is added and taken back again.
func (j *Join) Backlogged() bool {
	return len(j.queue.changes) >= j.limits.queue || j.queue.bytes >= 2*maxBytes
}

// Negated implements dataflow.Negator. In an outer or an anti join, a new partner takes back the row that had none.
func (j *Join) Negated() (side int) {
	switch {
	case j.Outer[joins.Left] || j.Existence == joins.Anti:
		return joins.Right
	case j.Outer[joins.Right]:
		return joins.Left
	}
	return -1
}

// OnlyAdds implements dataflow.Adder. In a full join the new rows of both sides may take rows back.
func (j *Join) OnlyAdds() bool {
	negated := j.Negated()
	return j.Outer != [2]bool{true, true} && j.queue.olds == 0 && (negated < 0 || j.queue.bySide[negated] == 0) &&
		!slices.ContainsFunc(j.made, func(row int32) bool { return j.out.TakenBack[row] })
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
		if j.makeRows(out); len(j.made) == 0 {
			dataflow.Worked(out)
			return false, nil
		}
	}
	for limit := len(j.made); limit > 0; limit /= 2 {
		j.out.Selected = append(j.out.Selected[:0], j.made[:limit]...)
		sent, _, err := dataflow.TryEmit(out, &j.out)
		if sent {
			j.made = j.made[:copy(j.made, j.made[limit:])]
			j.madeAt.advance(&j.pending, joinedEntry, limit)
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
