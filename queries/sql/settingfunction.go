package sql

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/codecs"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// constants binds the arguments of a function that is evaluated now. All but the last type are required.
func (l *level) constants(f *ast.FuncCall, args []*ast.Node, types ...sqltype.Base) (list []*scalar.Expr) {
	name := builtinName(f.Funcname) + "()"
	if len(args) < len(types)-1 || len(args) > len(types) {
		place(f.Location).fail(sqlstate.UndefinedFunction, "%s does not take %d arguments", name, len(f.Args))
	}
	for i, n := range args {
		list = append(list, placeOf(n).check(scalar.Coerce(l.constant(n, name), sqltype.Of(types[i]))))
	}
	return append(list, scalar.Null(sqltype.Of(types[len(types)-1])))
}

// currentSetting binds current_setting(name, missing_ok).
func (l *level) currentSetting(f *ast.FuncCall) *scalar.Expr {
	session, at := l.Settings, place(f.Location)
	if !l.Once {
		at.unsupported("current_setting() in a continuous query", "Write the value.")
	}
	get := func(args []codecs.Value) (codecs.Value, error) {
		value, err := session.Get(args[0].Str)
		if err != nil && len(args) > 1 && args[1].Bool() {
			return codecs.NullValue(), nil
		}
		return codecs.StringValue(value), err
	}
	function := scalar.External{Name: "current_setting", Takes: "text bool?", Gives: "text", Eval: get}
	return at.check(function.Call(l.exprs(f.Args)...))
}

// setConfig binds set_config(name, value, is_local). It is only allowed where Postgres would call it exactly once.
func (l *level) setConfig(f *ast.FuncCall) *scalar.Expr {
	args, at, s := l.constants(f, f.Args, sqltype.Text, sqltype.Text, sqltype.Bool), place(f.Location), l.statement
	isCall := func(n *ast.Node) bool { return n.GetResTarget().Val.GetFuncCall() == f }
	if l.Settings == nil || !l.Once || l.Assign != nil || !slices.ContainsFunc(s.TargetList, isCall) ||
		s.FromClause != nil || s.WhereClause != nil || s.HavingClause != nil || s.LimitCount != nil {
		at.unsupported("set_config() here", "In a session, write SELECT set_config(…) without other clauses, or SET.")
	}
	if l.Describe != nil {
		return args[1]
	}
	if args[1].Value.IsNull() {
		at.unsupported("set_config() with a null", "Write RESET.")
	}
	change := Setting{Name: args[0].Value.Str, Value: args[1].Value.Str, Local: args[2].Value.Bool()}
	next, err := l.Settings.With(change.Name, change.Value)
	at.refuse(err)
	l.Settings, l.bound.Sets = next, append(l.bound.Sets, change)
	value, _ := next.Get(change.Name) // it has just been set
	return typed(scalar.Text(value))
}
