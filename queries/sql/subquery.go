package sql

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// conditions are the operands of AND in WHERE, HAVING or ON.
type conditions struct {
	plain []*scalar.Expr
	steps []func() // each filters level.rows by a condition with a subquery
}

// conditions binds a condition, which may be nil.
func (l *level) conditions(n *ast.Node) (c conditions) {
	if n == nil {
		return c
	}
	if and := n.GetBoolExpr(); and.GetBoolop() == ast.BoolExprType_AND_EXPR {
		defer l.setGuard(l.clause.guard)
		l.setGuard(&guard{}) // filter applies the other operands first
		for _, operand := range and.Args {
			own := l.conditions(operand)
			c.plain, c.steps = append(c.plain, own.plain...), append(c.steps, own.steps...)
		}
		return c
	}
	if step := l.semiJoin(n, false); step != nil {
		return conditions{steps: []func(){step}}
	}
	e := l.condition(n, l.clause.name)
	c.plain = []*scalar.Expr{e}
	if !l.isDeferred(e) {
		return c
	}
	whole := c
	return conditions{steps: []func(){func() { l.filter(whole) }}}
}

// filter applies conditions to l.rows. The plain ones come first, so that subqueries are computed for fewer rows.
func (l *level) filter(c conditions) {
	for i, e := range c.plain {
		c.plain[i] = l.resolve(e)
	}
	l.rows = l.Filter(l.rows, c.plain...)
	for _, step := range c.steps {
		step()
	}
}

// semiJoin binds a condition that is nothing but EXISTS, IN, ANY or ALL, or its negation. It returns nil for others.
func (l *level) semiJoin(n *ast.Node, negated bool) (step func()) {
	if not := n.GetBoolExpr(); not.GetBoolop() == ast.BoolExprType_NOT_EXPR {
		return l.semiJoin(not.Args[0], !negated)
	}
	link := n.GetSubLink()
	if link.GetSubLinkType() != ast.SubLinkType_EXISTS_SUBLINK && link.GetTestexpr() == nil {
		return nil
	}
	r := l.query(link.Subselect.GetSelectStmt(), l)
	test := l.search(link, &r)
	return func() {
		subquery, test := l.correlated(r), l.resolve(test)
		if negated != (link.SubLinkType == ast.SubLinkType_ALL_SUBLINK) {
			l.rows = l.None(l.rows, subquery, test)
		} else {
			l.rows = l.Join(relation.Semi, l.rows, subquery, test)
		}
	}
}

// search returns the test for a row of the subquery that makes EXISTS or ANY true, or ALL false.
func (l *level) search(link *ast.SubLink, r *result) *scalar.Expr {
	if link.Testexpr == nil {
		if top, is := r.rows.Op.(logical.TopN); is && top.Offset == 0 {
			r.rows = r.rows.Inputs[0]
		}
		r.fields = nil
		return scalar.Bool(true)
	}
	*r = l.projected(*r)
	at, left := place(link.Location), l.row(link.Testexpr)
	if len(left) != len(r.fields) {
		at.fail(sqlstate.SyntaxError, "the subquery has %d columns, but is compared with %d", len(r.fields), len(left))
	}
	op := cmp.Or(builtinName(link.OperName), "=")
	if link.SubLinkType != ast.SubLinkType_ALL_SUBLINK {
		return at.boolean(l.compareRows(op, left, valuesOf(r.fields), at), "ANY")
	}
	opposites := []string{"=", "<>", "<", ">=", ">", "<="}
	if i := slices.Index(opposites, op); i >= 0 {
		return l.compareRows(opposites[i^1], left, valuesOf(r.fields), at)
	}
	return scalar.Not(at.boolean(l.compareRows(op, left, valuesOf(r.fields), at), "ALL"))
}

// correlated returns the rows of a subquery, after checking that l.rows have the columns that it reads.
func (l *level) correlated(r result) *logical.Node {
	for _, id := range slices.Concat(r.rows.Free, logical.Reads(valuesOf(r.fields)...)) {
		l.checkGrouped(id)
	}
	return r.rows
}

// subquery binds a subquery that is used as a value.
func (l *level) subquery(link *ast.SubLink) *scalar.Expr {
	r, at := l.query(link.Subselect.GetSelectStmt(), l), place(link.Location)
	if link.SubLinkType == ast.SubLinkType_EXISTS_SUBLINK || link.Testexpr != nil {
		test, g := l.search(link, &r), l.clause.guard
		found := l.later("subquery", test.Type, func() (value *scalar.Expr) {
			subquery, test := l.correlated(r), l.resolve(test)
			needed := l.resolveGuard(g, subquery, test)
			if link.Testexpr == nil {
				l.rows, value = l.Exists(l.rows, subquery, needed)
			} else {
				l.rows, value = l.Any(l.rows, subquery, test, needed)
			}
			return value
		})
		if link.SubLinkType == ast.SubLinkType_ALL_SUBLINK {
			return scalar.Not(found)
		}
		return found
	}
	if len(r.fields) != 1 {
		at.fail(sqlstate.SyntaxError, "subquery must return only one column")
	}
	f := &r.fields[0]
	if link.SubLinkType == ast.SubLinkType_ARRAY_SUBLINK {
		all, err := scalar.CallAggregate(scalar.AggregateCall{
			Name: "array_agg", Args: []*scalar.Expr{typed(f.value)}, Order: r.order,
		})
		at.refuse(err)
		total := logical.Aggregate{Total: true}
		f.value = at.call("coalesce", l.AddAggregate(&total.Calls, all), scalar.Text("{}"))
		r.rows = l.New(total, r.rows)
	}
	return l.onlyValue(r, 0)
}

// onlyValue returns a column of the only row of a subquery.
func (l *level) onlyValue(r result, column int) *scalar.Expr {
	value, g := typed(r.fields[column].value), l.clause.guard
	return l.later(r.fields[column].name, value.Type, func() *scalar.Expr {
		needed := l.resolveGuard(g, r.rows, value)
		l.rows, value = l.Scalar(l.rows, l.correlated(r), value, needed)
		return value
	})
}

// onlyRow returns all columns of the only row of a subquery.
func (l *level) onlyRow(link *ast.SubLink) (values []*scalar.Expr) {
	all := l.shared(l.query(link.Subselect.GetSelectStmt(), l))
	for i := range all.fields {
		values = append(values, l.onlyValue(l.projected(all.result), i))
	}
	return values
}
