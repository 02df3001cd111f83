package plan

import (
	"leat/operators"
	"leat/queries/expr"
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
	lower: func(q *Query, read any) {
		f, _ := read.(*spec.Filter)
		q.apply(filterOp(f, q.Rows.OverTables(), len(q.Sources) > 0 && q.Sources[0].Rolling))
	},
	bind: func(b *binder, read any) {
		if f, _ := read.(*spec.Filter); f != nil {
			if s := b.filterStep(f, ofStage); s != nil {
				b.bound.steps = append(b.bound.steps, s)
			}
		}
	},
	keeps: sameColumns,
}

type filter struct{ condition *expr.Expr }

func (f *filter) build(b *building) error {
	b.add("filter", f.condition.String(), operators.NewFilter(b.layout.expr(f.condition).Filter()))
	return nil
}

func (f *filter) nodes(*stage) []planNode {
	return []planNode{{ID: "filter", Kind: "filter", Text: f.condition.String()}}
}

func (f *filter) text(*stage) []string { return []string{"filter " + f.condition.String()} }
