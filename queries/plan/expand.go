package plan

import (
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/operators"
	"leat/operators/tablerows"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/relation"
)

// expand is the step of a relation.Expand. The rows of a stream stay in their partitions, and so have the limits of
// operators.Unnest. Those of a table are queued, and may be any number.
type expand struct {
	memberFields     // of an element
	source           *source
	value            *expr.Expr // the array or the count
	counts           bool
	operand, ordinal int        // columns
	computed         []computed // for operand
	kept             func() []int
}

func (s *source) layOutExpand(op relation.Expand) {
	e, operand := &expand{source: s, counts: op.Array.Tree == nil}, relation.Output{Expr: op.Array}
	if e.counts {
		operand.Expr = op.Count
	}
	e.operand, e.value = s.columns.operand(operand, &e.computed)
	e.kept = s.usedLater()
	e.ordinal = s.columns.define(op.Ordinal, "ordinal")
	s.columns.decode(op.Element, "element", &e.memberFields)
	s.steps = append(s.steps, e)
}

func (e *expand) build(b *building) error {
	if e.computed != nil {
		b.add("unnest", e.value.String(), operators.NewCompute(b.layout.computed(e.computed)))
	}
	operand, kept := b.layout.at(e.operand), e.kept()
	if !e.source.rows.OverTables() {
		c := e.source.unnestConfig(b, &e.memberFields)
		c.Array, c.Counts, c.DropsArray = operand, e.counts, !slices.Contains(kept, e.operand)
		c.Index = &operators.UnnestIndex{Column: b.layout.at(e.ordinal), First: 1}
		b.add("unnest", e.title(), operators.NewUnnest(c))
		return nil
	}
	shape := e.source.shape(b, e.ordinal, kept)
	var decoder operators.Elements
	if !e.counts {
		shape.Elements, decoder = b.layout.all(e.columns), jsoncodec.New(append(slices.Clip(e.paths), codecs.Path{}))
	}
	b.add("unnest", e.title(), tablerows.NewExpand(shape, operand, decoder))
	b.Endless = append(b.Endless, b.last)
	return nil
}

func (e *expand) title() string {
	if e.counts {
		return e.value.String() + " times"
	}
	return e.value.String()
}

func (e *expand) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: "unnest", Kind: "unnest", Text: e.title()}}
}

func (e *expand) text(*stage) []string { return nil } // see source.text
