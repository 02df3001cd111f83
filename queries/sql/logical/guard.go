package logical

import (
	"slices"

	"leat/queries/relation"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// A subquery is joined to all rows, even if CASE uses its value only for some. To keep it from failing for the others,
// attach uses the cheapest of these plans that is enough:
//
//  1. If it can fail only for the values of an outer row, the join stays as it is, and the expressions that can fail
//     are put into a CASE.
//  2. If it has no such join, or can fail for its own rows, it is computed over the domain of the rows that need it.
//  3. If it does not read the outer rows, its tables are empty unless one of these needs it (gate).
//
// The last two store more rows. So a subquery counts as failing for its own rows only if it has a partial function, and
// not because a product may overflow.

// Guard says which rows need the value of a subquery. The value is undefined for the others.
type Guard struct {
	// Needed is a condition that does not fail. It is nil if the subquery may be computed for any rows, and true if
	// a filter has left only the rows that need it.
	Needed *scalar.Expr
	Once   bool // the statement is answered a single time
}

// CanFail reports whether an expression of the node, or of one below it, may fail for some row.
func (n *Node) CanFail() bool {
	return slices.ContainsFunc(n.Nodes(), func(n *Node) bool {
		return slices.ContainsFunc(Exprs(n.Op), (*scalar.Expr).CanFail)
	})
}

// attach is a left join to a subquery that has at most one row for each of the rows.
func (p *Planner) attach(rows, subquery *Node, g Guard) *Node {
	if g.Needed == nil || !subquery.CanFail() {
		return p.Join(relation.Left, rows, subquery)
	}
	if subquery.hasOneRow() { // as in hoist
		switch op := subquery.Op.(type) {
		case Project:
			outputs := append(Pass(rows.Columns), Rewrite(op, g.protect).Outputs...)
			return p.New(Project{outputs}, p.attach(rows, subquery.Inputs[0], g))
		case Aggregate:
			return p.orEmpty(p.attach(rows, p.New(Aggregate{Calls: op.Calls}, subquery.Inputs[0]), g), op.Calls)
		}
	}
	if !subquery.Free.Meets(rows.Has) {
		rows, subquery = p.gate(rows, subquery, g)
		return p.Join(relation.Left, rows, subquery)
	}
	lifted, conditions := p.lift(subquery, rows.Has)
	overDomain := lifted == nil
	if !overDomain && failsForOwnRows(subquery, rows.Has) && g.mayRestrict(subquery) {
		var values []*scalar.Expr
		if values, overDomain = ofLongColumns(conditions, rows.Has, lifted.Has); overDomain {
			rows, subquery = p.computeOutside(rows, subquery, values, g)
		}
	}
	if overDomain {
		rows, lifted, conditions = p.overDomain(rows, subquery, g.Needed)
	} else {
		conditions = each(conditions, func(c *scalar.Expr) *scalar.Expr { return g.protectCondition(c, lifted.Has) })
	}
	return p.New(Join{Type: relation.Left, Conditions: conditions}, rows, lifted)
}

// ofLongColumns returns the parts of the conditions of a join that are computed from outer columns whose values may be
// long, such as payload->>'id'. The key of a domain has a size limit, so it should have these parts and not the
// columns. ok is false if a condition needs such a column itself, and is not an equality.
func ofLongColumns(conditions []*scalar.Expr, outer, inner Set) (values []*scalar.Expr, ok bool) {
	for _, value := range conditions {
		e, isKey := EqualityOf(value, inner)
		if isKey {
			value = e.Sides[0]
		}
		switch {
		case columnOf(value) != 0 || !readsLongColumn(value, outer):
		case within(outer)(value) && (isKey || !value.CanFail()):
			values = append(values, value)
		default:
			return nil, false
		}
	}
	return values, true
}

// readsLongColumn reports whether an expression reads one of some columns whose type allows values of any length.
func readsLongColumn(e *scalar.Expr, columns Set) (found bool) {
	e.Walk(func(part *scalar.Expr) {
		t := part.Type
		isLong := t.Array || t.IsText() || t.Is(sqltype.JSONB) || t.Is(sqltype.Bytea)
		found = found || isLong && part.Op == scalar.OpColumn && columns.Contains(part.Column)
	})
	return found
}

// computeOutside adds some values to the outer rows, and lets a subquery read these columns instead of computing them.
func (p *Planner) computeOutside(rows, subquery *Node, values []*scalar.Expr, g Guard) (_, _ *Node) {
	if values == nil {
		return rows, subquery
	}
	outputs := each(values, func(value *scalar.Expr) Output { return p.Output(g.protect(value)) })
	columnFor := func(part *scalar.Expr) *scalar.Expr {
		if i := slices.IndexFunc(values, part.Equal); i >= 0 {
			return outputs[i].Column
		}
		return nil
	}
	return p.Extend(rows, outputs...), p.transform(subquery, func(_, n *Node) *Node {
		if !reads(n.Op).Meets(rows.Has) || !n.Free.Meets(rows.Has) {
			return n
		}
		return p.New(n.Op.rewrite(func(e *scalar.Expr) *scalar.Expr { return e.Replace(columnFor) }), n.Inputs...)
	})
}

// protect returns an expression that is evaluated only for the rows that need it.
func (g Guard) protect(e *scalar.Expr) *scalar.Expr {
	if !e.CanFail() {
		return e
	}
	return scalar.OnlyIf(g.Needed, e)
}

// protectCondition is like protect for the condition of a join. An equality stays one, so that it remains a key.
func (g Guard) protectCondition(c *scalar.Expr, inner Set) *scalar.Expr {
	e, is := EqualityOf(c, inner)
	if !is {
		return g.protect(c)
	}
	return c.Replace(func(part *scalar.Expr) *scalar.Expr {
		switch part {
		case e.Sides[0]:
			return g.protect(part)
		case e.Sides[1]:
			return part
		}
		return nil
	})
}

// mayRestrict reports whether the tables of a subquery may be joined to the rows that need it. That is not possible for
// a table that is read by key, and would compute more rows of the catalogue. A continuous query would have to keep
// each row of a stream.
func (g Guard) mayRestrict(subquery *Node) bool {
	return !slices.ContainsFunc(subquery.Nodes(), func(n *Node) bool {
		scan, is := n.Op.(Scan)
		return is && (n.IsProbed() || scan.Table.Constants != nil || !g.Once && !scan.Table.Changes)
	})
}

// failsForOwnRows reports whether a correlated subquery applies a partial function to rows that a domain would exclude.
// A Project counts wherever it is, because its outputs are computed only where they are used.
func failsForOwnRows(subquery *Node, outer Set) bool {
	isPartial := func(e *scalar.Expr) bool { return hasPartial(e, outer) }
	return slices.ContainsFunc(subquery.Nodes(), func(n *Node) bool {
		list := Exprs(n.Op)
		if Is[Filter](n) {
			_, list = divide(list, mayBeKey)
		}
		return (n.Free.Meets(outer) || Is[Project](n)) && slices.ContainsFunc(list, isPartial)
	})
}

// hasPartial reports whether an expression has a partial function that reads other columns than some given ones.
func hasPartial(e *scalar.Expr, given Set) (found bool) {
	e.Walk(func(part *scalar.Expr) { found = found || part.IsPartial() && !Reads(part).Within(given) })
	return found
}

// mayBeKey reports whether a condition may become the key of a join, which is computed for all rows of both sides.
func mayBeKey(c *scalar.Expr) bool {
	if len(c.Args) != 2 {
		return false
	}
	_, is := EqualityOf(c, Reads(c.Args[1]))
	return is
}

// filterAfterDomain filters rows that have tags. A condition with a partial function is tested only after the others
// have matched the rows with the domain. Otherwise the optimizer would test it on the whole table.
func (p *Planner) filterAfterDomain(rows *Node, conditions []*scalar.Expr, tags Set) *Node {
	var early, late []*scalar.Expr
	for _, c := range conditions {
		switch {
		case c.CanFail() && mayBeKey(c): // any earlier condition may be what keeps it from failing
			early, late = append(slices.Concat(early, late), c), nil
		case c.CanFail() && late != nil, hasPartial(c, nil) && !Reads(c).Meets(tags):
			late = append(late, c)
		default:
			early = append(early, c)
		}
	}
	if late == nil {
		return p.New(Filter{conditions}, rows)
	}
	return p.Filter(p.New(Share{Fence: true}, p.Filter(rows, early...)), late...)
}

// gate makes a subquery that does not read the columns of some rows empty as long as none of these needs it. It returns
// both unchanged if that is not worth its cost.
func (p *Planner) gate(rows, subquery *Node, g Guard) (_, _ *Node) {
	if g.Needed == nil || subquery.Free.Meets(rows.Has) || !hasOwnPartial(subquery) || !g.mayRestrict(subquery) {
		return rows, subquery
	}
	// A subquery without any correlation fails for the same rows of its tables whichever outer row needs it. In a
	// continuous query, these rows become dead letters, and the results do not change.
	if len(subquery.Free) == 0 && (!g.Once || g.Needed.Op == scalar.OpConstant) {
		return rows, subquery
	}
	rows = p.New(Share{Outer: true}, rows)
	needed := p.New(Share{}, p.New(Aggregate{}, p.Filter(rows, g.Needed)))
	return rows, p.ifAny(subquery, needed)
}

// hasOwnPartial reports whether a tree has a partial function, apart from the rows that it shares with others.
func hasOwnPartial(n *Node) bool {
	return !Is[Share](n) && (appliesPartial(n.Op) || slices.ContainsFunc(n.Inputs, hasOwnPartial))
}

// appliesPartial reports whether an operation applies a partial function to any column.
func appliesPartial(op Op) bool {
	return slices.ContainsFunc(Exprs(op), func(e *scalar.Expr) bool { return hasPartial(e, nil) })
}

// ifAny returns a tree that has the rows of n if needed has a row, and otherwise evaluates nothing that can fail.
func (p *Planner) ifAny(n, needed *Node) *Node {
	fenced := func(rows *Node) *Node {
		return p.New(Share{Fence: true}, p.New(Join{Type: relation.Semi}, rows, needed))
	}
	if filter, is := n.Op.(Filter); is && Is[Scan](n.Inputs[0]) { // the safe conditions may select rows by key
		failing, safe := divide(filter.Conditions, (*scalar.Expr).CanFail)
		return p.Filter(fenced(p.Filter(n.Inputs[0], safe...)), failing...)
	}
	if len(n.Inputs) == 0 || Is[Share](n) {
		return fenced(n)
	}
	n = p.New(n.Op, each(n.Inputs, func(in *Node) *Node { return p.ifAny(in, needed) })...)
	if a, _ := n.Op.(Aggregate); a.Total { // it has a row even if its input has none
		return fenced(n)
	}
	return n
}
