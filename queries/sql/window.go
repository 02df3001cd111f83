package sql

import (
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// windows is what a level knows about its window functions.
type windows struct {
	named map[string]*ast.WindowDef
	calls []*scalar.Expr // their placeholders
}

// The bits of ast.WindowDef.FrameOptions. Each bit for the start of a frame is followed by the same for its end.
const (
	frameGiven              = 1 << 0
	frameRows               = 1 << 2
	frameGroups             = 1 << 3
	frameUnboundedPreceding = 1 << 5
	frameUnboundedFollowing = 1 << 7
	frameCurrentRow         = 1 << 9
	framePreceding          = 1 << 11
	frameExcludeCurrentRow  = 1 << 15
	frameExcludeGroup       = 1 << 16
	frameExcludeTies        = 1 << 17
)

// define reads the clause WINDOW.
func (w *windows) define(list []*ast.Node) {
	w.named = make(map[string]*ast.WindowDef, len(list))
	for _, n := range list {
		def := n.GetWindowDef()
		if w.named[def.Name] != nil {
			place(def.Location).fail(sqlstate.WindowingError, "window %q is already defined", def.Name)
		}
		w.named[def.Name] = w.complete(def)
	}
}

func (w *windows) find(name string, at place) *ast.WindowDef {
	if w.named[name] == nil {
		at.fail(sqlstate.UndefinedObject, "window %q does not exist", name)
	}
	return w.named[name]
}

// complete returns a window with the clauses of the one that it refers to.
func (w *windows) complete(def *ast.WindowDef) *ast.WindowDef {
	if def.Refname == "" {
		return def
	}
	base := w.find(def.Refname, place(def.Location))
	if def.PartitionClause != nil || def.OrderClause != nil && base.OrderClause != nil ||
		base.FrameOptions&frameGiven != 0 {
		place(def.Location).fail(sqlstate.WindowingError,
			"cannot override the partitions, the order or the frame of window %q", def.Refname)
	}
	order := base.OrderClause // a copy for each window that refers to it would take much memory
	if order == nil {
		order = def.OrderClause
	}
	return &ast.WindowDef{
		PartitionClause: base.PartitionClause, OrderClause: order,
		FrameOptions: def.FrameOptions, StartOffset: def.StartOffset, EndOffset: def.EndOffset, Location: def.Location,
	}
}

// windowArity returns how many arguments a window function that is not an aggregate takes; most is -1 for other names.
func windowArity(name string) (least, most int) {
	switch name {
	case "row_number", "rank", "dense_rank", "percent_rank", "cume_dist":
		return 0, 0
	case "ntile", "first_value", "last_value":
		return 1, 1
	case "lag", "lead":
		return 1, 3
	case "nth_value":
		return 2, 2
	}
	return 0, -1
}

func isWindowFunction(name string) bool {
	_, most := windowArity(name)
	return most >= 0
}

// windowFunction binds a call with OVER.
func (l *level) windowFunction(name string, f *ast.FuncCall) *scalar.Expr {
	at, def := place(f.Location), l.windows.complete(f.Over)
	if !l.clause.windows {
		at.refuse(sqlstate.Errorf(sqlstate.WindowingError, "window functions are not allowed in %s", l.clause.name).
			WithHint("Compute it in a subquery, as in SELECT * FROM (SELECT …, %s(…) OVER (…) AS n …) s WHERE n <= 3.", name))
	}
	if f.AggDistinct || f.AggOrder != nil {
		at.unsupported("DISTINCT or ORDER BY in the arguments of a window function", "Use GROUP BY in a subquery.")
	}
	if def.Name != "" {
		def = l.windows.find(def.Name, place(def.Location))
	}
	var op logical.Over
	var value *scalar.Expr
	l.in(clause{name: "a window function or its window", aggregates: true}, func() { op, value = l.over(name, f, def) })
	placeholder := l.later(name, value.Type, func() *scalar.Expr {
		if l.grouping.input == nil && l.inputOrder != nil {
			keepOrder(&op, name, l.inputOrder)
		}
		op = logical.Rewrite(op, l.resolve)
		l.rows = l.Over(l.rows, op)
		return value
	})
	l.windows.calls = append(l.windows.calls, placeholder)
	return placeholder
}

// keepOrder makes a window function see peers in the order of its input, where that does not change its frame.
func keepOrder(op *logical.Over, name string, input []scalar.SortKey) {
	first := &op.Calls[0]
	switch frame := &first.Frame; {
	case strings.HasSuffix(name, "rank"), name == "cume_dist":
		return
	case !(relation.OverCall{Function: first.Function}).HasFrame():
	case frame.Exclude == relation.ExcludeGroup, frame.Exclude == relation.ExcludeTies:
		return
	case frame.Unit == relation.FrameRows:
	case op.Order == nil && first.Function != "": // all rows are peers
		frame.Start.Kind, frame.End.Kind = relation.UnboundedPreceding, relation.UnboundedFollowing
	default:
		return
	}
	op.Order = append(op.Order, input...)
}

// over returns the operation for a window function, and its value.
func (l *level) over(name string, f *ast.FuncCall, def *ast.WindowDef) (op logical.Over, value *scalar.Expr) {
	for _, n := range def.PartitionClause {
		for _, e := range l.row(n) {
			op.Partition = append(op.Partition, typed(e))
		}
	}
	place(def.Location).limitColumns("PARTITION BY", len(op.Partition))
	op.Order = l.sortKeys(def.OrderClause, l.expr)
	call, at := l.frame(def, op.Order), place(f.Location)
	if isWindowFunction(name) {
		if f.AggFilter != nil {
			at.unsupported("FILTER for "+name, "Filter the rows in a subquery.")
		}
		call.Function, call.Args = name, l.exprs(f.Args)
		call.Column = l.Column(name, windowResult(name, call.Args, at))
		op.Calls = []logical.OverCall{call}
		return op, call.Column
	}
	if !scalar.IsAggregate(name) {
		at.fail(sqlstate.WrongObjectType, "OVER specified, but %s is not a window function nor an aggregate function", name)
	}
	var parts []logical.Call
	value = l.AddAggregate(&parts, callAggregate(l.aggregateCall(name, f), op.Order, at))
	for _, call.Call = range parts {
		op.Calls = append(op.Calls, call)
	}
	return op, value
}

// windowResult converts the arguments of a window function in place, and returns the type of its result.
func windowResult(name string, args []*scalar.Expr, at place) sqltype.Type {
	if least, most := windowArity(name); len(args) < least || len(args) > most {
		at.fail(sqlstate.UndefinedFunction, "function %s does not take %d arguments", name, len(args))
	}
	integer := sqltype.Of(sqltype.Int4)
	positive := func(n *scalar.Expr, code string) *scalar.Expr {
		n = at.check(scalar.Coerce(n, integer))
		failure := scalar.Fail(sqlstate.Errorf(code, "argument of %s must be greater than zero", name), integer)
		return at.check(scalar.Case([]*scalar.Expr{at.call("<=", n, scalar.Int(0))}, []*scalar.Expr{failure}, n))
	}
	switch {
	case name == "percent_rank", name == "cume_dist":
		return sqltype.Of(sqltype.Float8)
	case args == nil:
		return sqltype.Of(sqltype.Int8)
	case name == "ntile":
		args[0] = positive(args[0], sqlstate.InvalidArgumentForNtileFunction)
	case name == "nth_value":
		args[1] = positive(args[1], sqlstate.InvalidArgumentForNthValueFunction)
	case len(args) > 1:
		args[1] = at.check(scalar.Coerce(args[1], integer))
	}
	if len(args) == 3 {
		pair := []*scalar.Expr{args[0], args[2]}
		at.unify(name, pair)
		args[0], args[2] = pair[0], pair[1]
	}
	args[0] = typed(args[0])
	return args[0].Type
}

// frame returns a call that has only the frame of a window.
func (l *level) frame(def *ast.WindowDef, order []scalar.SortKey) (c logical.OverCall) {
	f, options := &c.Frame, def.FrameOptions
	if options&frameRows != 0 {
		f.Unit = relation.FrameRows
	} else if options&frameGroups != 0 {
		f.Unit = relation.FrameGroups
		if order == nil {
			place(def.Location).fail(sqlstate.WindowingError, "GROUPS mode requires an ORDER BY clause")
		}
	}
	switch {
	case options&frameExcludeCurrentRow != 0:
		f.Exclude = relation.ExcludeCurrentRow
	case options&frameExcludeGroup != 0:
		f.Exclude = relation.ExcludeGroup
	case options&frameExcludeTies != 0:
		f.Exclude = relation.ExcludeTies
	}
	for i, bound := range []*relation.FrameBound{&f.Start, &f.End} {
		offset, given := [...]*ast.Node{def.StartOffset, def.EndOffset}[i], true
		bound.Kind = boundKind(options >> i)
		if offset != nil && f.Unit == relation.FrameRange {
			c.Range[i], given = l.rangeBound(bound, offset, order)
		} else if offset != nil {
			bound.Offset, given = l.count(offset, "the offset of a frame", sqlstate.InvalidPrecedingOrFollowingSize)
		}
		if !given {
			placeOf(offset).fail(sqlstate.NullValueNotAllowed, "the offset of a frame must not be null")
		}
	}
	return c
}

func boundKind(options int32) relation.BoundKind {
	switch {
	case options&frameUnboundedPreceding != 0:
		return relation.UnboundedPreceding
	case options&frameUnboundedFollowing != 0:
		return relation.UnboundedFollowing
	case options&frameCurrentRow != 0:
		return relation.CurrentRow
	case options&framePreceding != 0:
		return relation.Preceding
	}
	return relation.Following
}

// rangeBound returns the value at which a RANGE with an offset ends. It converts the sort key in place to a type in
// which adding the offset neither overflows nor wraps around. It reports false for a null offset.
func (l *level) rangeBound(bound *relation.FrameBound, n *ast.Node, order []scalar.SortKey) (*scalar.Expr, bool) {
	at, offset := placeOf(n), l.constant(n, "the offset of a frame")
	if len(order) != 1 {
		at.fail(sqlstate.WindowingError, "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column")
	}
	key := order[0].Expr
	wide, length := key.Type.Base, sqltype.Interval
	switch wide {
	case sqltype.Int2, sqltype.Int4, sqltype.Int8:
		length = sqltype.Int8
	case sqltype.Numeric:
		length = wide
	case sqltype.Float4, sqltype.Float8:
		wide, length = sqltype.Float8, sqltype.Float8
	case sqltype.Date:
		wide = sqltype.Timestamp
	case sqltype.Time:
		wide = sqltype.Interval
	case sqltype.Timestamp, sqltype.TimestampTZ, sqltype.Interval:
	default:
		at.unsupported("RANGE with an offset for type "+key.Type.String(), "Use ROWS or GROUPS.")
	}
	if offset = at.check(scalar.Coerce(offset, sqltype.Of(length))); offset.Value.IsNull() {
		return nil, false
	}
	zero := scalar.Text("0")
	if at.call("<", offset, zero).Value.Bool() || offset.Type.Format(offset.Value) == "NaN" {
		at.fail(sqlstate.InvalidPrecedingOrFollowingSize, "invalid preceding or following size in window function")
	} else if !at.call("=", at.call("-", offset, offset), zero).Value.Bool() {
		at.unsupported("an infinite offset", "Write UNBOUNDED for a frame without a limit.")
	}
	var exact bool
	localDays := l.Session.HasZone() && wide == sqltype.TimestampTZ && scalar.MayHaveDays(offset)
	if bound.Offset, exact = logical.Milliseconds(offset); !exact || localDays {
		bound.Offset, bound.Irregular = -1, length == sqltype.Interval && wide != sqltype.Interval
	}
	key = at.check(scalar.Cast(key, sqltype.Of(wide)))
	order[0].Expr = key
	if length == sqltype.Int8 && (wide == sqltype.Int8 || !exact) {
		key = at.check(scalar.Cast(key, sqltype.Of(sqltype.Numeric))) // numbers of all kinds are compared by value
	}
	if (bound.Kind == relation.Preceding) != order[0].Descending {
		return at.call("-", key, offset), true
	}
	return at.call("+", key, offset), true
}
