package lower

import (
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// filterKind keeps the rows for which a condition holds.
var filterKind = kind{
	Step: spec.Step{
		Member: spec.Member{
			Name: "filter", About: "the [rows to keep](expressions.md#filters)",
			Value: `"${}"`, Offers: []string{"@expression"}, Like: "condition",
		},
		Read: func(r *spec.Reader, _ *spec.Query, n *spec.Node) any { return r.Filter(n) },
	},
	lower: func(b *binder, read any) {
		if f, _ := read.(*spec.Filter); f != nil {
			b.filter(f, b.rows.OverTables(), len(b.stage.Sources) > 0 && b.stage.Sources[0].Rolling)
		}
	},
}

// filter adds the node of a filter of the stage or of a source. mayBeTimed says whether now() is possible at its place.
// immutable is relation.TemporalFilter.Immutable.
func (b *binder) filter(f *spec.Filter, mayBeTimed, immutable bool) {
	if !f.Timing().Timed() {
		b.apply(relation.Filter{Condition: b.condition(b.rows, f, "a filter")})
		return
	}
	s := b.scope(b.rows)
	e, err := expr.ParseTimed(f.Expr, s)
	switch {
	case err != nil:
		b.Invalid(f.At, "%v", err)
	case mayBeTimed:
		b.examineCondition(b.rows, f, e)
	case !b.stage.Flawed:
		b.Invalid(f.At, `now() cannot filter the table that a stream is joined to: limit the age of its rows with its `+
			`"ttl", or move this condition to the "filter" of the query`)
	}
	if mayBeTimed {
		b.apply(relation.TemporalFilter{Condition: s.Expr(e, f.At), Leaves: f.Timing().Leaves, Immutable: immutable})
	}
}
