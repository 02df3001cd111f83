package sql

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/codecs"
	"leat/queries/sql/internal/astext"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// maxExprSize is the number of nodes that an expression may have. It can be more than its text has, because BETWEEN and
// CASE x WHEN repeat an operand.
const maxExprSize = 200_000

// constantBytesPerWork limits the memory of constants, which can be far longer than their text once they are folded.
const constantBytesPerWork = 32

// expr binds an expression.
func (l *level) expr(n *ast.Node) *scalar.Expr {
	e := l.Session.Mark(l.anyExpr(n))
	l.Spend(1 + len(e.Value.Str)/constantBytesPerWork)
	if e.Size() > maxExprSize {
		placeOf(n).refuse(logical.TooComplex("the expression has more than %d parts", maxExprSize))
	}
	return e
}

func (l *level) anyExpr(n *ast.Node) *scalar.Expr {
	switch node := n.Node.(type) {
	case *ast.Node_ColumnRef:
		return l.column(node.ColumnRef).value
	case *ast.Node_AConst:
		if text := node.AConst.GetSval(); text != nil && !l.Once {
			l.bound.Strings = append(l.bound.Strings, text.Sval)
		}
		return literal(node.AConst)
	case *ast.Node_ParamRef:
		return l.parameter(int(node.ParamRef.Number), place(node.ParamRef.Location))
	case *ast.Node_TypeCast:
		return l.cast(node.TypeCast)
	case *ast.Node_AExpr:
		return l.operator(node.AExpr)
	case *ast.Node_BoolExpr:
		return l.logic(node.BoolExpr)
	case *ast.Node_NullTest:
		return l.nullTest(node.NullTest)
	case *ast.Node_BooleanTest:
		return l.booleanTest(node.BooleanTest)
	case *ast.Node_CaseExpr:
		return l.choice(node.CaseExpr)
	case *ast.Node_CoalesceExpr:
		return l.coalesce(node.CoalesceExpr, placeOf(n))
	case *ast.Node_MinMaxExpr:
		name, _ := nameOf(n)
		return placeOf(n).call(name, l.exprs(node.MinMaxExpr.Args)...)
	case *ast.Node_AArrayExpr:
		return placeOf(n).call("array[]", l.exprs(node.AArrayExpr.Elements)...)
	case *ast.Node_AIndirection:
		return l.subscripts(node.AIndirection)
	case *ast.Node_FuncCall:
		return l.function(node.FuncCall)
	case *ast.Node_SqlvalueFunction:
		return l.keyword(n)
	case *ast.Node_GroupingFunc:
		return l.groupingBits(node.GroupingFunc)
	case *ast.Node_SubLink:
		return l.subquery(node.SubLink)
	case *ast.Node_CollateClause:
		return l.collate(node.CollateClause, placeOf(n))
	case *ast.Node_RowExpr:
		placeOf(n).unsupported("a row as a value", "Use a column for each field, or jsonb_build_array(a, b).")
	case *ast.Node_NamedArgExpr:
		placeOf(n).unsupported("a named argument", "Give the arguments by position.")
	case *ast.Node_SetToDefault:
		placeOf(n).fail(sqlstate.SyntaxError, "DEFAULT is not allowed in this context")
	}
	placeOf(n).unsupported("this kind of expression", "For documents, use the operators and functions of jsonb.")
	return nil
}

func (l *level) collate(c *ast.CollateClause, at place) *scalar.Expr {
	switch name := lastName(c.Collname); name {
	case "C", "POSIX":
		e := l.expr(c.Arg)
		if e.Type.User.IsEnum() { // only a text has a collation
			e = at.check(scalar.Coerce(e, e.Type.As(nil)))
		}
		return l.label(astext.CollateC, e)
	case "default":
	default:
		at.unsupported("collation "+name, "Text is sorted by its bytes; ORDER BY lower(x) ignores case.")
	}
	return l.expr(c.Arg)
}

func (l *level) exprs(nodes []*ast.Node) (list []*scalar.Expr) {
	for _, n := range nodes {
		list = append(list, l.expr(n))
	}
	return list
}

// list is like exprs, and expands t.*.
func (l *level) list(nodes []*ast.Node) (list []*scalar.Expr) {
	for _, n := range nodes {
		if x, is := l.star(n); is {
			list = append(list, valuesOf(l.boundRow(x))...)
		} else {
			list = append(list, l.expr(n))
		}
	}
	return list
}

func literal(c *ast.A_Const) *scalar.Expr {
	at := place(c.Location)
	switch {
	case c.GetIval() != nil:
		return scalar.Constant(codecs.IntValue(int64(c.GetIval().Ival)), sqltype.Of(sqltype.Int4))
	case c.GetFval() != nil:
		return at.check(scalar.Number(c.GetFval().Fval))
	case c.GetBoolval() != nil:
		return scalar.Bool(c.GetBoolval().Boolval)
	case c.GetSval() != nil:
		return scalar.Text(c.GetSval().Sval)
	case !c.Isnull:
		at.unsupported("a bit string", "Use an integer with the operators &, | and #.")
	}
	return scalar.Null(sqltype.Of(sqltype.Unknown))
}

