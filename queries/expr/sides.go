package expr

import (
	"slices"

	"leat/dataflow"
)

// Sides is a condition on a pair of rows, in parts that each read only one of them. It is true if both filters are, and
// the comparison of the operands is. The arrays have the left row first.
//
// Joins store rows in the order of their operands. So for a stored query, the rules of Expr.Sides must not change.
type Sides struct {
	Filters  [2]dataflow.Expr // nil = true
	Operands [2]dataflow.Expr // nil if nothing is compared
	// The comparison is true if the right operand is less than the left one, equal to it, or greater.
	Less, Equal, Greater bool
	// Texts means that two strings are compared by their bytes. Those of an envelope may be times.
	Texts bool
}

// Sides divides a condition. It returns nil unless at most one conjunct reads both rows, and that one compares an
// expression over the left row with one over the right row by <, <=, >, >= or !=. sideOf returns 0 for a column of the
// left row, 1 for one of the right row, and -1 for any other.
func (e *Expr) Sides(sideOf func(column int) int) *Sides {
	only := func(x *Expr, side int) bool {
		return !slices.ContainsFunc(x.Columns(), func(column int) bool { return sideOf(column) != side })
	}
	s, own := &Sides{}, [2][]*Expr{}
	for _, c := range e.Conjuncts() {
		switch {
		case only(c, 0):
			own[0] = append(own[0], c)
		case only(c, 1):
			own[1] = append(own[1], c)
		case s.Operands[0] != nil || !c.op.orders() && c.op != opNe:
			return nil
		case only(c.args[0], 1) && only(c.args[1], 0):
			s.compare(c, c.op, c.args[1], c.args[0])
		case only(c.args[0], 0) && only(c.args[1], 1):
			s.compare(c, mirrored(c.op), c.args[0], c.args[1])
		default:
			return nil
		}
	}
	for side, list := range own {
		if len(list) > 0 {
			s.Filters[side] = filterFunc(compileTest(&Expr{op: opAnd, args: list}))
		}
	}
	return s
}

// compare sets the comparison to right op left.
func (s *Sides) compare(whole *Expr, op opcode, left, right *Expr) {
	set := outcomesOf(op)
	if whole.byTime {
		left, right = left.converted(ranker(whole.textZone), left.kinds), right.converted(ranker(whole.textZone), right.kinds)
	}
	s.Operands = [2]dataflow.Expr{left.Value(), right.Value()}
	s.Less, s.Equal, s.Greater = set.has(-1) == yes, set.has(0) == yes, set.has(1) == yes
	// The kinds of the fields of an envelope may change with its schema, and whole.changes with them.
	s.Texts = whole.changes == nil
	whole.visit(func(part *Expr) { s.Texts = s.Texts && (part.changes == nil || part.changes.OfTables) })
}
