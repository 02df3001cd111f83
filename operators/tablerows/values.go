package tablerows

import (
	"errors"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// Values emits constant rows once in the life of a query. It numbers them from 1.
type Values struct {
	queue
	rows [][]codecs.Value
	used []int
}

// NewValues returns a Values. used has the index in a row for each of Shape.Kept.
func NewValues(s Shape, rows [][]codecs.Value, used []int) *Values {
	return &Values{queue: queue{Shape: s}, rows: rows, used: used}
}

// Process implements dataflow.Operator.
func (*Values) Process(int, *dataflow.Batch, dataflow.Emitter) error {
	return errors.New("constant rows have no input")
}

// Drained implements dataflow.Adder.
func (v *Values) Drained() bool { return v.numbered >= uint64(len(v.rows)) && v.queue.Drained() }

// OnWatermark implements dataflow.WatermarkHandler. At the end of a bounded run it emits the rows.
func (v *Values) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		return v.OnChanges(out)
	}
	return true, nil
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (v *Values) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if v.queue.Drained() && !v.Drained() {
		v.pushChunk()
	}
	return v.queue.OnChanges(out)
}

// pushChunk fills the empty queue with one chunk of the next rows.
func (v *Values) pushChunk() {
	for v.numbered < uint64(len(v.rows)) && v.queue.Drained() {
		v.cells = v.cells[:0]
		for _, c := range v.used {
			v.cells = entry.AppendValue(v.cells, v.rows[v.numbered][c])
		}
		v.numbered++
		v.push(run{rows: 1, first: v.numbered, cells: v.cells})
	}
	v.seal()
	v.saveCursor()
}
