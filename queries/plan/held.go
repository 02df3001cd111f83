package plan

import (
	"strings"

	"leat/operators"
	"leat/operators/held"
	"leat/queries/spec"
)

// heldRows is what the steps have in common that compare a row with earlier ones of the same key. Their operators hold
// rows back until the watermark has passed them.
type heldRows struct {
	by       []int      // key columns
	computed []computed // of these, and of other columns that the operator reads
	withinMs int64
	title    string
}

// held resolves the members that spec.Reader.ByWithin has read.
func (b *binder) held(by []spec.Field, withinMs int64) heldRows {
	h := heldRows{withinMs: withinMs}
	var names []string
	for i := range by {
		column, _ := b.key(&by[i], &h.computed)
		h.by, names = append(h.by, column), append(names, by[i].Text)
	}
	h.title = "by " + strings.Join(names, ", ") + " within " + spec.FormatDuration(withinMs)
	b.bound.storesRows = true
	return h
}

// prepare adds the operators that remove late rows and compute columns. computes names these columns.
func (h *heldRows) prepare(b *building, step, computes string) {
	if b.behind > 0 {
		b.add(step, "late rows", held.NewLateFilter(h.withinMs))
	}
	if h.computed != nil {
		b.add(step, computes, operators.NewCompute(b.layout.computed(h.computed)))
	}
}
