package sql

import (
	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// systemTable returns the table of pg_catalog or information_schema with a name, or nil.
func (b *binder) systemTable(v *ast.RangeVar) *Table {
	t, err := b.System.Table(v.Schemaname, v.Relname)
	if place(v.Location).refuse(err); t != nil {
		b.systemTables++
	}
	return t
}

// castTo is scalar.Cast, and also looks up the object for a cast to regclass and the like.
func (b *binder) castTo(e *scalar.Expr, to sqltype.Type, at place) *scalar.Expr {
	if !to.IsReference() {
		return at.check(scalar.Cast(e, to))
	}
	found := at.check(b.System.Call(to.Base.Name(), e))
	if e.Op == scalar.OpConstant { // an unknown name is an error even if no row needs it
		_, err := found.Eval()
		at.refuse(err)
	}
	return found
}

// lasting returns a value with a type that a result can have.
func lasting(e *scalar.Expr) *scalar.Expr {
	if e.Type.IsTransient() {
		return logical.Must(scalar.Cast(e, sqltype.Type{Base: sqltype.Text, Array: e.Type.Array}))
	}
	return typed(e)
}
