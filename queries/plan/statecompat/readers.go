package statecompat

import (
	"slices"

	"leat/queries/plan/internal/sourcebind"
)

// SameInputs reports whether a query can keep its state after its upstream queries were edited. old is the query's plan
// from before those edits.
func (p *Plan) SameInputs(old *Plan) bool {
	if nodes, err := old.StatefulNodes(); err == nil && len(nodes) == 0 && !p.Changes {
		return true
	}
	return p.sameStateLayout(old) && slices.EqualFunc(p.Sources, old.Sources, func(a, b *sourcebind.Source) bool {
		return a.Table == b.Table && slices.Equal(a.FieldNames(), b.FieldNames()) && slices.Equal(a.Meta, b.Meta) &&
			sameColumnTypes(a, b) &&
			(a.Writer == nil || a.Writer.Partitioned == b.Writer.Partitioned && a.Writer.WindowMs == b.Writer.WindowMs)
	})
}

// SameCollations reports whether the enum and citext columns that the query reads still have the ordering and equality
// with which its state was built. old is the plan of the same spec before its upstream queries were edited.
func (p *Plan) SameCollations(old *Plan) bool {
	return old.IsStateless() || slices.EqualFunc(old.Sources, p.Sources, func(a, b *sourcebind.Source) bool {
		return a.SQLTable == nil || b.SQLTable == nil || a.SQLTable.ComparesLike(b.SQLTable, a.Paths)
	})
}
