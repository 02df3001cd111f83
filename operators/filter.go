package operators

import (
	"fmt"

	"leat/codecs"
	"leat/dataflow"
)

// Filter keeps the rows for which a condition is true. Rows for which it is false or null are counted as filtered,
// unless they come through an exchange. If it fails or returns another type, the row becomes a dead letter.
type Filter struct{ condition dataflow.Expr }

// NewFilter returns a Filter. The condition must return a Bool or Null.
func NewFilter(condition dataflow.Expr) *Filter { return &Filter{condition} }

// Process implements dataflow.Operator.
func (f *Filter) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	kept := b.Selected[:0]
	filtered := 0
	var dead []Rejected
	for _, row := range b.Selected {
		switch keep, reason := f.decide(b, int(row)); {
		case reason != "":
			dead = append(dead, Rejected{Row: int(row), Reason: reason})
		case keep:
			kept = append(kept, row)
		default:
			filtered++
		}
	}
	b.Selected = kept
	if err := out.Emit(b); err != nil {
		return err // rows that come through an exchange are offered again
	}
	if b.Source >= 0 {
		out.Filtered(filtered)
	}
	Report(dead, b, out)
	return nil
}

// decide reports whether to keep a row. If the condition fails, it returns the reason.
func (f *Filter) decide(b *dataflow.Batch, row int) (keep bool, reason string) {
	b.BeginRow()
	v, err := f.condition.Eval(b, row)
	switch {
	case err != nil:
		return false, err.Error()
	case v.Kind == codecs.Bool || v.IsNull():
		return v.Kind == codecs.Bool && v.Num != 0, ""
	}
	return false, fmt.Sprintf("the filter gives %s, not true or false", v.Kind)
}
