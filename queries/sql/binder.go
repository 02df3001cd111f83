package sql

import (
	"reflect"
	"slices"
	"sync"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// binder has what all levels of a statement share. Its methods leave by logical.Refuse if the statement has an error.
type binder struct {
	*logical.Planner
	Options
	statement *ast.SelectStmt
	bound     *Query            // the result
	views     map[*Table]*named // nil for a view that is being bound
	viewDepth int
	// viewStatements has the statements of the views that have been reached so far.
	viewStatements []*ast.SelectStmt
	// constantTables counts the mentions of tables with Constants, such as those of the catalogue.
	constantTables int
	nowAt          int // the offset of the first now(); -1 if there is none
	// labels is true if the tree is only for package astext, see label.
	labels bool
}

// level binds one SELECT, without its subqueries.
type level struct {
	*binder
	outer *level
	with  map[string]*named // nil for a name that is being defined with RECURSIVE

	names  names  // what the current clause can see of FROM
	clause clause // the current one
	reads  int    // counts the names that have been found at this level

	// An expression is bound before the rows that it reads exist, because only then is it known whether they are grouped.
	// A subquery, a window function or a set-returning function is therefore a placeholder column at first. resolve
	// calls its function in deferred, which adds nodes to rows.
	rows     *logical.Node
	deferred map[scalar.ColumnID]func() *scalar.Expr

	inputOrder []scalar.SortKey // see from.order
	grouping   grouping
	windows    windows
	sets       []setCall
	written    *writtenColumns // nil unless the level is RETURNING
}

// clause says where an expression stands, and which kinds of functions it may call.
type clause struct {
	name                      string
	aggregates, windows, sets bool
	guard                     *guard // of the expression that is being bound; nil if it is evaluated for all rows
}

// result is a SELECT that has been bound. Its outputs are expressions over rows, and literals still lack a type.
type result struct {
	rows   *logical.Node
	fields []field
	order  []scalar.SortKey // in which Postgres would return the rows, as far as that is known
}

// in calls bind for the expressions of a clause.
func (l *level) in(c clause, bind func()) {
	before := l.clause
	l.clause = c
	bind()
	l.clause = before
}

// later returns a placeholder for a value that needs further nodes. add is called at most once.
func (l *level) later(name string, t sqltype.Type, add func() *scalar.Expr) *scalar.Expr {
	if l.deferred == nil {
		l.deferred = map[scalar.ColumnID]func() *scalar.Expr{}
	}
	placeholder := l.Column(name, t)
	l.deferred[placeholder.Column] = sync.OnceValue(add)
	return placeholder
}

// resolve returns an expression over l.rows, which it may extend.
func (l *level) resolve(e *scalar.Expr) *scalar.Expr {
	if l.deferred == nil && l.grouping.input == nil {
		return e
	}
	l.Spend(e.Size() * (1 + len(l.grouping.keys)))
	return e.Replace(func(part *scalar.Expr) *scalar.Expr {
		if key := l.grouping.keyFor(part); key != nil && part.Op != scalar.OpConstant {
			return key
		}
		if part.Op != scalar.OpColumn {
			return nil
		}
		if add := l.deferred[part.Column]; add != nil {
			return add()
		}
		l.checkGrouped(part.Column)
		return nil
	})
}

// resolveOutput is like resolve for a whole output. Only such a constant can be a key, as in SELECT 1 GROUP BY 1.
func (l *level) resolveOutput(e *scalar.Expr) *scalar.Expr {
	if key := l.grouping.keyFor(e); key != nil {
		return key
	}
	return l.resolve(e)
}

// isDeferred reports whether an expression has a placeholder.
func (l *level) isDeferred(e *scalar.Expr) bool {
	return l.deferred != nil &&
		slices.ContainsFunc(logical.Reads(e), func(id scalar.ColumnID) bool { return l.deferred[id] != nil })
}

// typed gives an untyped literal the type text.
func typed(e *scalar.Expr) *scalar.Expr {
	if e.Type.Base == sqltype.Unknown {
		return logical.Must(scalar.Coerce(e, sqltype.Of(sqltype.Text)))
	}
	return e
}

// place is the offset of a token in the statement, or -1.
type place int32

// placeOf returns the place of a node of the parse tree. It uses reflection, and is meant for errors.
func placeOf(n *ast.Node) place {
	if n.GetNode() == nil {
		return -1
	}
	if located, ok := reflect.ValueOf(n.Node).Elem().Field(0).Interface().(interface{ GetLocation() int32 }); ok {
		return place(located.GetLocation())
	}
	return -1
}

// refuse ends the binding if there is an error.
func (p place) refuse(err error) {
	if err != nil {
		logical.Refuse(sqlstate.At(err, int(p)))
	}
}

func (p place) fail(code, format string, args ...any) {
	p.refuse(sqlstate.Errorf(code, format, args...))
}

// unsupported refuses something that Postgres accepts, and says what to write instead.
func (p place) unsupported(what, instead string) {
	p.refuse(sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s is not supported", what).WithHint("%s", instead))
}

// check returns the result of a constructor of package scalar.
func (p place) check(e *scalar.Expr, err error) *scalar.Expr {
	p.refuse(err)
	return e
}

func (p place) call(name string, args ...*scalar.Expr) *scalar.Expr {
	return p.check(scalar.Call(name, args...))
}

// unify converts some values to their common type, in place.
func (p place) unify(construct string, values []*scalar.Expr) sqltype.Type {
	converted, common, err := scalar.Unify(construct, values)
	p.refuse(err)
	copy(values, converted)
	return common
}
