package logical

import (
	"slices"

	"leat/queries/relation"
	"leat/queries/sql/scalar"
)

// In a continuous query, v > (SELECT avg(v) FROM t) compares all rows with one that changes with each insert. An inner
// join then retracts and emits all of its pairs. A semi join stores its left rows in the order of the compared value,
// and reads only those between the old and the new average. Both have the same rows if nothing else uses the average.

// maxRankedJoins limits the joins that RankComparisons adds. Each condition gets a semi join of its own, whereas one
// inner join tests any number of them.
const maxRankedJoins = 250

// RankComparisons replaces the joins of such comparisons by semi joins, up to maxRankedJoins. It has to follow
// UseEventTime, because joins in event time stay as they are.
func (p *Planner) RankComparisons(root *Node) *Node {
	added := 0
	semiJoins := func(c comparison, n *Node) *Node {
		if added += max(1, len(c.orders)); added > maxRankedJoins {
			return n
		}
		return p.semiJoins(c)
	}
	needs := Needs(root)
	return p.transform(root, func(old, n *Node) *Node {
		join, _ := n.Op.(Join)
		for i := 0; join.Type == relation.Inner && join.Reach == nil && i < 2; i++ {
			c, ok := p.comparisonOf(n.Inputs[i], n.Inputs[1-i], join.Conditions, needs[old])
			if ok && c.orders != nil && c.hasOneBound() {
				return semiJoins(c, n)
			}
		}
		// A condition that can be true for an empty subquery, such as one on count(*), follows a left join.
		filter, is := n.Op.(Filter)
		if !is {
			return n
		}
		rows, bound := p.splitBound(n.Inputs[0])
		if rows == nil {
			return n
		}
		c, ok := p.comparisonOf(rows, bound, filter.Conditions, needs[old])
		if !ok || c.orders == nil && c.keys == nil || c.hasGuardedKey() {
			return n
		}
		return semiJoins(c, n)
	})
}

// comparison has conditions that compare some rows with bounds, whose columns are not needed afterwards.
type comparison struct {
	rows, bounds *Node
	conditions   []*scalar.Expr
	keys, orders []*scalar.Expr // the conditions that read both: the equalities, and the others
}

// comparisonOf divides the conditions of a join. ok is false if a semi join would have to test each pair, or if there
// are not many rows for one row of bounds. needed are the columns that are used after the join.
func (p *Planner) comparisonOf(rows, bounds *Node, conditions []*scalar.Expr, needed Set) (c comparison, ok bool) {
	for !bounds.IsProbed() && atMostOneRow(bounds) { // several subqueries may make up one bound
		rest, more := p.splitBound(rows)
		if rest == nil || !Reads(conditions...).Meets(more.Has) || needed.Meets(more.Has) {
			break
		}
		rows, bounds = rest, p.New(Join{Type: relation.Inner}, more, bounds)
	}
	c = comparison{rows: rows, bounds: bounds, conditions: conditions}
	if needed.Meets(bounds.Has) || rows.IsProbed() || bounds.IsProbed() || slices.ContainsFunc(conditions, UsesNow) {
		return c, false
	}
	for _, condition := range conditions {
		switch _, isKey := EqualityOf(condition, bounds.Has); {
		case isKey:
			c.keys = append(c.keys, condition)
		case compares(condition, bounds.Has):
			c.orders = append(c.orders, condition)
		case !within(rows.Has)(condition) && !within(bounds.Has)(condition):
			return c, false
		}
	}
	return c, !rows.uniqueBy(c.keyColumns(0)) && !atMostOneRow(rows)
}

// splitBound returns two nodes whose cross join has the rows of n, and of which the second has at most one row. They
// are nil unless n adds the columns of such a row to others.
func (p *Planner) splitBound(n *Node) (rows, bound *Node) {
	switch op := n.Op.(type) {
	case Project:
		if rows, bound = p.splitBound(n.Inputs[0]); rows == nil {
			return nil, nil
		}
		own, others := divide(op.Outputs, func(o Output) bool { return within(rows.Has)(o.Expr) })
		if Reads(valuesOf(others)...).Within(bound.Has) {
			return p.New(Project{own}, rows), p.New(Project{others}, bound)
		}
	case Join:
		rows, bound = n.Inputs[0], n.Inputs[1]
		switch {
		case len(op.Conditions) > 0 || op.Reach != nil || bound.IsProbed() || !atMostOneRow(bound):
		case op.Type == relation.Inner:
			return rows, bound
		case op.Type == relation.Left:
			return rows, p.New(op, p.Unit(), bound)
		}
	}
	return nil, nil
}

