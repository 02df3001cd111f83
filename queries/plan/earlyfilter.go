package plan

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/queries/expr"
	"leat/queries/relation"
)

// earlyFilter is the step of a source that tests conjuncts of the filter after the joins, see relation.PushFilters.
type earlyFilter struct {
	source    int
	condition *expr.Expr // over the rows of the source
}

// layOutEarlyFilter adds the early filter of a source, if it has one.
func (s *source) layOutEarlyFilter() {
	if f, _ := s.rows.Inputs[0].Op.(relation.Filter); f.Early {
		s.steps = append(s.steps, &earlyFilter{source: s.number, condition: s.columns.expr(f.Condition)})
	}
}

// PushesFilters reports whether a join of the query gets only the rows that may pass the filter after it.
func (p *Plan) PushesFilters() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool {
		return slices.ContainsFunc(s.sources, func(from *source) bool { return hasStep[*earlyFilter](from.steps) })
	})
}

// pushedBelow returns the conditions of the early filters in the sources that a join reads.
func (s *stage) pushedBelow(j *joinStep) (texts []string) {
	for _, from := range s.sources[:j.number+2] {
		for _, own := range from.steps {
			if f, is := own.(*earlyFilter); is {
				texts = append(texts, f.condition.String())
			}
		}
	}
	return texts
}

func (f *earlyFilter) build(b *building) error {
	keeps, of := earlyTest{condition: b.layout.expr(f.condition).NotFalse()}, b.stage
	list := of.sources[f.source].computed
	for _, column := range of.join.keysOf(f.source) {
		var key dataflow.Expr = dataflow.Column(b.layout.at(column))
		if i := slices.IndexFunc(list, func(c computed) bool { return c.column == column }); i >= 0 {
			key = b.layout.value(list[i].expr)
		}
		keeps.keys = append(keeps.keys, key)
	}
	b.add("filter", f.condition.String(), operators.NewFilter(keeps))
	return nil
}

func (f *earlyFilter) nodes(*stage) []planNode {
	return []planNode{{ID: "pushed_filter", Kind: "filter", Text: f.condition.String()}}
}

func (f *earlyFilter) text(*stage) []string { return nil } // see source.text

// earlyTest is the condition of an earlyFilter. It never fails. It also keeps the rows that the join may have to report
// as dead letters because of their keys.
type earlyTest struct {
	condition dataflow.Expr
	keys      []dataflow.Expr // that the join compares
}

// longKeyBytes is so far below operators.MaxKeyBytes that shorter values fit in a key, whatever their encoding.
const longKeyBytes = operators.MaxKeyBytes / 64

// Eval implements dataflow.Expr.
func (t earlyTest) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	if keep, err := t.condition.Eval(b, row); err != nil || keep.Bool() {
		return keep, err
	}
	size := 0
	for _, key := range t.keys {
		v, err := key.Eval(b, row)
		if size += len(v.Str); err != nil || size > longKeyBytes {
			return codecs.BoolValue(true), nil
		}
	}
	return codecs.BoolValue(false), nil
}
