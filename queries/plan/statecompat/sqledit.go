package statecompat

import (
	"reflect"
	"slices"

	"leat/codecs"
	"leat/queries/plan/explain"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
)

// sameStatement reports whether the SQL of two plans computes the same results from the same tables. The SQL texts may
// differ.
func (p *Plan) sameStatement(other *Plan) bool {
	a, b := p.Query.Statement, other.Query.Statement
	if a == nil || b == nil {
		return a == b
	}
	return slices.Equal(a.Columns, b.Columns) && a.SamePlan(b.Query) && p.readsSameTables(other) &&
		p.sameSteps(other)
}

// TablesDiffer reports whether two plans of the same SQL give different results because their tables differ. For
// example, a view may have been replaced, or a different column type inferred.
func (p *Plan) TablesDiffer(other *Plan) bool {
	a, b := p.Query.Statement, other.Query.Statement
	if a == nil || b == nil {
		return false
	}
	// Match sources by topic, not by position: different size estimates may have changed the join order.
	retyped := func(s *sourcebind.Source) bool {
		return !slices.ContainsFunc(other.Sources, func(o *sourcebind.Source) bool {
			return o.Topic == s.Topic && sameColumnTypes(s, o)
		})
	}
	return !slices.Equal(a.Columns, b.Columns) || !p.Query.SQLPins().ReadAlike(other.Query.SQLPins()) ||
		slices.ContainsFunc(p.Sources, retyped)
}

func (p *Plan) readsSameTables(other *Plan) bool {
	same := func(a, b *sourcebind.Source) bool {
		return a.Topic == b.Topic && a.Table == b.Table && sameColumnTypes(a, b)
	}
	return p.Query.SQLPins().ReadAlike(other.Query.SQLPins()) && slices.EqualFunc(p.Sources, other.Sources, same)
}

// sameColumnTypes reports whether the columns that source a reads have the same SQL types in source b.
func sameColumnTypes(a, b *sourcebind.Source) bool {
	if a.SQLTable == nil || b.SQLTable == nil {
		return a.SQLTable == b.SQLTable
	}
	return sqltable.TypedAlike(a.SQLTable, b.SQLTable, a.Paths)
}

// sameSteps reports whether the SQL statements of two plans compile to the same plan steps. It ignores the steps that
// read sources, and the steps whose IDs are in ignoredIDs.
func (p *Plan) sameSteps(other *Plan, ignoredIDs ...string) bool {
	nodes := func(p *Plan) (list []explain.Node) {
		for _, s := range p.Stages {
			if s.Final || s.Spec == nil {
				list = append(list, s.Steps...)
			}
		}
		return slices.DeleteFunc(list, func(n explain.Node) bool {
			return n.Kind == "source" || slices.Contains(ignoredIDs, n.ID)
		})
	}
	return reflect.DeepEqual(nodes(p), nodes(other))
}

// ofStatement judges the edit of a SQL text. A query over a stream may change its WHERE clause, its select list and
// HAVING where a JSON spec may change "filter", "select" and "having".
func (s stageEdit) ofStatement() Change {
	old, next, other := s.old, s.next, needsRebuild("changes what the state means")
	if next.Query.Statement == nil || old.Query.Statement == nil {
		return other
	}
	if next.sameStatement(old) {
		return kept("computes the same rows")
	}
	if !next.Query.IsOneStage() || !old.Query.IsOneStage() || s.before.Ranking != nil || s.before.HasJoin ||
		s.before.Rows.Changes != s.after.Rows.Changes || !old.readsSameTables(next) {
		return other
	}
	c, editable := s.ofMember("filter"), []string{"filter"}
	for _, step := range []string{"select", "having"} {
		if s.ofMember(step).State == Kept {
			editable = append(editable, step)
		}
	}
	if groups := s.ofGroups(spec.Edit{}); groups.State == Kept && groups.NeedsFeature && s.sameWindow() {
		c, editable = groups, append(editable, windowStep)
	}
	if !next.sameSteps(old, editable...) {
		return other
	}
	if having := s.ofHaving(); having.rewrites {
		c.Effect, c.NeedsFeature, c.rewrites = having.Effect, true, true
	}
	c.Reshapes = c.Reshapes || !next.sameSteps(old, "filter", "having")
	return c
}

// SameComputation reports whether a query gives the same results and stores the same state after its tables were
// redeclared. old is the plan of the same spec with the earlier declarations.
func (p *Plan) SameComputation(old *Plan) bool {
	a, b := p.Query.Statement, old.Query.Statement
	before, errBefore := old.StatefulNodes()
	after, errAfter := p.StatefulNodes()
	return errBefore == nil && errAfter == nil && reflect.DeepEqual(before, after) &&
		slices.Equal(a.Columns, b.Columns) && a.SamePlan(b.Query) && p.sameSteps(old) &&
		slices.EqualFunc(p.Sources, old.Sources, sameDecoding)
}

func sameDecoding(a, b *sourcebind.Source) bool {
	return a.Topic == b.Topic && a.Table == b.Table && a.FormatID == b.FormatID && a.EventTime == b.EventTime &&
		slices.EqualFunc(a.Paths, b.Paths, codecs.Path.Equal) && sameColumnTypes(a, b) &&
		(a.SQLTable == nil || a.SQLTable.ReadsRecordsLike(b.SQLTable))
}

// SameIdleOptions reports whether the tables of two plans have the same options for idle partitions. It pairs the
// tables by position, so it may be called only if p.SameComputation(old) is true.
func (p *Plan) SameIdleOptions(old *Plan) bool {
	return slices.EqualFunc(p.Sources, old.Sources, func(a, b *sourcebind.Source) bool {
		return a.SQLTable == nil || a.SQLTable.HasPaceOf(b.SQLTable)
	})
}
