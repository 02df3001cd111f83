package plan

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/plan/tablechange"
	"leat/queries/sink"
	"leat/queries/sql/sqltype"
)

// When a column gets a wider type, the same spec gets another plan. With lower.Traits.StaticTypes, that plan may have
// other operators. If it does not, the query can continue with its state.

// IsStateless reports whether each result follows from a single record.
func (p *Plan) IsStateless() bool {
	nodes, err := p.statefulNodes()
	return err == nil && len(nodes) == 0 && !p.Changes
}

// ContinuesWidened reports whether a query can continue with the state of an old plan. That has the same spec, and its
// columns may have had narrower types.
func (p *Plan) ContinuesWidened(old *Plan) bool {
	hasSchema := slices.ContainsFunc(p.Sinks, func(s sink.Sink) bool { return s.Parquet || s.HasSchema() })
	if hasSchema && p.StaticTypes && !tablechange.RowsAlike(old.Row, p.Row) {
		return false
	}
	if p.IsStateless() && old.IsStateless() {
		return true
	}
	before, errBefore := old.statefulNodes()
	after, errAfter := p.statefulNodes()
	if errBefore != nil || errAfter != nil || !slices.EqualFunc(before, after, p.fitsState) ||
		!slices.EqualFunc(old.Sources, p.Sources, readsSameRecords) {
		return false
	}
	return !p.StaticTypes || slices.Equal(old.aggregateStates(), p.aggregateStates()) && p.retractsAlike(old)
}

// sumName matches the names that SQL gives to the columns with sums. They begin with the name of the function.
var sumName = regexp.MustCompile(`\b(numeric_)?sum(_\d+)*\b`)

// fitsState is StatefulNode.fits, except that a sum in SQL may have got the function for bigint, see keepIntegerSums.
func (p *Plan) fitsState(a, b StatefulNode) bool {
	sameName := func(a, b string) bool {
		return sumName.ReplaceAllString(a, "sum") == sumName.ReplaceAllString(b, "sum")
	}
	return a.fits(b) || p.StaticTypes && a.sameStep(b) && slices.EqualFunc(a.Columns, b.Columns, sameName) &&
		slices.EqualFunc(a.Filters, b.Filters, sameName)
}

// keepIntegerSums is called when the plan has its stored list. The sum of bigint has another state than that of
// integer, so a sum whose column has become a bigint keeps the function that it began with. That is exact, and fails if
// the total does not fit in 64 bits.
func (p *Plan) keepIntegerSums() {
	p.eachAggregate(func(s *stage, of step, column string, a *expr.Aggregate) {
		if a.Fn != "numeric_sum" || a.Arg.Type().Kinds.Has(codecs.Decimal) {
			return
		}
		n := s.statefulNode(of)
		at := slices.IndexFunc(p.stored, func(stored StatefulNode) bool { return p.fitsState(n, stored) })
		i := slices.Index(n.Columns, column)
		if at >= 0 && i >= 0 && strings.Contains(column, a.Fn) && !strings.Contains(p.stored[at].Columns[i], a.Fn) {
			a.Fn, p.keepsSums = "sum", true
		}
	})
}

// KeepsIntegerSums reports whether a sum of bigint has the state of one of integer. Release 0.5 cannot run such a plan.
func (p *Plan) KeepsIntegerSums() bool { return p.keepsSums }

// eachAggregate calls visit for the aggregates of all groups and window functions, with the names of their columns.
func (p *Plan) eachAggregate(visit func(s *stage, of step, column string, a *expr.Aggregate)) {
	for _, s := range p.stages {
		if g := s.groups; g != nil {
			for i := range g.aggregates {
				visit(s, g, g.aggregates[i].Name, &g.aggregates[i])
			}
		}
		for _, o := range s.overs {
			for i := range o.calls {
				visit(s, o, "over "+o.calls[i].Name, &o.calls[i].Aggregate)
			}
		}
	}
}

// readsSameRecords reports whether a source has the same columns as an old one, and has all values of their old types.
func readsSameRecords(old, s Source) bool {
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

// aggregateStates describes what the aggregates of all stages store. SQL packs the values of some types into bytes.
func (p *Plan) aggregateStates() (list []string) {
	isPacked := func(e *expr.Expr) bool { return e != nil && e.Type().Kinds.Has(codecs.Bytes) }
	p.eachAggregate(func(_ *stage, _ step, _ string, a *expr.Aggregate) {
		list = append(list, fmt.Sprint(a.Fn, isPacked(a.Arg), isPacked(a.By)))
	})
	return list
}

// A quotient with up to 16 digits before the point has at least 4 after it, whatever the scale of its operands is.
const quotientWhole, quotientScale = 16, 4

// retractsAlike reports whether a statement computes the same from the stored rows as an old plan did. Otherwise it
// could not retract their results.
func (p *Plan) retractsAlike(old *Plan) bool {
	readsTable := slices.ContainsFunc(p.Sources, func(s Source) bool { return s.Table })
	if !p.Changes && !readsTable {
		return true
	}
	use := p.query.Statement.NumberUse()
	changesResults := func(t sqltype.Type) bool {
		return use.ShowsScale || use.Approximates && (t.Scale > quotientScale || t.Size-t.Scale > quotientWhole)
	}
	return use.IntegerDivisions == old.query.Statement.NumberUse().IntegerDivisions &&
		!slices.ContainsFunc(p.rescaledColumns(old), changesResults)
}

// rescaledColumns returns the types of the numeric columns that a statement reads with other decimal places than an old
// plan did.
func (p *Plan) rescaledColumns(old *Plan) (types []sqltype.Type) {
	for i := range p.Sources {
		s := &p.Sources[i]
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
