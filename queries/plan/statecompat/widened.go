package statecompat

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/plan/tablechange"
	"leat/queries/sink"
	"leat/queries/sql/sqltype"
)

// When a column gets a wider type, the query is planned again from the same spec. In SQL, casts and aggregate functions
// are chosen by column type (lower.Traits.StaticTypes), so the new plan may have different operators. The query can
// keep its state if the operators stay the same.

// SurvivesWidening reports whether a query can keep the state of old, which is the plan of the same spec before some
// columns got wider types.
func (p *Plan) SurvivesWidening(old *Plan) bool {
	hasSchema := slices.ContainsFunc(p.Sinks, func(s sink.Sink) bool { return s.Parquet || s.HasSchema() })
	if hasSchema && p.Query.StaticTypes && !tablechange.RowsAlike(old.Row, p.Row) {
		return false
	}
	if p.IsStateless() && old.IsStateless() {
		return true
	}
	before, errBefore := old.StatefulNodes()
	after, errAfter := p.StatefulNodes()
	accepts := func(a, b StatefulNode) bool { return a.Accepts(b, p.Query.StaticTypes) }
	if errBefore != nil || errAfter != nil || !slices.EqualFunc(before, after, accepts) ||
		!slices.EqualFunc(old.Sources, p.Sources, readsSameRecords) {
		return false
	}
	return !p.Query.StaticTypes || slices.Equal(old.aggregateStates(), p.aggregateStates()) && p.canRetract(old)
}

// readsSameRecords reports whether s reads the same columns as old, with types that are the same or wider.
func readsSameRecords(old, s *sourcebind.Source) bool {
	if old.Topic != s.Topic || old.Table != s.Table || !slices.Equal(old.Meta, s.Meta) ||
		!slices.EqualFunc(old.Paths, s.Paths, codecs.Path.Equal) {
		return false
	}
	if w := s.Writer; w != nil && (w.Partitioned != old.Writer.Partitioned || w.WindowMs != old.Writer.WindowMs) {
		return false
	}
	return s.SQLTable == nil || !slices.ContainsFunc(s.Paths, func(path codecs.Path) bool {
		before, after := old.SQLTable.ColumnAt(path), s.SQLTable.ColumnAt(path)
		if before == nil || after == nil {
			return before != after
		}
		wider, ok := before.Type.Widened(after.Type)
		return !ok || wider != after.Type
	})
}

// aggregateStates returns a string for each aggregate that identifies the format of its state. The string includes
// whether the arguments are bytes, because SQL encodes the values of some types as bytes.
func (p *Plan) aggregateStates() (list []string) {
	isPacked := func(e *expr.Expr) bool { return e != nil && e.Type().Kinds.Has(codecs.Bytes) }
	for _, a := range p.Aggregates {
		list = append(list, fmt.Sprint(a.Fn, isPacked(a.Arg), isPacked(a.By)))
	}
	return list
}

// Numeric division yields at least quotientScale fractional digits if the quotient has at most quotientWhole integer
// digits. This holds whatever the scale of the operands.
const quotientWhole, quotientScale = 16, 4

// canRetract reports whether p computes exactly the same results from the stored rows as the old plan did. Otherwise p
// could not retract the results that the old plan emitted.
func (p *Plan) canRetract(old *Plan) bool {
	readsTable := slices.ContainsFunc(p.Sources, func(s *sourcebind.Source) bool { return s.Table })
	if !p.Changes && !readsTable {
		return true
	}
	use := p.Query.Statement.NumberUse()
	changesResults := func(t sqltype.Type) bool {
		return use.ShowsScale || use.Approximates && (t.Scale > quotientScale || t.Size-t.Scale > quotientWhole)
	}
	return use.IntegerDivisions == old.Query.Statement.NumberUse().IntegerDivisions &&
		!slices.ContainsFunc(p.rescaledColumns(old), changesResults)
}

// rescaledColumns returns the types of the numeric columns whose scale differs from that in old.
func (p *Plan) rescaledColumns(old *Plan) (types []sqltype.Type) {
	for i := range p.Sources {
		s := p.Sources[i]
		if s.SQLTable == nil {
			continue
		}
		for _, path := range s.Paths {
			before, after := old.Sources[i].SQLTable.ColumnAt(path), s.SQLTable.ColumnAt(path)
			if before != nil && after.Type.Base == sqltype.Numeric && !before.Type.WritesAlike(after.Type) {
				types = append(types, after.Type)
			}
		}
	}
	return types
}
