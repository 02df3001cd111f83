package logical

import (
	"slices"

	"leat/queries/sql/scalar"
)

// maxCompared is the number of conjuncts up to which they are compared with each other.
const maxCompared = 64

// conjuncts returns the operands of AND in some conditions. What all alternatives of an OR have in common becomes a
// conjunct too, so that it can be the key of a join.
func conjuncts(conditions ...*scalar.Expr) (list []*scalar.Expr) {
	for _, c := range conditions {
		switch {
		case c.Op == scalar.OpAnd:
			list = append(list, conjuncts(c.Args...)...)
		case c.Op == scalar.OpOr:
			list = append(list, factor(c)...)
		case c.Op == scalar.OpConstant && c.Value.Bool():
		case len(list) > maxCompared || !slices.ContainsFunc(list, c.Equal):
			list = append(list, c)
		}
	}
	return list
}

func operandsOfAnd(e *scalar.Expr) []*scalar.Expr {
	if e.Op == scalar.OpAnd {
		return e.Args
	}
	return []*scalar.Expr{e}
}

// factor turns (a AND b) OR (a AND c) into the conjuncts a and b OR c. A conjunct that can fail stays in its place,
// because an earlier one may guard it.
func factor(or *scalar.Expr) []*scalar.Expr {
	_, common := divide(operandsOfAnd(or.Args[0]), (*scalar.Expr).CanFail)
	common = common[:min(len(common), maxCompared)]
	for _, alternative := range or.Args[1:] {
		common, _ = divide(common, among(operandsOfAnd(alternative)))
	}
	if common == nil {
		return []*scalar.Expr{or}
	}
	return append(common, scalar.Or(each(or.Args, func(alternative *scalar.Expr) *scalar.Expr {
		_, rest := divide(operandsOfAnd(alternative), among(common))
		return scalar.And(rest...)
	})...))
}

func among(list []*scalar.Expr) func(*scalar.Expr) bool {
	return func(e *scalar.Expr) bool { return slices.ContainsFunc(list, e.Equal) }
}

// implied returns conditions on one side of a join that follow from those on both. For example, (a = 1 AND x = 2) OR
// (a = 3 AND x = 4) implies a = 1 OR a = 3.
func implied(conditions []*scalar.Expr, side Set) (list []*scalar.Expr) {
	isOwn := func(e *scalar.Expr) bool { return Reads(e).Within(side) && !e.CanFail() && !UsesNow(e) }
	for _, c := range conditions {
		if c.Op != scalar.OpOr {
			continue
		}
		list = append(list, scalar.Or(each(c.Args, func(alternative *scalar.Expr) *scalar.Expr {
			own, _ := divide(operandsOfAnd(alternative), isOwn)
			return scalar.And(own...)
		})...))
	}
	return conjuncts(list...)
}

// transferred returns b = 5 for each a = b among the conditions of a join, if a = 5 is among those that are known to
// hold, and b belongs to a given side.
func transferred(conditions, known []*scalar.Expr, side Set) (list []*scalar.Expr) {
	for _, k := range known[:min(len(known), maxCompared)] {
		column, value := fixedBy(k)
		for _, c := range conditions {
			if column == 0 || side.Contains(column) || !isCall(c, "=") {
				continue
			}
			for i, operand := range c.Args {
				if other := c.Args[1-i]; columnOf(operand) == column && side.Contains(columnOf(other)) {
					list = append(list, call("=", other, value))
				}
			}
		}
	}
	return list
}

// fixedBy returns the operands of a condition like a = 5. The column is 0 for any other condition.
func fixedBy(c *scalar.Expr) (column scalar.ColumnID, value *scalar.Expr) {
	for i := 0; isCall(c, "=") && i < 2; i++ {
		if c.Args[i].Op == scalar.OpConstant {
			return columnOf(c.Args[1-i]), c.Args[i]
		}
	}
	return 0, nil
}

// rejectsNulls reports whether a condition cannot be true if all of some columns are null.
func rejectsNulls(c *scalar.Expr, null Set) bool {
	switch {
	case c.Op == scalar.OpAnd:
		return anyRejectsNulls(c.Args, null)
	case c.Op == scalar.OpOr:
		return !slices.ContainsFunc(c.Args, func(a *scalar.Expr) bool { return !rejectsNulls(a, null) })
	case c.Op == scalar.OpNot && c.Args[0].Op == scalar.OpIsNull:
		return NullWith(c.Args[0].Args[0], null)
	}
	return NullWith(c, null)
}

func anyRejectsNulls(conditions []*scalar.Expr, null Set) bool {
	return slices.ContainsFunc(conditions, func(c *scalar.Expr) bool { return rejectsNulls(c, null) })
}

// Equality is a condition that compares a value of one row with a value of another row.
type Equality struct {
	Sides [2]*scalar.Expr
	Nulls bool // null equals null
}

// EqualityOf returns the parts of a condition whose second side reads only some columns, and whose first side reads
// only others.
func EqualityOf(c *scalar.Expr, second Set) (e Equality, ok bool) {
	if !isCall(c, "=") && c.Op != scalar.OpNotDistinct {
		return e, false
	}
	for i, operand := range c.Args {
		a, b := Reads(operand), Reads(c.Args[1-i])
		if len(a) > 0 && len(b) > 0 && !a.Meets(second) && b.Within(second) {
			return Equality{[2]*scalar.Expr{operand, c.Args[1-i]}, c.Op == scalar.OpNotDistinct}, true
		}
	}
	return e, false
}

func (e Equality) condition() *scalar.Expr {
	if e.Nulls {
		return Must(scalar.NotDistinct(e.Sides[0], e.Sides[1]))
	}
	return call("=", e.Sides[0], e.Sides[1])
}

// ordering returns the operands of a comparison by <, <=, > or >=, the smaller one first.
func ordering(c *scalar.Expr) (low, high *scalar.Expr, strict, ok bool) {
	switch {
	case isCall(c, "<", "<="):
		return c.Args[0], c.Args[1], c.Name == "<", true
	case isCall(c, ">", ">="):
		return c.Args[1], c.Args[0], c.Name == ">", true
	}
	return nil, nil, false, false
}
