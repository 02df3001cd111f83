package stages

import (
	"leat/codecs"
	"leat/dataflow"
)

// Final takes the place of a Latest if each key gets only one row, which then need not be stored.
type Final struct{ out dataflow.Batch }

// Process implements dataflow.Operator.
func (f *Final) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	o := &f.out
	o.Source, o.Rows, o.Names, o.Selected, o.Indivisible = -1, b.Rows, b.Names, o.Selected[:0], false
	o.Times, o.Retracted = codecs.Resize(o.Times, b.Rows), codecs.Resize(o.Retracted, b.Rows)
	for _, row := range b.Selected {
		if op := b.OpAt(int(row)); op == dataflow.Upsert || op == dataflow.Replace {
			o.Selected = append(o.Selected, row)
		}
	}
	o.Columns = b.Columns
	return out.Emit(exchanged(o))
}
