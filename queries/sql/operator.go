package sql

import (
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// operator binds an operator, or a predicate such as IN or BETWEEN.
func (l *level) operator(a *ast.A_Expr) *scalar.Expr {
	op, at := builtinName(a.Name), place(a.Location)
	switch a.Kind {
	case ast.A_Expr_Kind_AEXPR_OP_ANY, ast.A_Expr_Kind_AEXPR_OP_ALL:
		return at.check(scalar.Quantified(op, a.Kind == ast.A_Expr_Kind_AEXPR_OP_ALL, l.expr(a.Lexpr), l.expr(a.Rexpr)))
	case ast.A_Expr_Kind_AEXPR_DISTINCT, ast.A_Expr_Kind_AEXPR_NOT_DISTINCT:
		return negatedIf(a.Kind == ast.A_Expr_Kind_AEXPR_DISTINCT,
			l.compareRows(notDistinct, l.row(a.Lexpr), l.row(a.Rexpr), at))
	case ast.A_Expr_Kind_AEXPR_NULLIF:
		return at.call("nullif", l.expr(a.Lexpr), l.expr(a.Rexpr))
	case ast.A_Expr_Kind_AEXPR_IN:
		return negatedIf(op == "<>", l.inList(l.row(a.Lexpr), a.Rexpr.GetList().Items, at))
	case ast.A_Expr_Kind_AEXPR_BETWEEN, ast.A_Expr_Kind_AEXPR_NOT_BETWEEN,
		ast.A_Expr_Kind_AEXPR_BETWEEN_SYM, ast.A_Expr_Kind_AEXPR_NOT_BETWEEN_SYM:
		ends := a.Rexpr.GetList().Items
		x, low, high := l.row(a.Lexpr), l.row(ends[0]), l.row(ends[1])
		e := scalar.And(l.compareRows(">=", x, low, at), l.compareRows("<=", x, high, at))
		if strings.HasSuffix(op, "SYMMETRIC") {
			e = scalar.Or(e, scalar.And(l.compareRows(">=", x, high, at), l.compareRows("<=", x, low, at)))
		}
		return negatedIf(strings.HasPrefix(op, "NOT"), e)
	}
	switch link := a.Rexpr.GetSubLink(); {
	case a.Lexpr == nil:
		return at.call(op, l.expr(a.Rexpr))
	case a.Lexpr.GetRowExpr() == nil:
		return at.call(op, l.expr(a.Lexpr), l.expr(a.Rexpr))
	case link.GetSubLinkType() == ast.SubLinkType_EXPR_SUBLINK:
		return l.compareRows(op, l.row(a.Lexpr), l.onlyRow(link), at)
	}
	return l.compareRows(op, l.row(a.Lexpr), l.row(a.Rexpr), at)
}

// row returns the values in a row like (a, b), or the single value of any other expression.
func (l *level) row(n *ast.Node) []*scalar.Expr {
	if row := n.GetRowExpr(); row != nil {
		return l.list(row.Args)
	}
	return []*scalar.Expr{l.expr(n)}
}

func (l *level) inList(x []*scalar.Expr, list []*ast.Node, at place) *scalar.Expr {
	if len(x) == 1 {
		return at.check(scalar.In(x[0], l.exprs(list)))
	}
	var alternatives []*scalar.Expr
	for _, n := range list {
		alternatives = append(alternatives, l.compareRows("=", x, l.row(n), at))
	}
	return scalar.Or(alternatives...)
}

// notDistinct is the operator of compareRows for IS NOT DISTINCT FROM.
const notDistinct = "IS NOT DISTINCT FROM"

// compareRows compares two rows. An order is decided by the first pair of values that are not equal.
func (b *binder) compareRows(op string, left, right []*scalar.Expr, at place) *scalar.Expr {
	if len(left) != len(right) || len(left) == 0 {
		at.fail(sqlstate.SyntaxError, "rows with %d and %d entries cannot be compared", len(left), len(right))
	}
	b.Spend(len(left))
	first := func(op string) *scalar.Expr {
		if op == notDistinct {
			return at.check(scalar.NotDistinct(left[0], right[0]))
		}
		return at.call(op, left[0], right[0])
	}
	if len(left) == 1 {
		return first(op)
	}
	rest := b.compareRows(op, left[1:], right[1:], at)
	switch op {
	case "=", notDistinct:
		return scalar.And(first(op), rest)
	case "<>":
		return scalar.Or(first(op), rest)
	case "<", "<=", ">", ">=":
		return scalar.Or(first(op[:1]), scalar.And(first("="), rest))
	}
	at.unsupported("the operator "+op+" on rows", "Apply it to each column.")
	return nil
}
