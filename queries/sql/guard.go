package sql

import (
	"slices"

	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
)

// guard is a test that a row has to pass before Postgres evaluates a part of an expression for it. For example, the
// second argument of COALESCE has the guard that the first one is null. A subquery is computed before the expression
// around it, so it has to be told its guards.
type guard struct {
	outer *guard // the test before this one; nil if there is none
	// value has not been resolved. It is nil if the rows that fail the test have been filtered out already.
	value *scalar.Expr
	test  func(value *scalar.Expr) *scalar.Expr
}

// The tests of guards, besides scalar.IsNull.
func isTrue(e *scalar.Expr) *scalar.Expr     { return e }
func isNotTrue(e *scalar.Expr) *scalar.Expr  { return scalar.Not(scalar.IsTrue(e)) }
func isNotFalse(e *scalar.Expr) *scalar.Expr { return isNotTrue(scalar.Not(e)) }

// and returns the guard for the rows that pass g and then a further test. g may be nil.
func (g *guard) and(value *scalar.Expr, test func(*scalar.Expr) *scalar.Expr) *guard {
	return &guard{outer: g, value: value, test: test}
}

// setGuard sets the guard of the expressions that are bound next.
func (l *level) setGuard(g *guard) { l.clause.guard = g }

// resolveGuard returns the guard of a subquery as a condition on l.rows, which it may extend. value is the expression
// that is computed from the rows of the subquery. g may be nil.
func (l *level) resolveGuard(g *guard, subquery *logical.Node, value *scalar.Expr) logical.Guard {
	if g == nil || !value.CanFail() && !subquery.CanFail() {
		return logical.Guard{}
	}
	var tests []*scalar.Expr
	for ; g != nil; g = g.outer {
		// Leaving a test out is safe, because the subquery is then computed for more rows. A join cannot use now().
		if g.value != nil && !logical.UsesNow(g.value) {
			l.Spend(g.value.Size())
			tests = append(tests, scalar.TrueIfFails(g.test(l.resolve(g.value))))
		}
	}
	slices.Reverse(tests)
	return logical.Guard{Needed: scalar.And(tests...), Once: l.Once}
}