func (l *level) cast(c *ast.TypeCast) *scalar.Expr {
	to, at := logical.Must(typeOf(c.TypeName)), place(c.Location)
	if at < 0 || c.Arg.GetAConst() != nil {
		at = placeOf(c.Arg)
	}
	array := c.Arg.GetAArrayExpr()
	if array == nil || !to.Array {
		return l.label(astext.Cast, l.castTo(l.expr(c.Arg), to, at))
	}
	elements := l.exprs(array.Elements)
	if elements == nil {
		return at.check(scalar.Cast(scalar.Text("{}"), to))
	}
	for i, e := range elements {
		if !e.Type.Array {
			elements[i] = l.castTo(e, to.Element(), at)
		}
	}
	return at.check(scalar.Cast(at.call("array[]", elements...), to))
}

// condition binds an expression that has to be a boolean.
func (l *level) condition(n *ast.Node, construct string) *scalar.Expr {
	return placeOf(n).boolean(l.expr(n), construct)
}

func (p place) boolean(e *scalar.Expr, construct string) *scalar.Expr {
	boolean := sqltype.Of(sqltype.Bool)
	if e.Type != boolean && e.Type.Base != sqltype.Unknown {
		p.fail(sqlstate.DatatypeMismatch, "argument of %s must be type boolean, not type %s", construct, e.Type)
	}
	return p.check(scalar.Coerce(e, boolean))
}

func (l *level) logic(b *ast.BoolExpr) *scalar.Expr {
	var operands []*scalar.Expr
	construct := strings.TrimSuffix(b.Boolop.String(), "_EXPR")
	undecided := isNotTrue
	if b.Boolop == ast.BoolExprType_AND_EXPR {
		undecided = isNotFalse
	}
	defer l.setGuard(l.clause.guard)
	for _, n := range b.Args {
		operand := l.condition(n, construct)
		operands = append(operands, operand)
		l.setGuard(l.clause.guard.and(operand, undecided))
	}
	switch b.Boolop {
	case ast.BoolExprType_AND_EXPR:
		return scalar.And(operands...)
	case ast.BoolExprType_OR_EXPR:
		return scalar.Or(operands...)
	}
	return scalar.Not(operands[0])
}

func negatedIf(negated bool, e *scalar.Expr) *scalar.Expr {
	if negated {
		return scalar.Not(e)
	}
	return e
}

func (l *level) nullTest(t *ast.NullTest) *scalar.Expr {
	values := l.row(t.Arg)
	for i, v := range values {
		values[i] = negatedIf(t.Nulltesttype == ast.NullTestType_IS_NOT_NULL, scalar.IsNull(v))
	}
	return scalar.And(values...)
}

func (l *level) booleanTest(t *ast.BooleanTest) *scalar.Expr {
	construct := strings.ReplaceAll(t.Booltesttype.String(), "_", " ")
	e, negated := l.condition(t.Arg, construct), strings.HasPrefix(construct, "IS NOT")
	if strings.HasSuffix(construct, "UNKNOWN") {
		return negatedIf(negated, scalar.IsNull(e))
	}
	return negatedIf(negated, scalar.IsTrue(negatedIf(strings.HasSuffix(construct, "FALSE"), e)))
}

// choice binds CASE.
func (l *level) choice(c *ast.CaseExpr) *scalar.Expr {
	var subject *scalar.Expr
	var tests, results []*scalar.Expr
	sets, otherwise := len(l.sets), scalar.Null(sqltype.Of(sqltype.Unknown))
	if c.Arg != nil {
		subject = typed(l.expr(c.Arg))
	}
	defer l.setGuard(l.clause.guard)
	for _, n := range c.Args {
		when := n.GetCaseWhen()
		if subject == nil {
			tests = append(tests, l.condition(when.Expr, "CASE/WHEN"))
		} else {
			tests = append(tests, place(when.Location).call("=", subject, l.expr(when.Expr)))
		}
		reached, test := l.clause.guard, tests[len(tests)-1]
		l.setGuard(reached.and(test, isTrue))
		results = append(results, l.expr(when.Result))
		l.setGuard(reached.and(test, isNotTrue))
	}
	if c.Defresult != nil {
		otherwise = l.expr(c.Defresult)
	}
	if len(l.sets) > sets {
		place(c.Location).unsupported("a set-returning function in CASE", "Move it to FROM.")
	}
	return place(c.Location).check(scalar.Case(tests, results, otherwise))
}

func (l *level) coalesce(c *ast.CoalesceExpr, at place) *scalar.Expr {
	var args []*scalar.Expr
	defer l.setGuard(l.clause.guard)
	for _, n := range c.Args {
		arg := l.expr(n)
		args = append(args, arg)
		l.setGuard(l.clause.guard.and(arg, scalar.IsNull))
	}
	return at.call("coalesce", args...)
}

