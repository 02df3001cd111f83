// Package astext finds the places where a statement may give another answer than Postgres, because it treats a column
// of a Postgres source as plain text: an enum, citext, a range, a text with a collation and so on.
// It also finds the literals that are compared with an enum, and are not among its labels.
//
// It follows the values of these columns through the tree of the statement. A difference counts only if it can reach
// the result, so an output of a view or of a subquery that the statement does not use causes no warning.
package astext

import (
	"slices"

	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// The names of the calls of scalar.Labeled that stand for a cast to a text type and for COLLATE "C". Neither changes a
// text, but both change how Postgres compares it.
const (
	Cast     = "cast to text"
	CollateC = "collate C"
)

// Statement is a SELECT that has been bound, and has not been optimized.
type Statement struct {
	Rows    *logical.Node
	Outputs []*scalar.Expr
	Order   []scalar.SortKey // in which the caller sorts the rows
}

// Findings are the result of Analyze.
type Findings struct {
	Warnings []string
	Origins  []sqltype.Origin // by output; the zero value for one that is not from such a column
	// Momentary means that the warnings may be others once the parameters have values.
	Momentary bool
}

// value is what is known about the values of an expression.
type value struct {
	origin sqltype.Origin
	// collatedC means that COLLATE "C" applies. It overrides the collations of the other operands.
	collatedC bool
	// typed means that the plan knows the enum or the citext, and so orders and equates the values as Postgres does.
	typed bool
	// differences are the reasons why Postgres may compute another value.
	differences differences
}

// analysis is one call of Analyze.
type analysis struct {
	origins   func(*logical.Table) map[string]sqltype.Origin
	columns   map[scalar.ColumnID]value
	found     differences // those that affect the result
	momentary bool
	// untyped has the enums and the citext that are plain text already where the statement reads them.
	untyped map[sqltype.Origin]bool
}

// Analyze examines a statement. origins returns logical.Table.Origins.
func Analyze(s Statement, origins func(*logical.Table) map[string]sqltype.Origin) (f Findings) {
	a := &analysis{origins: origins, columns: map[scalar.ColumnID]value{}, untyped: map[sqltype.Origin]bool{}}
	for _, n := range s.Rows.Nodes() {
		a.node(n)
	}
	for _, e := range s.Outputs {
		v := a.expr(e)
		a.found = a.found.with(v.differences)
		f.Origins = append(f.Origins, v.origin)
	}
	a.found = a.found.with(a.sorting(logical.Sorting{Order: s.Order}))
	for _, d := range a.found {
		warning := d.String()
		if a.untyped[d.origin] && d.needsType() {
			warning += "; otherwise rebuild the views that pass it on or compare it, and define them in SQL"
		}
		f.Warnings = append(f.Warnings, warning)
	}
	f.Momentary = a.momentary
	return f
}

// node derives the values of the columns that a node adds, and notes the differences that decide which rows it has.
func (a *analysis) node(n *logical.Node) {
	switch op := n.Op.(type) {
	case logical.Scan:
		origins := a.origins(op.Table)
		for i, c := range op.Table.Columns {
			if origin, ok := origins[c.Name]; ok && c.Type.Element().IsText() {
				a.columns[op.Columns[i].Column] = value{origin: origin}
				if origin.User != nil && op.Columns[i].Type.User == nil {
					a.untyped[origin] = true
				}
			}
		}
	case logical.Project:
		for _, o := range op.Outputs {
			a.columns[o.Column.Column] = a.expr(o.Expr)
		}
	case logical.Union:
		for i, c := range op.Columns {
			var parts []value
			for _, in := range n.Inputs {
				parts = append(parts, a.expr(in.Columns[i]))
			}
			a.columns[c.Column] = oneOf(parts...)
		}
	case logical.Aggregate:
		for _, k := range op.Keys {
			v := a.expr(k.Expr)
			a.found, a.columns[k.Column.Column] = a.found.with(v.in(sqltype.Equality)), v
		}
		for _, c := range op.Calls {
			a.columns[c.Column.Column] = a.aggregate(c.Part)
		}
	case logical.Over:
		a.over(op)
	case logical.TopN:
		a.found = a.found.with(a.sorting(op.Sorting))
	case logical.Windows:
		a.found = a.found.with(a.expr(op.Time).differences).with(a.sorting(logical.Sorting{Partition: op.Partition}))
	case logical.Expand:
		array := a.expr(op.Array)
		a.found, a.columns[op.Element.Column] = a.found.with(array.differences).with(a.expr(op.Count).differences), array
	default: // the conditions of filters and joins
		for _, e := range logical.Exprs(op) {
			a.found = a.found.with(a.expr(e).differences)
		}
	}
}

func (a *analysis) sorting(s logical.Sorting) (found differences) {
	for _, e := range s.Partition {
		found = found.with(a.expr(e).in(sqltype.Equality))
	}
	for _, k := range s.Order {
		found = found.with(a.expr(k.Expr).in(sqltype.Ordering))
	}
	return found
}

func (a *analysis) over(op logical.Over) {
	sorting := a.sorting(op.Sorting)
	for _, c := range op.Calls {
		v := oneOf(a.exprs(c.Args)...)
		if c.Function == "" {
			v = a.aggregate(c.Part)
		}
		v.differences = v.differences.with(sorting)
		a.columns[c.Column.Column] = v
	}
}

// aggregate returns the result of an aggregate function of the engine.
func (a *analysis) aggregate(p scalar.Part) value {
	v, by := a.expr(p.Arg), a.expr(p.By)
	switch _, _, isTuple := p.Arg.TupleParts(); {
	case isTuple: // it has sort keys of its own
	case slices.Contains([]string{"min", "max", "mode", "at_fraction"}, p.Fn):
		v.differences = v.in(sqltype.Ordering)
	case p.Fn == "count_distinct", p.Fn == "approx_count_distinct":
		v.differences = v.in(sqltype.Equality)
	}
	if p.Fn == "min_by" || p.Fn == "max_by" {
		by.differences = by.in(sqltype.Ordering)
	}
	v.differences = v.differences.with(by.differences).with(a.expr(p.Filter).differences)
	if p.Fn == "notated_mode" {
		v.origin = by.origin
	}
	if !mayHaveTexts(p.Type) {
		return value{differences: v.differences}
	}
	return v
}

// mayHaveTexts reports whether a type is that of texts, of the tuples that carry them through aggregates, or of arrays
// of either.
func mayHaveTexts(t sqltype.Type) bool { return t.Element().IsText() || t.Base == sqltype.Bytea }

// oneOf returns a value that may be any of some others. Postgres gives them all one type.
func oneOf(values ...value) (all value) {
	for _, v := range values {
		if all.origin.Differs == 0 && (v.origin.Differs != 0 || all.origin.Collation == "") {
			all.origin = v.origin
		}
		all.collatedC = all.collatedC || v.collatedC
		all.differences = all.differences.with(v.differences)
	}
	if all.collatedC {
		all.origin.Collation, all.origin.Nondeterministic = "", false
	}
	return all
}

// asText returns v after Postgres has converted it to text, which keeps only its collation.
func (v value) asText() value {
	v.origin.Differs = 0
	if v.origin.Collation == "" {
		v.origin = sqltype.Origin{}
	}
	return v
}
