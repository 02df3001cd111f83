package stages

import (
	"leat/codecs"
	"leat/dataflow"
)

// OwnTimes instead of a column says that the rows have their event times already.
const OwnTimes = -1

// Ordered makes an ordered stream of rows that come in the order of their event times: the final rows of windows, or
// source rows that an operator has held back.
type Ordered struct {
	end               int
	out               dataflow.Batch
	times, watermarks []dataflow.Time
}

// NewOrdered returns an Ordered. end is the column with the end of a row's window, whose last instant becomes its event
// time, or OwnTimes.
func NewOrdered(end int) *Ordered { return &Ordered{end: end} }

// Process implements dataflow.Operator.
func (o *Ordered) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	o.times, o.watermarks = codecs.Resize(o.times, b.Rows), codecs.Resize(o.watermarks, b.Rows)
	for _, row := range b.Selected {
		o.watermarks[row] = dataflow.MinTime
		if o.end == OwnTimes {
			o.times[row] = b.Times[row]
		} else {
			o.times[row] = dataflow.Time(b.Columns.Cols[o.end].Value(int(row)).Int()).Minus(1)
		}
	}
	o.out = dataflow.Batch{
		Source: -1, Rows: b.Rows, Columns: b.Columns, Selected: b.Selected, Times: o.times, Watermarks: o.watermarks,
	}
	if err := out.Emit(exchanged(&o.out)); err != nil {
		return err
	}
	if b.Source >= 0 {
		out.Used(len(b.Selected))
	}
	return nil
}
