package plan

import (
	"slices"

	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/sink"
)

// Layout turns the nodes of the tree into steps, and numbers the columns that the steps use. Stored rows keep their
// columns in the order of first use. So this file must never change the order in which it visits nodes, and no step may
// change the order in which it visits expressions.

// layOut returns the plan for the stages of a tree. Each relation.Scan.From must be a *sourcebind.Source.
func (n Names) layOut(tree []*relation.Node, sinks []sink.Sink) (*Plan, *layoutFailure) {
	var stages []*stage
	failure := &layoutFailure{}
	for _, root := range tree {
		s := &stage{Stage: root.Op.(relation.Stage), rows: root, names: &n, whole: -1, windowEnd: -1}
		s.layOutSources(stages, failure)
		s.layOutSteps()
		stages = append(stages, s)
	}
	stages[len(stages)-1].layOutKept(sinks)
	// Only now is it known which fields of a stage its readers use.
	for _, s := range stages {
		for _, from := range s.sources {
			from.filterChanges()
		}
	}
	if failure.err != nil {
		return nil, failure
	}
	for _, s := range stages {
		var order []string // only a query with a single stage stores a column order
		if len(stages) == 1 {
			order = n.Columns
		}
		s.position(order)
		for _, from := range s.sources {
			from.planPacking(s)
			described := from.describe()
			described.prefilter = from.planPrefilter(s, &described)
			s.Sources = append(s.Sources, described)
		}
	}
	return newPlan(stages, sinks), nil
}

// layOutSources lays out the sources of a stage. earlier are the stages that they may read. It handles the keys and
// filters of all sources first, which fixes the column order of a stage that two of the sources read.
func (s *stage) layOutSources(earlier []*stage, failure *layoutFailure) {
	joins, sources := s.rows.Joins()
	for i, n := range sources {
		from := newSource(n, i, earlier, failure)
		from.versioned = i > 0 && joins[i-1].Op.(relation.Join).Table
		from.layOutKeyAndFilter()
		s.sources, s.steps = append(s.sources, from), append(s.steps, from)
	}
	for _, from := range s.sources {
		for _, n := range slices.Backward(from.rows.Chain()) {
			if op, is := n.Op.(relation.Unnest); is {
				from.layOutUnnest(op, n)
				s.unnests = true
			}
		}
		if op, n := relation.Find[relation.Expand](from.rows); n != nil {
			from.layOutExpand(op)
			s.unnests = s.unnests || !n.OverTables()
		}
		if t := from.rows.Op.(relation.Source).EventTime; t.Expr.Tree != nil {
			from.eventTime, _ = from.columns.operand(t, &from.computed)
		} else if from.topic != nil && from.topic.ByTimestamp && from.table == nil {
			from.eventTime = from.field(expr.ProduceTimePath())
		}
	}
	s.columns = s.sources[0].columns
	if joins != nil {
		s.beginJoins(joins, sources)
	}
}

// layOutSteps lays out the nodes of a stage that follow its sources.
func (s *stage) layOutSteps() {
	chain := s.rows.Chain()
	for _, n := range slices.Backward(chain[:slices.IndexFunc(chain, relation.Is[relation.Source])]) {
		switch op := n.Op.(type) {
		case relation.Join:
			s.layOutJoin(op, n)
		case relation.Lookup:
			s.layOutLookup(op, n)
		case relation.Over:
			s.layOutOver(op, n)
		case relation.Lag:
			s.layOutLag(op)
		case relation.Filter, relation.TemporalFilter:
			if f, is := op.(relation.Filter); is && s.groups != nil {
				s.groups.having = s.columns.expr(f.Condition)
			} else {
				s.steps = append(s.steps, filterSteps(n, s.columns, ofStage)...)
			}
		case relation.Distinct:
			s.steps = append(s.steps, &distinctStep{s.layOutHeld(op.Held)})
		case relation.Pattern:
			s.layOutPattern(op, n)
		case relation.Aggregate:
			s.layOutGroups(op, n)
		case relation.Extend:
			s.layOutExtend(op)
		case relation.Project: // also lays out the Windows node before it, and the TopN and Stage nodes after it
			s.layOutOutput(op)
		}
	}
	for _, from := range s.sources { // last, so that pushing a filter does not change the order of the columns
		from.layOutEarlyFilter()
	}
}
