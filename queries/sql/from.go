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

// from is a part of a FROM clause that has been bound.
type from struct {
	names
	rows *logical.Node
	// order is that of the rows of its subqueries and functions. Postgres keeps it, and statements rely on that, as in
	// SELECT array_agg(x) FROM (SELECT … ORDER BY x) s.
	order []scalar.SortKey
}

// named is a member of WITH or a view. All references to it share its rows.
type named struct {
	result
	read bool // a name has referred to this member of WITH
}

// maxViewDepth is how deeply views may be nested.
const maxViewDepth = 32

func (l *level) fromList(list []*ast.Node) (all from) {
	if list == nil {
		return from{rows: l.Unit()}
	}
	all = l.fromItem(list[0], names{})
	for _, n := range list[1:] {
		next := l.fromItem(n, all.names)
		rows := l.Join(relation.Inner, all.rows, next.rows)
		all = all.beside(next, placeOf(n))
		all.rows = rows
	}
	return all
}

// beside returns the names and the order of two joined parts.
func (f from) beside(other from, at place) from {
	for _, it := range other.items {
		if it.name != "" && slices.ContainsFunc(f.items, func(earlier *item) bool {
			return earlier.name == it.name && (earlier.schema == it.schema || earlier.schema == "" || it.schema == "")
		}) {
			at.refuse(sqlstate.Errorf(sqlstate.DuplicateAlias, "table name %q specified more than once", it.name).
				WithHint("Give one of them another name with AS."))
		}
	}
	return from{names: f.and(other.names), order: slices.Concat(f.order, other.order)}
}

// fromItem binds an element of FROM. lateral has the names of those before it.
func (l *level) fromItem(n *ast.Node, lateral names) from {
	l.names, l.clause = names{}, clause{name: "FROM"}
	switch node := n.Node.(type) {
	case *ast.Node_RangeVar:
		if node.RangeVar.Relname == "" { // only OnConflict.Rows makes such a name
			return l.conflicts(node.RangeVar)
		}
		return l.aliased(l.table(node.RangeVar), node.RangeVar.Alias, logical.BindsAlias, place(node.RangeVar.Location))
	case *ast.Node_RangeSubselect:
		if node.RangeSubselect.Lateral {
			l.names = lateral
		}
		s := node.RangeSubselect.Subquery.GetSelectStmt()
		return l.projected(l.query(s, l)).item("").as(node.RangeSubselect.Alias, startOf(s))
	case *ast.Node_RangeFunction:
		l.names = lateral
		return l.tableFunction(node.RangeFunction)
	case *ast.Node_JoinExpr:
		j := node.JoinExpr
		return l.aliased(l.join(j, lateral), j.Alias, logical.BindsJoinAlias, placeOf(j.Rarg))
	case *ast.Node_RangeTableSample:
		placeOf(n).unsupported("TABLESAMPLE", "Filter the rows instead, as in WHERE id % 100 = 0.")
	}
	placeOf(n).unsupported("this kind of table", "Use jsonb_array_elements() to make rows of a document.")
	return from{}
}

// projected returns a result whose fields and sort keys are new columns, and whose rows have no others.
func (b *binder) projected(r result) result {
	var op logical.Project
	r.fields, r.order = slices.Clone(r.fields), slices.Clone(r.order)
	for i, f := range r.fields {
		o := b.output(f)
		op.Outputs, r.fields[i].value = append(op.Outputs, o), o.Column
	}
	for i, k := range r.order {
		o := b.Output(k.Expr)
		op.Outputs, r.order[i].Expr = append(op.Outputs, o), o.Column
	}
	r.rows = b.New(op, r.rows)
	return r
}

// item returns a result whose fields are columns as an item of FROM.
func (r result) item(name string) from {
	return from{names{[]*item{newItem(name, r.fields)}, r.fields}, r.rows, r.order}
}

// as applies an alias, which may be nil.
func (f from) as(alias *ast.Alias, at place) from {
	if alias == nil {
		return f
	}
	it := newItem(alias.Aliasname, renamed(f.fields, alias.Aliasname, identifiers(alias.Colnames), at))
	if len(f.items) == 1 {
		it.key = f.items[0].key
		it.records = f.items[0].records
	}
	f.names = names{[]*item{it}, it.fields}
	return f
}

