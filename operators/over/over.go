// Package over computes window functions, over tables and over streams in event time.
//
// The rows of each partition are in a B-tree in the keyed store, which finds a row by its position and has the partial
// results of aggregates in its inner nodes (tree.go). So the result for any one row takes logarithmic time (call.go).
// After a change, a Table visits only the rows whose results may differ (review.go). A Stream computes each row once,
// and drops the rows that no later frame includes.
//
// Both work in steps of a bounded size. Between two steps, the spaces have the whole state.
package over

import (
	"cmp"
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
)

// Config configures a Table or a Stream.
type Config struct {
	Partition []dataflow.Expr
	Calls     []Call
	// Names are those of the columns of the output: the columns of the input, and then one for each call.
	Names []string
}

// SortKey is a value by which the rows of a partition are sorted.
type SortKey struct {
	Expr                   dataflow.Expr
	Descending, NullsFirst bool
}

// append appends bytes that sort as the rows with these values do. No such rank is the beginning of another one.
func (k SortKey) append(dst []byte, v codecs.Value) []byte {
	return entry.AppendRank(dst, v, k.Descending, k.NullsFirst)
}

// The work of a step is counted in rows. Long rows count for more.
const (
	stepWork     = 2048
	bytesPerWork = 256
)

func workOf(bytes int) int { return 1 + bytes/bytesPerWork }

// window is what a Table and a Stream have in common. It works on one partition at a time.
type window struct {
	dataflow.NotInStateLog
	tree
	partition []dataflow.Expr
	order     []SortKey
	columns   []int // of the input
	calls     []*call
	frames    aggregates.Frames
	outbox    outbox

	budget int // work of a step
	slid   int // work of the current step for aggregates that slide, which has a budget of its own

	incoming struct {
		row
		per, operand []byte
	}
	text []byte // buffer
}

func (w *window) init(c Config, order []SortKey) error {
	w.partition, w.order, w.frames, w.budget = c.Partition, order, aggregates.NewFrames(), stepWork
	w.fanout, w.summarize = maxFanout, w.appendSummaries
	w.outbox = outbox{refused: keyed.NewMultimap(), names: c.Names}
	for column := range len(c.Names) - len(c.Calls) {
		w.columns = append(w.columns, column)
	}
	for i := range c.Calls {
		compiled, err := newCall(w, c.Calls[i], i)
		if err != nil {
			return err
		}
		w.calls = append(w.calls, compiled)
	}
	return nil
}

func (w *window) spaces(own ...*keyed.Space) []*keyed.Space {
	return append(append(w.frames.Spaces(), &w.nodes.Space, &w.outbox.refused.Space), own...)
}

// read sets w.incoming from a row. Its key is only the rank. The error is the reason for a dead letter.
func (w *window) read(b *dataflow.Batch, row int) (err error) {
	in := &w.incoming
	in.per, in.key, in.operands = in.per[:0], in.key[:0], in.operands[:0]
	b.BeginRow()
	for _, e := range w.partition {
		v, err := keyValue(e, b, row, len(in.per))
		if err != nil {
			return err
		}
		in.per = codecs.AppendKey(in.per, v)
	}
	for _, k := range w.order {
		v, err := keyValue(k.Expr, b, row, len(in.key))
		if err != nil {
			return err
		}
		in.key = k.append(in.key, v)
	}
	in.rankBytes, in.cells = len(in.key), entry.AppendCells(in.cells[:0], &b.Columns, w.columns, row)
	for _, c := range w.calls {
		if in.operand, err = c.appendOperands(in.operand[:0], b, row); err != nil {
			return err
		}
		if in.operands = entry.AppendSized(in.operands, in.operand); len(in.cells)+len(in.operands) > maxInputBytes {
			in.cells, in.operands, in.operand = nil, nil, nil
			return fmt.Errorf("the row and the arguments of its window functions have more than %d bytes", maxInputBytes)
		}
	}
	return nil
}

// Limits on what is stored for a row.
const (
	maxInputBytes   = 2 * operators.MaxRowBytes
	maxResultsBytes = 4 * operators.MaxRowBytes
)

// keyValue returns a further value for a key that has so many bytes already.
func keyValue(e dataflow.Expr, b *dataflow.Batch, row, bytes int) (codecs.Value, error) {
	v, err := e.Eval(b, row)
	if err == nil && bytes+len(v.Str) > operators.MaxKeyBytes {
		err = fmt.Errorf("the values that partition or sort the row have more than %d bytes", operators.MaxKeyBytes)
	}
	return v, err
}

// open makes a partition the current one. It has no rows if it is new.
func (w *window) open(per []byte) {
	states := entry.Reader{Src: w.load(per)}
	for _, c := range w.calls {
		c.open(states.Sized())
	}
}

// close stores the current partition, or deletes it if it has no rows.
func (w *window) close() {
	var states []byte
	for _, c := range w.calls {
		if w.first == w.end {
			c.discard()
		}
		w.text = c.appendState(w.text[:0])
		states = entry.AppendSized(states, w.text)
	}
	w.store(states)
}

// spent reports whether the current step has to end.
func (w *window) spent() bool { return w.work >= w.budget || w.slid >= w.budget }

// step emits the rows that were refused. If there are none, it calls work, which returns false if there is nothing to
// do. The results are those of dataflow.ChangeHandler.
func (w *window) step(out dataflow.Emitter, work func() bool) (done bool, err error) {
	if w.outbox.refused.Len() > 0 {
		return false, w.outbox.retry(out)
	}
	w.work, w.slid = 0, 0
	if worked := work() || w.reclaim(); !worked || w.damage != nil {
		return w.damage == nil, w.damage
	}
	dataflow.Worked(out)
	return false, w.outbox.send(out)
}

// reclaim deletes some values that aggregates have kept for deleted partitions, and reports whether there were any.
func (w *window) reclaim() bool {
	sides, values := w.frames.Unreclaimed()
	if sides > 0 {
		w.frames.Reclaim(w.budget, values, w.nodes.Len() == 0)
	} else if w.nodes.Len() == 0 {
		w.frames.ResetNumbers()
	}
	return sides > 0
}

// note keeps the first error in decoding the state. The operator returns it at the end of the step.
func (t *tree) note(err error) { t.damage = cmp.Or(t.damage, err) }

// nth returns an element of a list of texts that entry.AppendSized has written, or nil if the list is shorter.
func nth(list []byte, n int) []byte {
	in := entry.Reader{Src: list}
	for range n {
		in.Sized()
	}
	return in.Sized()
}