// compares reports whether a condition is <, <=, >, >= or <> between an operand that reads only some columns and one
// that reads only others.
func compares(c *scalar.Expr, side Set) bool {
	if !isCall(c, "<", "<=", ">", ">=", "<>") {
		return false
	}
	a, b := Reads(c.Args[0]), Reads(c.Args[1])
	return len(a) > 0 && len(b) > 0 && (a.Within(side) && !b.Meets(side) || b.Within(side) && !a.Meets(side))
}

// keyColumns returns the columns of the rows (side 0) or of the bounds (side 1) that are keys of the join.
func (c *comparison) keyColumns(side int) (columns Set) {
	for _, key := range c.keys {
		e, _ := EqualityOf(key, c.bounds.Has)
		columns = columns.with(Set{columnOf(e.Sides[side])})
	}
	return columns.without(Set{0})
}

// hasOneBound reports whether the bounds are a single row, or groups of which each row can match only one.
func (c *comparison) hasOneBound() bool {
	n := c.bounds
	for Is[Project](n) || Is[Filter](n) || Is[Share](n) {
		n = n.Inputs[0]
	}
	return Is[Aggregate](n) && c.bounds.uniqueBy(c.keyColumns(1)) || atMostOneRow(c.bounds)
}

// hasGuardedKey reports whether an earlier condition may keep an equality from failing. A join computes its keys first.
func (c *comparison) hasGuardedKey() bool {
	return slices.ContainsFunc(c.keys, func(key *scalar.Expr) bool { return key.CanFail() && key != c.conditions[0] })
}

// semiJoins returns the rows that pass a comparison, with nulls in the columns of the bounds. A semi join has only one
// order, so BETWEEN needs two.
func (p *Planner) semiJoins(c comparison) *Node {
	if len(c.orders) > 1 {
		c.bounds = p.New(Share{}, c.bounds)
	}
	rows := c.rows
	for i := range max(1, len(c.orders)) {
		own, _ := divide(c.conditions, func(condition *scalar.Expr) bool {
			at := slices.Index(c.orders, condition)
			return at < 0 || at == i
		})
		rows = p.New(Join{Type: relation.Semi, Conditions: own}, rows, c.bounds)
	}
	return p.withNulls(rows, c.bounds.Columns)
}

// atMostOneRow is like uniqueBy without columns, and also knows that a join of single rows is one.
func atMostOneRow(root *Node) bool {
	known := map[*Node]bool{}
	var visit func(n *Node) bool
	visit = func(n *Node) bool {
		join, isJoin := n.Op.(Join)
		switch {
		case known[n] || n.uniqueBy(nil):
			known[n] = true
		case isJoin && join.Type != relation.Full, Is[Project](n), Is[Filter](n), Is[Share](n):
			known[n] = !slices.ContainsFunc(n.Inputs, func(in *Node) bool { return !visit(in) })
		}
		return known[n]
	}
	return visit(root)
}

// takeBounds removes the last inputs if they are single rows with which the others are compared, as the subqueries of
// WHERE are. Joined last, they can become semi joins.
func (g *joinGraph) takeBounds() (bounds []*Node) {
	if slices.ContainsFunc(g.inputs, (*Node).IsProbed) {
		return nil
	}
	first, columns := len(g.inputs), Set(nil)
	for first > 1 && !g.hasKey(g.inputs[first-1]) && atMostOneRow(g.inputs[first-1]) {
		first--
		columns = columns.with(g.inputs[first].Has)
	}
	if !slices.ContainsFunc(g.conditions, func(c *scalar.Expr) bool { return compares(c, columns) }) {
		return nil
	}
	g.inputs, bounds = g.inputs[:first], g.inputs[first:]
	return bounds
}

// hasKey reports whether an equality joins an input to others.
func (g *joinGraph) hasKey(in *Node) bool {
	return slices.ContainsFunc(g.conditions, func(c *scalar.Expr) bool {
		_, is := EqualityOf(c, in.Has)
		return is
	})
}
