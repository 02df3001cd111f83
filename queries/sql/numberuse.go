package sql

import (
	"slices"

	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// NumberUse describes the operations of a statement whose results depend on the types of numbers, and not only on their
// values.
type NumberUse struct {
	IntegerDivisions int  // 7 / 2 is 3, but 7.0 / 2 is not
	ShowsScale       bool // as a cast to text does, which tells 1.5 from 1.50
	// Approximates means that a further step uses the result of a function that computes at least as many decimal places
	// as its arguments have, such as a division. The result columns do not count, because keys identify their rows.
	Approximates bool
}

// approximating has the functions for NumberUse.Approximates.
var approximating = []string{"/", "^", "power", "pow", "sqrt", "exp", "ln", "log", "log10"}

// NumberUse examines all expressions of the statement.
func (q *Query) NumberUse() (use NumberUse) {
	seen, isResult := map[*scalar.Expr]bool{}, false
	var visit func(e *scalar.Expr) *scalar.Expr
	visit = func(e *scalar.Expr) *scalar.Expr {
		if e == nil || seen[e] {
			return e
		}
		seen[e] = true
		if e.Op == scalar.OpCall && e.Name == "/" && e.Type.IsInteger() {
			use.IntegerDivisions++
		}
		if e.Op == scalar.OpCall && e.Type.Is(sqltype.Numeric) && !isResult && slices.Contains(approximating, e.Name) {
			use.Approximates = true
		}
		writesText := e.Type.Element().IsText() || e.Type.Base == sqltype.JSONB ||
			e.Type.Base == sqltype.Bytea || // some aggregates store their values as bytes
			e.Op == scalar.OpCall && e.Name == "scale"
		for _, arg := range e.Args {
			use.ShowsScale = use.ShowsScale || writesText && arg.Type.Base == sqltype.Numeric
			visit(arg)
		}
		return e
	}
	for _, n := range q.root.Nodes() { // the root comes last
		isResult = n == q.root
		logical.Rewrite(n.Op, visit)
	}
	return use
}
