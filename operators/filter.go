package operators

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
)

// Filter keeps the rows for which a condition is true. Rows for which it is false or null are counted as filtered,
// unless they come through an exchange. If it fails or returns another type, the row becomes a dead letter.
type Filter struct {
	condition dataflow.Expr
	many      dataflow.Selector // the condition if it implements Selector, otherwise nil
}

// selectRows is the maximum number of rows in a call of a Selector.
const selectRows = 256

// NewFilter returns a Filter. The condition must return a Bool or Null.
func NewFilter(condition dataflow.Expr) *Filter {
	many, _ := condition.(dataflow.Selector)
	return &Filter{condition: condition, many: many}
}

// Process implements dataflow.Operator.
func (f *Filter) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	kept, dead := f.split(b)
	filtered := len(b.Selected) - len(kept) - len(dead)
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

// split returns the selected rows that pass, in the memory of b.Selected, and those for which the condition fails.
func (f *Filter) split(b *dataflow.Batch) (kept []int32, dead []Rejected) {
	kept = b.Selected[:0]
	var selected []int32 // not a field, because the batches of different sources are split concurrently
	if f.many != nil {
		selected = make([]int32, min(len(b.Selected), selectRows))
	}
	for rows := range slices.Chunk(b.Selected, selectRows) {
		if f.many != nil {
			if n, ok := f.many.Select(b, rows, selected); ok {
				kept = append(kept, selected[:n]...)
				continue
			}
		}
		for _, row := range rows {
			switch keep, reason := f.decide(b, int(row)); {
			case reason != "":
				dead = append(dead, Rejected{Row: int(row), Reason: reason})
			case keep:
				kept = append(kept, row)
			}
		}
	}
	return kept, dead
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
