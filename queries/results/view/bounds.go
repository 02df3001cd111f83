package view

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/relation"
)

// A dashboard asks for the newest windows with an order like -window_start and a filter like window_start >= X. Once a
// row in that order fails this comparison, so do all later ones, and the rest of the view need not be read.

// windowBound is a part of a filter that compares a bound of the windows with a literal.
type windowBound struct {
	member  string
	column  int
	literal codecs.Kind
	lower   bool // it holds for great values
	test    dataflow.Expr
}

// windowBounds returns the windowBounds among the conjuncts of a condition over some paths.
func windowBounds(condition *expr.Expr, paths []codecs.Path) (list []windowBound) {
	for _, c := range condition.Conjuncts() {
		column, literal, lower, ok := c.IsBound()
		if !ok || literal.Kind != codecs.Int && literal.Kind != codecs.String {
			continue
		}
		for _, member := range []string{relation.WindowStart, relation.WindowEnd} {
			if paths[column].Equal(codecs.MemberPath(member)) {
				list = append(list, windowBound{member, column, literal.Kind, lower, c.Filter()})
			}
		}
	}
	return list
}

// failsFromHereOn reports whether the filter rejects all rows that follow the last one in an order. holds must have
// returned false for that row.
func (f *filter) failsFromHereOn(by *ordering) bool {
	if len(by.Path) != 1 || by.Alone {
		return false
	}
	for _, b := range f.condition.Bounds {
		if b.member != by.Path[0] || b.lower != by.Descending || f.batch.Columns.Cols[b.column].Value(0).Kind != b.literal {
			continue
		}
		if v, err := b.test.Eval(&f.batch, 0); err == nil && !v.Bool() {
			return true
		}
	}
	return false
}
