package relation

import (
	"slices"

	"leat/queries/expr"
)

// PushFilters is a rewrite for joins of tables. The Filter after them often has conjuncts that read only one source.
// These are also tested before the joins, which then neither store nor join the rows for which one of them is false.
// The Filter itself stays as it is.
//
// A row is dropped early only if the Filter would drop all of its joined rows, and nothing could fail for them before
// that. So results and dead letters stay the same.
//
// The state of a join lacks the dropped rows. A stored query must therefore always get the same conjuncts. Its list of
// stateful operators records them. A query without that list relies on these rules and on expr.Expr.ValueCanFail.
func PushFilters(stages []*Node) []*Node {
	return Replace(stages, func(n *Node) *Node {
		f, is := n.Op.(Filter)
		if !is || f.Condition.Tree == nil || !n.OverTables() {
			return n
		}
		// Another node between the joins and the filter, such as a Lookup, could fail for a row that is dropped.
		below := n.Inputs[0]
		for Is[Labels](below) {
			below = below.Inputs[0]
		}
		if Is[Join](below) {
			push(f.Condition, below)
		}
		return n
	})
}

// push adds an early filter to each source that can have one. It modifies the sources, which Replace has copied.
func push(condition Expr, lastJoin *Node) {
	joins, sources := lastJoin.Joins()
	for i, source := range sources {
		own := conjunctsOf(source, condition)
		if len(own) == 0 || !mayDropRowsOf(i, joins) {
			continue
		}
		if all, err := expr.All(own...); err == nil {
			source.Inputs[0] = New(Filter{Condition: condition.With(all), Early: true}, source.Inputs[0])
		}
	}
}

// conjunctsOf returns the conjuncts of a condition on joined rows that read only fields of one source. It stops at the
// first other conjunct that can fail, because a later one would hide that failure.
func conjunctsOf(source *Node, condition Expr) (own []*expr.Expr) {
	isForeign := func(id ColumnID) bool {
		path, _ := source.PathOf(id)
		return len(path.Steps()) == 0 // or it is the whole row of the source, which the join converts
	}
	for _, c := range condition.Tree.Conjuncts() {
		if ids := condition.ids(c.Columns()); len(ids) > 0 && !slices.ContainsFunc(ids, isForeign) {
			own = append(own, c)
		} else if c.TestCanFail() {
			break
		}
	}
	return own
}

// mayDropRowsOf reports whether leaving out a row of a source has no other effect on the joins than that the joined
// rows which contain it are left out too.
func mayDropRowsOf(source int, joins []*Node) bool {
	leftCanFail := func(pair [2]Output) bool { return pair[0].Expr.Tree.ValueCanFail() }
	for i := max(0, source-1); i < len(joins); i++ {
		// A join that keeps the rows of the other side would keep one that has lost its partner.
		switch j, isRight := joins[i].Op.(Join), source == i+1; {
		case isRight && j.Type != Inner && j.Type != Right, !isRight && j.Type.Outer()[1]:
			return false
		case j.Condition.Tree != nil && j.Condition.Tree.TestCanFail():
			return false
		case !isRight && i > 0 && slices.ContainsFunc(j.On, leftCanFail):
			return false
		}
	}
	return true
}
