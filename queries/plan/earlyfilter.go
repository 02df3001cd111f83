package plan

import (
	"slices"

	"leat/dataflow"
	"leat/operators/tablejoin"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/relation"
)

// earlyFilter is the step of a source that tests conjuncts of the filter after the joins, see relation.PushFilters.
type earlyFilter struct {
	source    int
	condition *expr.Expr // over the rows of the source
}

// layOutEarlyFilter adds the early filter of a source, if it has one.
func (s *source) layOutEarlyFilter() {
	if f, _ := s.rows.Inputs[0].Op.(relation.Filter); f.Early {
		s.early = &earlyFilter{source: s.number, condition: s.columns.expr(f.Condition)}
		s.steps = append(s.steps, s.early)
	}
}

// PushesFilters reports whether a join of the query gets only the rows that may pass the filter after it.
func (p *Plan) PushesFilters() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool {
		return slices.ContainsFunc(s.sources, func(from *source) bool { return from.early != nil })
	})
}

// pushedBelow returns the conditions of the early filters in the sources that a join reads.
func (s *stage) pushedBelow(j *joinStep) (texts []string) {
	for _, from := range s.sources[:j.number+2] {
		if from.early != nil {
			texts = append(texts, from.early.condition.String())
		}
	}
	return texts
}

func (f *earlyFilter) build(b *building) error {
	condition := b.layout.expr(f.condition).NotFalse()
	var keys []dataflow.Expr
	for _, column := range b.stage.join.keysOf(f.source) {
		var key dataflow.Expr = dataflow.Column(b.layout.at(column))
		if c := b.stage.sources[f.source].computedAt(column); c != nil {
			key = b.layout.value(c.expr)
		}
		keys = append(keys, key)
	}
	b.add("filter", f.condition.String(), tablejoin.NewEarlyFilter(condition, keys))
	return nil
}

func (f *earlyFilter) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: "pushed_filter", Kind: "filter", Text: f.condition.String()}}
}

func (f *earlyFilter) text(*stage) []string { return nil } // see source.text
