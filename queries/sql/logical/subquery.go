package logical

import (
	"leat/queries/relation"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// The functions in this file add what is needed for the value of a subquery to some rows. They return the new rows,
// which are as many as before, and the value as an expression over them. The value may be used only for the rows that
// pass the guard.

// Scalar returns the value of an expression for the only row of a subquery, or null if that has no row. The value fails
// if there are more, so an error arises only where it is used.
func (p *Planner) Scalar(rows, subquery *Node, value *scalar.Expr, g Guard) (*Node, *scalar.Expr) {
	if subquery.hasOneRow() {
		return p.attach(rows, subquery, g), value
	}
	if subquery.uniqueBy(nil) {
		if !NullWith(value, subquery.Has) {
			subquery = p.Project(subquery, value)
			value = subquery.Columns[0]
		}
		return p.attach(rows, subquery, g), value
	}
	total := Aggregate{Total: true}
	count, one := p.AddCall(&total.Calls, "count"), p.AddCall(&total.Calls, "any_value", value)
	failure := sqlstate.Errorf(sqlstate.CardinalityViolation,
		"more than one row returned by a subquery used as an expression")
	return p.attach(rows, p.New(total, subquery), g),
		When(call(">", count, scalar.Int(1)), scalar.Fail(failure, one.Type), one)
}

// Exists returns whether a subquery has a row.
func (p *Planner) Exists(rows, subquery *Node, g Guard) (*Node, *scalar.Expr) {
	found := p.Project(p.New(Aggregate{}, subquery), scalar.Bool(true))
	return p.attach(rows, found, g), scalar.Not(scalar.IsNull(found.Columns[0]))
}

// Any returns true if a test is true for a row of a subquery, or else null if it is null for one, or else false.
func (p *Planner) Any(rows, subquery *Node, test *scalar.Expr, g Guard) (*Node, *scalar.Expr) {
	var found, unknown *scalar.Expr
	total := Aggregate{Total: true}
	x, y := operandsOf(test, subquery)
	extreme, err := extremeFor(test, y)
	switch {
	case x != nil && test.Name == "=":
		rows, subquery = p.gate(rows, subquery, g) // attach leaves shared rows as they are
		values := p.New(Share{}, p.Project(subquery, y))
		subquery, y = values, values.Columns[0]
		rows, found = p.Exists(rows, p.Filter(values, call("=", x, y)), g)
		unknown = p.hasUnknown(&total, x, y)
	case extreme != nil && err == nil:
		found, unknown = call(test.Name, x, p.AddAggregate(&total.Calls, extreme)), p.hasUnknown(&total, x, y)
	default:
		found, unknown = p.AddCall(&total.Calls, "bool_or", test), p.AddCall(&total.Calls, "bool_or", scalar.IsNull(test))
	}
	return p.attach(rows, p.New(total, subquery), g),
		When(found, scalar.Bool(true), When(unknown, scalar.Null(sqltype.Of(sqltype.Bool)), scalar.Bool(false)))
}

// None keeps the rows for which Any is false, as NOT IN does.
func (p *Planner) None(rows, subquery *Node, test *scalar.Expr) *Node {
	x, y := operandsOf(test, subquery)
	switch {
	case x == nil:
		var possible []*scalar.Expr
		for _, c := range operandsOfAnd(test) {
			if x, y := operandsOf(c, subquery); x == nil || !rows.NotNull(x) || !subquery.NotNull(y) {
				c = scalar.Not(scalar.IsTrue(scalar.Not(c)))
			}
			possible = append(possible, c)
		}
		return p.Join(relation.Anti, rows, subquery, possible...)
	case rows.NotNull(x) && subquery.NotNull(y):
		return p.Join(relation.Anti, rows, subquery, test)
	}
	values, total := p.New(Share{}, p.Project(subquery, y)), Aggregate{Total: true}
	rows = p.Join(relation.Anti, rows, values, call(test.Name, x, values.Columns[0]))
	unknown := p.hasUnknown(&total, x, values.Columns[0])
	return p.Join(relation.Inner, rows, p.New(total, values), scalar.Not(unknown))
}

// operandsOf returns the operands of a comparison of an outer value with a value of a subquery, and otherwise nil.
func operandsOf(test *scalar.Expr, subquery *Node) (x, y *scalar.Expr) {
	if !isCall(test, "=", "<>", "<", "<=", ">", ">=") || Reads(test.Args[0]).Meets(subquery.Has) {
		return nil, nil
	}
	return test.Args[0], test.Args[1]
}

// extremeFor returns the aggregate with the one value that decides x < ANY (y) or x > ANY (y), and otherwise nil.
func extremeFor(test, y *scalar.Expr) (*scalar.Aggregate, error) {
	low, _, _, ok := ordering(test)
	if !ok || y == nil {
		return nil, nil
	}
	name := "max"
	if low == y {
		name = "min"
	}
	return scalar.CallAggregate(scalar.AggregateCall{Name: name, Args: []*scalar.Expr{y}})
}

// hasUnknown returns whether comparing x with any value of y gives null. Its aggregate seldom changes, which matters
// because each change concerns all outer rows.
func (p *Planner) hasUnknown(total *Aggregate, x, y *scalar.Expr) *scalar.Expr {
	hasNull := p.AddCall(&total.Calls, "bool_or", scalar.IsNull(y)) // null without rows
	return scalar.And(scalar.Not(scalar.IsNull(hasNull)), scalar.Or(hasNull, scalar.IsNull(x)))
}
