package sql

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/logical"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// systemTable returns the table of pg_catalog or information_schema with a name, or nil.
func (b *binder) systemTable(v *ast.RangeVar) *Table {
	t, err := b.System.Table(v.Schemaname, v.Relname)
	place(v.Location).refuse(err)
	if t != nil {
		b.constantTables++
	}
	return t
}

// leatView returns the view of leat_catalog that an object means, or nil. chosen is the result of Path.Choose. Users
// may have tables in a schema of that name, so a view is found only where the name would otherwise be an error.
func (b *binder) leatView(o Object, chosen Name) (*Table, Name) {
	names := b.currentPath().Candidates(o)
	at := slices.IndexFunc(names, func(n Name) bool { return pgcatalog.IsLeatView(n.Schema, n.Table) })
	if p, probes := b.Catalog.(prober); at < 0 || !probes || p.Has(chosen) {
		return nil, chosen
	}
	t, err := b.System.LeatView(pgcatalog.LeatView(o.Table))
	place(o.At).refuse(err)
	b.constantTables++
	if o.Bare {
		b.respell(o.At, names[at].Schema+".")
	} else if o.Database != "" {
		b.respell(o.At, "")
	}
	return t, names[at]
}

// castTo is scalar.Cast, and also looks up the object for a cast to regclass and the like.
func (b *binder) castTo(e *scalar.Expr, to sqltype.Type, at place) *scalar.Expr {
	isNull := e.Op == scalar.OpConstant && e.Value.IsNull()
	if !to.Element().IsReference() || to.Array && (e.Type == to || isNull) {
		return at.check(scalar.Cast(e, to))
	}
	function := to.Base.Name()
	if to.Array {
		from := sqltype.OID
		if e.Type.Is(sqltype.Unknown) || e.Type.Element().IsText() {
			from = sqltype.Text
		}
		function, e = "_"+function, at.check(scalar.Cast(e, sqltype.Of(from).ArrayOf()))
	}
	found := at.check(b.System.Call(function, e))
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
