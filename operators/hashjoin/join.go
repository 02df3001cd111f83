// Package hashjoin joins tables in a run that computes only final rows, see dataflow.Graph.OnlyFinal.
package hashjoin

import (
	"errors"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
	"leat/operators/joins"
)

// Join has the results of a tablejoin.Join for inputs that retract nothing, and retracts nothing itself. It stores the
// right rows. Left rows wait until those are complete, and are forgotten when they have been joined. The output is in
// the order of the left rows, followed by the right rows without a partner.
type Join struct {
	dataflow.Unsaved
	joins.Config
	stored, filled [2][]int // by side: the columns of its batches, and those of the joined rows that they are for

	lefts  blocks
	rights table
	ended  [2]bool // by side: no more rows come
	fresh  int     // left rows that have come since the right ones were complete, and since lefts was empty
	probe  probe
	swept  int // right rows of which it has been decided whether they are alone

	out        dataflow.Batch
	room       int // rows for which the next batch has memory
	sent       int // rows of out that have been emitted
	fitting    int // rows that are offered at once; fewer after a refusal
	size, work int // for out: bytes of its cells, and pairs that were looked at
	key, cells []byte
}

// New returns a Join without rows. It uses Keys, Computed, Columns, Outer, Existence, Condition and Names of the
// Config.
func New(c joins.Config) *Join {
	j := &Join{Config: c, room: minRows, fitting: maxRows}
	for k, col := range c.Columns {
		if col.Kind == joins.Cell && (col.Side == joins.Left || !j.needsOnlyKeys()) {
			j.stored[col.Side], j.filled[col.Side] = append(j.stored[col.Side], col.Column), append(j.filled[col.Side], k)
		}
	}
	return j
}

// needsOnlyKeys reports whether all that matters about the right side is which keys it has.
func (j *Join) needsOnlyKeys() bool { return j.Existence != joins.Pairs && j.Condition == nil }

// keepsAlone reports whether the rows of a side are emitted if they have no partner.
func (j *Join) keepsAlone(side int) bool {
	return j.Outer[side] || side == joins.Left && j.Existence == joins.Anti
}

// StateBytes implements dataflow.Stateful.
func (j *Join) StateBytes() int64 { return j.lefts.bytes + j.rights.memory() }

// Negated implements dataflow.Negator, so that the right rows come first.
func (*Join) Negated() (side int) { return joins.Right }

// EndInput implements dataflow.Ender.
func (j *Join) EndInput(side int) { j.ended[side] = true }

// Backlogged implements dataflow.Queuer. Rows that have waited for the right side do not count. They wait until it is
// the turn of this join, because the right sides of the next ones are complete by then.
func (j *Join) Backlogged() bool {
	return j.fresh >= maxRows || j.fresh > 0 && j.lefts.bytes >= maxBytes
}

// StopAt makes the condition stop, see dataflow.Graph.StopAt.
func (j *Join) StopAt(done <-chan struct{}) { j.out.StopAt(done) }

var errRetraction = errors.New("hash join: unexpected retraction")

// Process implements dataflow.Operator.
func (j *Join) Process(side int, b *dataflow.Batch, out dataflow.Emitter) error {
	if compute := j.Computed[side]; compute != nil {
		if err := compute.Add(b, out); err != nil {
			return err
		}
	}
	for _, row := range b.Selected {
		if b.Retracted[row] {
			return errRetraction
		}
		j.setKey(side, b, int(row))
		if !j.needs(side) {
			continue
		}
		j.cells = entry.AppendCells(j.cells[:0], &b.Columns, j.stored[side], int(row))
		if err := b.Charge(len(j.key) + len(j.cells)); err != nil {
			return err
		}
		if side == joins.Right {
			j.rights.insert(j.key, j.cells)
			continue
		}
		j.lefts.add(j.key, j.cells)
		if j.ended[joins.Right] {
			j.fresh++
		}
	}
	return nil
}

// setKey sets j.key to the join key of a row. It is empty if it contains null.
func (j *Join) setKey(side int, b *dataflow.Batch, row int) {
	j.key = j.key[:0]
	for _, c := range j.Keys[side] {
		v := b.Columns.Cols[c].Value(row)
		if v.IsNull() {
			j.key = j.key[:0]
			return
		}
		j.key = codecs.AppendKey(j.key, v)
	}
}

// needs reports whether a row with j.key can have an effect on the results.
func (j *Join) needs(side int) bool {
	switch {
	case j.keepsAlone(side):
		return true
	case len(j.key) == 0:
		return false
	case side == joins.Right:
		return !j.needsOnlyKeys() || j.rights.first(j.key) == none
	}
	return !j.ended[joins.Right] || j.rights.first(j.key) != none
}

// OnWatermark implements dataflow.WatermarkHandler.
func (j *Join) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w < dataflow.MaxTime {
		return true, nil
	}
	if done, err = j.OnChanges(out); done {
		j.rights, j.out.Columns = table{}, codecs.Columns{}
	}
	return done, err
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch. The right rows must be complete.
func (j *Join) OnChanges(out dataflow.Emitter) (done bool, err error) {
	o := &j.out
	if j.sent == o.Rows {
		if !j.hasLefts() && !j.sweeps() {
			j.fresh = 0
			return true, nil
		}
		j.makeRows(out)
		dataflow.Worked(out)
	}
	for limit := min(o.Rows-j.sent, j.fitting); limit > 0; limit /= 2 {
		o.Selected, o.Indivisible = codecs.Resize(o.Selected, limit), limit == 1
		for i := range o.Selected {
			o.Selected[i] = int32(j.sent + i)
		}
		if sent, _, err := dataflow.TryEmit(out, o); sent || err != nil {
			j.sent, j.fitting = j.sent+limit, min(j.fitting+(j.fitting+3)/4, maxRows)
			return false, err
		}
		j.fitting = max(1, limit/2)
	}
	return false, nil
}
