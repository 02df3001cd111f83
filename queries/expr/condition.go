package expr

import "leat/codecs"

// Field returns the expression that reads a field.
func Field(names Scope, path codecs.Path) (*Expr, error) { return newField(names, opField, path) }

// Column returns the expression that reads the column with the given index. name is its name in messages.
func Column(column int, name string, kinds Kinds) *Expr {
	return &Expr{op: opField, name: name, col: column, kinds: kinds}
}

// Literal returns the expression with a constant value.
func Literal(v codecs.Value) *Expr { return literal(v) }

// Member is like Column for a column whose type is known.
func Member(column int, name string, t Type) *Expr {
	e := Column(column, name, t.Kinds)
	e.declare(t)
	return e
}

// All returns the conjunction of at least one condition.
func All(conditions ...*Expr) (*Expr, error) { return newLogic(opAnd, conditions...) }

// Any returns the disjunction of at least one condition.
func Any(conditions ...*Expr) (*Expr, error) { return newLogic(opOr, conditions...) }

// Not negates a condition.
func Not(condition *Expr) (*Expr, error) {
	return newOperation(&Expr{op: opNot, args: []*Expr{condition}})
}

// Compare returns a comparison from a JSON condition on a field. op is one of eq, ne, lt, le, gt, ge, in, contains and
// exists. All take one value, only in takes any number.
func Compare(names Scope, field codecs.Path, op string, values []codecs.Value) (*Expr, error) {
	if op == "exists" {
		has, err := newField(names, opHas, field)
		if err != nil || values[0].Bool() {
			return has, err
		}
		return Not(has)
	}
	x, err := newField(names, opField, field)
	switch {
	case err != nil:
		return nil, err
	case op == "in":
		return newIn(x, values)
	case op == "contains":
		return newOperation(&Expr{op: opContains, args: []*Expr{x, literal(values[0])}})
	}
	comparison, _ := binaryOp(comparisonWords[op])
	return newComparison(comparison, x, literal(values[0]))
}