// renamed gives the first fields of a table other names.
func renamed(fields []field, table string, columns []string, at place) []field {
	if len(columns) > len(fields) {
		at.fail(sqlstate.InvalidColumnReference, "table %q has %d columns available but %d columns specified", table,
			len(fields), len(columns))
	}
	fields = slices.Clone(fields)
	for i, name := range columns {
		fields[i].name, fields[i].folds = name, fields[i].folds && name == fields[i].name
	}
	return fields
}

// define binds the members of WITH.
func (l *level) define(with *ast.WithClause) {
	if with == nil {
		return
	}
	l.with = map[string]*named{}
	for i := 0; with.Recursive && i < len(with.Ctes); i++ {
		l.with[with.Ctes[i].GetCommonTableExpr().Ctename] = nil
	}
	for _, n := range with.Ctes {
		cte := n.GetCommonTableExpr()
		s, at := cte.Ctequery.GetSelectStmt(), place(cte.Location)
		if s == nil {
			at.unsupported("a statement in WITH that writes rows", "Send it as a statement of its own.")
		}
		if l.with[cte.Ctename] != nil {
			at.fail(sqlstate.DuplicateAlias, "WITH query name %q specified more than once", cte.Ctename)
		}
		var r result
		if with.Recursive {
			r = l.recursive(cte)
		} else {
			r = l.query(s, l)
		}
		r.fields = renamed(r.fields, cte.Ctename, identifiers(cte.Aliascolnames), at)
		l.with[cte.Ctename] = l.shared(r)
	}
}

func (b *binder) shared(r result) *named {
	r = b.projected(r)
	r.rows = b.New(logical.Share{}, r.rows)
	return &named{result: r}
}

// table binds the name of a table, a view or a member of WITH.
func (l *level) table(v *ast.RangeVar) from {
	at := place(v.Location)
	for outer := l; outer != nil && v.Schemaname == ""; outer = outer.outer {
		if cte, defined := outer.with[v.Relname]; cte != nil {
			cte.read = true
			return l.projected(cte.result).item(v.Relname)
		} else if defined {
			at.unsupported("recursion", "Use generate_series() to count, or join the table once for each level.")
		}
	}
	t, name := l.findTable(v)
	var r result
	if t.View != "" {
		r = l.projected(l.view(t, at).result)
	} else {
		for _, c := range t.Columns {
			r.fields = append(r.fields, field{name: c.Name, value: l.Column(c.Name, l.columnType(c)), folds: true})
		}
		alias := cmp.Or(v.Alias.GetAliasname(), name.Table)
		r.rows = l.New(logical.Scan{Use: Use{Table: t}, Alias: alias, Columns: valuesOf(r.fields), At: int(at)})
	}
	records := scannedRecords{table: t, fields: r.fields}
	r.fields = slices.Clip(r.fields[:len(r.fields)-t.Hidden])
	f := r.item(name.Table)
	f.items[0].records = records
	f.items[0].schema = cmp.Or(name.Schema, "public")
	for _, i := range t.Key {
		f.items[0].key = append(f.items[0].key, r.fields[i].value)
	}
	return f
}

// view binds the statement of a view. Its errors are reported at the name of the view.
func (b *binder) view(t *Table, at place) *named {
	if v, begun := b.views[t]; v != nil {
		return v
	} else if begun || b.viewDepth == maxViewDepth {
		at.refuse(logical.TooComplex("view %q reads itself, or views are nested more than %d deep", t.Name, maxViewDepth))
	}
	b.views[t] = nil
	b.viewDepth++
	nowAt := b.nowAt
	outer := b.stored
	b.stored = &viewText{text: t.View, bindings: t.Bindings}
	r, err := b.bindText(t.View)
	b.stored = outer
	if cause := sqlstate.As(err); cause != nil {
		err = sqlstate.Errorf(cause.Code, "in view %q, %s", t.Name, cause.Message).WithHint("%s", cause.Hint)
	}
	at.refuse(err)
	if b.nowAt != nowAt {
		b.nowAt = int(at)
	}
	b.viewDepth--
	var columns []string
	for _, c := range t.Columns {
		columns = append(columns, c.Name)
	}
	r.fields = renamed(r.fields, t.Name, columns, at)
	b.views[t] = b.shared(r)
	return b.views[t]
}

func (b *binder) bindText(text string) (_ result, err error) {
	defer logical.Recover(&err)
	b.Spend(len(text))
	if s := b.Session; s != nil {
		defer func(outer scalar.Literals) { s.Literals = outer }(s.Literals)
		s.Literals = scalar.StoredLiterals
	}
	node := logical.Must(ParseSelect(text)).node
	b.viewStatements = append(b.viewStatements, node)
	return b.query(node, nil), nil
}
