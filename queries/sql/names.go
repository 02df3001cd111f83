package sql

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/internal/lists"
	"leat/internal/suggest"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// field is a column as a statement names it.
type field struct {
	name  string
	value *scalar.Expr
	// folds means that the name also matches in lower case, as that of a member in JSON does.
	folds bool
	// unmerged marks a column of USING whose join has ON in the explicit text, see boundJoin.needsOn.
	unmerged bool
	at       place // of an output
	item     *item // of an input; for a column of USING, that of the left side
}

// item is a table, a subquery or a function in FROM.
type item struct {
	schema, name string
	fields       []field
	key          []*scalar.Expr // its primary key; nil if it has none
	isValue      bool           // it is a function with one column, for which its name can stand
	records      scannedRecords
}

// newItem returns an item that owns fields.
func newItem(name string, fields []field) *item {
	it := &item{name: name, fields: fields}
	for i := range fields {
		fields[i].item, fields[i].unmerged = it, false
	}
	return it
}

// names are the names that some items of FROM define.
type names struct {
	items  []*item
	fields []field // those without the name of an item, in the order of *
}

func valuesOf(fields []field) []*scalar.Expr {
	values := make([]*scalar.Expr, len(fields))
	for i, f := range fields {
		values[i] = f.value
	}
	return values
}

// and returns the names of two lists of items.
func (n names) and(other names) names {
	return names{slices.Concat(n.items, other.items), slices.Concat(n.fields, other.fields)}
}

// matching returns the indexes of the fields with a name.
func matching(fields []field, name string) (found []int) {
	var folded []int
	for i, f := range fields {
		if f.name == name {
			found = append(found, i)
		} else if f.folds && strings.EqualFold(f.name, name) && strings.ToLower(name) == name {
			folded = append(folded, i)
		}
	}
	if found == nil {
		return folded
	}
	return found
}

// item returns the item with a name, which may begin with a schema, and its level. It returns nil if there is none.
func (l *level) item(name []string, at place) (*item, *level) {
	schema, table := strings.Join(name[:len(name)-1], "."), name[len(name)-1]
	matches := func(it *item) bool { return it.name == table && (schema == "" || it.schema == schema) }
	for owner := l; owner != nil; owner = owner.outer {
		if i := slices.IndexFunc(owner.names.items, matches); i >= 0 {
			if slices.ContainsFunc(owner.names.items[i+1:], matches) {
				at.fail(sqlstate.AmbiguousAlias, "table reference %q is ambiguous", table)
			}
			return owner.names.items[i], owner
		}
	}
	if len(name) == 3 && l.currentPath().isDatabase(name[0]) {
		l.respell(int(at), "")
		return l.item(name[1:], at)
	}
	return nil, nil
}

// qualified returns the fields of the item that a reference like t.a or t.* names, and its level.
func (l *level) qualified(path []string, at place) ([]field, *level) {
	it, owner := l.item(path[:len(path)-1], at)
	if it != nil {
		return it.fields, owner
	}
	table := path[len(path)-2]
	err := sqlstate.Errorf(sqlstate.UndefinedTable, "missing FROM-clause entry for table %q", table)
	var known []string
	for _, it := range l.names.items {
		if it.name != "" {
			known = append(known, it.name)
		}
	}
	if matching(l.names.fields, table) != nil {
		err = err.WithHint("Read a field of a jsonb column with %s->>'%s'.", table, path[len(path)-1])
	} else if known != nil {
		err = err.WithHint("This part of the statement can name %s.", listOf(known))
	}
	at.refuse(err)
	return nil, nil
}

// star returns the fields that * or t.* stands for. ok is false for other nodes.
func (l *level) star(n *ast.Node) (_ expansion, ok bool) {
	ref := n.GetColumnRef()
	if ref == nil || ref.Fields[len(ref.Fields)-1].GetAStar() == nil {
		return expansion{}, false
	}
	l.bound.HasStar = true
	fields, owner, at := l.names.fields, l, place(ref.Location)
	if len(ref.Fields) > 1 {
		fields, owner = l.qualified(identifiers(ref.Fields), at)
	} else if l.names.items == nil {
		at.fail(sqlstate.SyntaxError, "SELECT * with no tables specified is not valid")
	}
	l.Spend(len(fields))
	fields = slices.Clone(fields)
	for i := range fields {
		fields[i] = owner.read(fields[i], at)
	}
	return expansion{ref: ref, at: at, owner: owner, fields: fields}, true
}

