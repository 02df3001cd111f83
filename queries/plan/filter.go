package plan

import (
	"leat/operators"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/relation"
)

// ofStage is the source of a filter that belongs to none.
const ofStage = -1

// filterSteps returns the step of a node that is a filter of the stage or of a source. It returns none for other nodes,
// for an early filter, and for one that keeps all rows.
func filterSteps(n *relation.Node, rows *columns, source int) []step {
	switch op := n.Op.(type) {
	case relation.Filter:
		if op.Condition.Tree != nil && !op.Early {
			return []step{&filter{rows.expr(op.Condition)}}
		}
	case relation.TemporalFilter:
		return []step{&timedFilter{filter: filter{rows.expr(op.Condition)}, source: source, stream: !n.Inputs[0].IsTable()}}
	}
	return nil
}

// filter is the step of a relation.Filter.
type filter struct{ condition *expr.Expr }

func (f *filter) build(b *building) error {
	b.add("filter", f.condition.String(), operators.NewFilter(b.layout.expr(f.condition).Filter()))
	return nil
}

func (f *filter) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: "filter", Kind: "filter", Text: f.condition.String()}}
}

func (f *filter) text(*stage) []string { return []string{"filter " + f.condition.String()} }