func (l *level) subscripts(a *ast.A_Indirection) *scalar.Expr {
	e, at := l.expr(a.Arg), placeOf(a.Arg)
	bound := func(n *ast.Node, otherwise int64) *scalar.Expr {
		if n == nil {
			return scalar.Constant(codecs.IntValue(otherwise), sqltype.Of(sqltype.Int4))
		}
		return at.check(scalar.Assign(l.expr(n), sqltype.Of(sqltype.Int4)))
	}
	if e.Type.Array && len(a.Indirection) > 1 {
		at.unsupported("an array of several dimensions", "Use jsonb for nested values.")
	}
	for _, n := range a.Indirection {
		switch index := n.GetAIndices(); {
		case n.GetString_() != nil && e.Type.Is(sqltype.Record):
			e = at.check(scalar.Field(e, n.GetString_().Sval))
		case index == nil:
			at.unsupported("a field of a composite value", "Read a field of jsonb with x->>'name'.")
		case index.IsSlice:
			e = at.call("[:]", e, bound(index.Lidx, int64(e.Type.FirstSubscript())), bound(index.Uidx, math.MaxInt32))
		case e.Type.Array:
			e = at.call("[]", e, bound(index.Uidx, 1))
		default:
			e = at.call("[]", e, l.expr(index.Uidx))
		}
	}
	return e
}

// function binds a call of any kind of function.
func (l *level) function(f *ast.FuncCall) *scalar.Expr {
	switch name, at := builtinName(f.Funcname), place(f.Location); {
	case f.FuncVariadic:
		at.unsupported("VARIADIC", "List the arguments one by one.")
	case f.Over != nil:
		return l.windowFunction(name, f)
	case scalar.IsAggregate(name) || f.AggWithinGroup:
		return l.aggregate(name, f)
	case isWindowFunction(name):
		at.fail(sqlstate.WrongObjectType, "window function %s requires an OVER clause", name)
	case f.AggStar || f.AggDistinct || f.AggOrder != nil || f.AggFilter != nil:
		at.fail(sqlstate.WrongObjectType, "%s is not an aggregate function", name)
	case isStreamFunction(name):
		at.unsupported(name+"() outside FROM", streamUsage(name))
	case scalar.IsSet(name):
		return l.setFunction(name, f)
	case l.System.HasFunction(name):
		return at.check(l.System.Call(name, l.exprs(f.Args)...))
	case name == "json_build_object" && l.constantTables > 0: // programs parse the result, so its layout does not matter
		return at.call("jsonb_build_object", l.exprs(f.Args)...)
	case f.Args == nil && (name == "now" || name == "transaction_timestamp" || name == "statement_timestamp"):
		return l.now(at)
	case name == "age" && len(f.Args) == 1:
		return at.call(name, at.check(scalar.Cast(l.now(at), sqltype.Of(sqltype.Date))), l.expr(f.Args[0]))
	case name == RecordType, name == RecordTime:
		return l.recordFunction(name, f)
	case name == "current_setting":
		return l.currentSetting(f)
	case name == "set_config":
		return l.setConfig(f)
	case name == "make_interval":
		return at.call(name, l.intervalFields(f.Args)...)
	default:
		return at.call(name, l.exprs(f.Args)...)
	}
	return nil
}

// intervalFields returns the arguments of make_interval, which are usually given by name.
func (l *level) intervalFields(nodes []*ast.Node) []*scalar.Expr {
	names, zero := []string{"years", "months", "weeks", "days", "hours", "mins", "secs"}, scalar.Text("0")
	args := slices.Repeat([]*scalar.Expr{zero}, len(names))
	for i, n := range nodes {
		at := placeOf(n)
		if named := n.GetNamedArgExpr(); named != nil {
			i, n = slices.Index(names, named.Name), named.Arg
		}
		if i < 0 || i >= len(args) || args[i] != zero {
			at.fail(sqlstate.UndefinedFunction, "make_interval takes %s, each at most once", listOf(names))
		}
		args[i] = l.expr(n)
	}
	return args
}

func (b *binder) now(at place) *scalar.Expr {
	if b.Once {
		b.bound.Momentary = true
		text := b.Session.Mark(scalar.Text(b.Now.UTC().Format(time.RFC3339Nano)))
		return at.check(scalar.Cast(text, sqltype.Of(sqltype.TimestampTZ)))
	}
	if b.nowAt < 0 {
		b.nowAt = int(at)
	}
	return b.Session.Mark(scalar.Now())
}

// keyword binds a function without parentheses, such as CURRENT_DATE.
func (l *level) keyword(n *ast.Node) *scalar.Expr {
	name, _ := nameOf(n)
	typeName, at := map[string]string{
		"current_date": "date", "current_time": "timetz", "current_timestamp": "timestamptz", "localtime": "time",
		"localtimestamp": "timestamp",
	}[name], placeOf(n)
	if l.System != nil && l.System.HasFunction(name) {
		return at.check(l.System.Call(name))
	}
	if typeName == "" {
		at.unsupported("the function "+name, fmt.Sprintf("Write %q with the quotes for a column of that name.", name))
	}
	var precision []int
	if digits := n.GetSqlvalueFunction().Typmod; digits >= 0 {
		precision = []int{int(digits)}
	}
	t, err := sqltype.Named(typeName, precision, false)
	at.refuse(err)
	return at.check(scalar.Cast(l.now(at), t))
}