// column resolves the name of a column.
func (l *level) column(ref *ast.ColumnRef) field {
	if f, ok := l.boundColumn(ref, false); ok {
		return f
	}
	path, at := identifiers(ref.Fields), place(ref.Location)
	name, fields, owner := path[len(path)-1], l.names.fields, l
	if len(path) > 1 {
		fields, owner = l.qualified(path, at)
	}
	var known []field
	for {
		l.Spend(len(fields) / 8)
		if found := matching(fields, name); len(found) == 1 {
			l.recordColumn(path, fields[found[0]], owner, at)
			return owner.read(fields[found[0]], at)
		} else if found != nil {
			at.refuse(sqlstate.Errorf(sqlstate.AmbiguousColumn, "column reference %q is ambiguous", name).
				WithHint("Write it with the name of its table, or give the columns different names with AS."))
		}
		known, owner = append(known, fields...), owner.outer
		if owner == nil || len(path) > 1 {
			break
		}
		fields = owner.names.fields
	}
	if it, owner := l.item(path, at); it != nil && it.isValue {
		return owner.read(field{name: name, value: it.fields[0].value}, at)
	} else if it != nil || name == "" {
		at.unsupported("a whole row as a value", "Name its columns, as in jsonb_build_object('id', t.id) or count(t.id).")
	}
	at.refuse(undefinedColumn(path, known))
	return field{}
}

// read notes that an expression names a field of this level.
func (l *level) read(f field, at place) field {
	l.reads++
	f.at = at
	if l.written != nil {
		f.value = l.writtenColumn(f)
	}
	if l.clause.aggregates {
		l.grouping.named = append(l.grouping.named, f)
	}
	return f
}

func undefinedColumn(path []string, known []field) error {
	err := sqlstate.Errorf(sqlstate.UndefinedColumn, "column %q does not exist", strings.Join(path, "."))
	var names []string
	for _, f := range known {
		names = append(names, f.name)
	}
	if names == nil {
		return err
	}
	return err.WithHint("The columns are %s%s", listOf(names), cmp.Or(suggest.DidYouMean(path[len(path)-1], names), "."))
}

// listOf returns the first of some names, for a hint.
func listOf(names []string) string { return lists.Brief(names, 20) }

// nameOf returns the name that Postgres gives an output without AS. A weak name gives way to the type of a cast.
func nameOf(n *ast.Node) (name string, weak bool) {
	switch n := n.GetNode().(type) {
	case *ast.Node_ColumnRef:
		return lastName(n.ColumnRef.Fields), false
	case *ast.Node_FuncCall:
		return lastName(n.FuncCall.Funcname), false
	case *ast.Node_AIndirection:
		if field := lastName(n.AIndirection.Indirection); field != "" {
			return field, false
		}
		return nameOf(n.AIndirection.Arg)
	case *ast.Node_CollateClause:
		return nameOf(n.CollateClause.Arg)
	case *ast.Node_TypeCast:
		return nameOr(n.TypeCast.Arg, lastName(n.TypeCast.TypeName.Names))
	case *ast.Node_CaseExpr:
		return nameOr(n.CaseExpr.Defresult, "case")
	case *ast.Node_AArrayExpr:
		return "array", false
	case *ast.Node_CoalesceExpr:
		return "coalesce", false
	case *ast.Node_GroupingFunc:
		return "grouping", false
	case *ast.Node_MinMaxExpr:
		return strings.ToLower(strings.TrimPrefix(n.MinMaxExpr.Op.String(), "IS_")), false
	case *ast.Node_SqlvalueFunction:
		return strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(n.SqlvalueFunction.Op.String(), "SVFOP_"), "_N")), false
	case *ast.Node_AExpr:
		if n.AExpr.Kind == ast.A_Expr_Kind_AEXPR_NULLIF {
			return "nullif", false
		}
	case *ast.Node_SubLink:
		switch n.SubLink.SubLinkType {
		case ast.SubLinkType_EXISTS_SUBLINK:
			return "exists", false
		case ast.SubLinkType_ARRAY_SUBLINK:
			return "array", false
		case ast.SubLinkType_EXPR_SUBLINK:
			return firstOutput(n.SubLink.Subselect.GetSelectStmt()), false
		}
	}
	return "?column?", true
}

func nameOr(n *ast.Node, otherwise string) (name string, weak bool) {
	if name, weak = nameOf(n); weak {
		name = otherwise
	}
	return name, weak
}

// firstOutput returns the name of the first column of a SELECT, or "" if it comes from *.
func firstOutput(s *ast.SelectStmt) string {
	for s.Larg != nil {
		s = s.Larg
	}
	if len(s.TargetList) == 0 {
		return "column1"
	}
	name, _ := nameOf(s.TargetList[0].GetResTarget().Val)
	return cmp.Or(s.TargetList[0].GetResTarget().Name, name)
}

func lastName(path []*ast.Node) string { return path[len(path)-1].GetString_().GetSval() }

// builtinName returns the name of a function or an operator without the schema of the built-in ones.
func builtinName(path []*ast.Node) string {
	return strings.TrimPrefix(strings.Join(identifiers(path), "."), "pg_catalog.")
}
