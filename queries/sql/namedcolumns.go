package sql

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"
)

// Usage is what the text of a statement says about one of its tables.
type Usage struct {
	Columns    []string // the names that may be its columns
	RecordType string   // the value that the conditions require of record_type(); "" if there is none, or several
	InView     bool
}

// columnExpecter is a Catalog whose tables depend on the columns that a statement names, as that of a topic with
// several Protobuf messages does.
type columnExpecter interface {
	ExpectColumns(usage func() Usage)
}

// announceColumns tells the catalog how to find the columns of the table that is looked up next.
func (b *binder) announceColumns(table string) {
	c, ok := b.Catalog.(columnExpecter)
	if !ok {
		return
	}
	statement, views, inView := b.statement, b.viewStatements, b.viewDepth > 0
	c.ExpectColumns(func() Usage {
		m := mentions{tables: map[string][]string{}}
		walk(reflect.ValueOf(statement), m.add)
		if inView {
			clear(m.tables) // any of them may be the view
		}
		for _, view := range views {
			walk(reflect.ValueOf(view), m.add)
		}
		u := Usage{Columns: m.namesOf(table, m.columns), InView: inView}
		if types := m.namesOf(table, m.types); len(types) == 1 {
			u.RecordType = types[0]
		}
		return u
	})
}

// mentions has the names in some statements, regardless of their scopes.
type mentions struct {
	columns [][]string          // with their qualifiers
	types   [][]string          // the required values of record_type(), qualified by its argument
	tables  map[string][]string // by alias
	with    []string            // the members of WITH
}

// walk visits all nodes of a part of a parse tree, each before its children.
func walk(v reflect.Value, visit func(node any)) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() && v.CanInterface() {
			visit(v.Interface())
			walk(v.Elem(), visit)
		}
	case reflect.Slice:
		for i := range v.Len() {
			walk(v.Index(i), visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			walk(v.Field(i), visit)
		}
	}
}

func (m *mentions) add(node any) {
	switch n := node.(type) {
	case *ast.ColumnRef:
		m.columns = append(m.columns, identifiers(n.Fields))
	case *ast.SelectStmt:
		m.addCondition(n.WhereClause)
	case *ast.JoinExpr:
		m.addCondition(n.Quals)
		for _, name := range identifiers(n.UsingClause) {
			m.columns = append(m.columns, []string{name})
		}
	case *ast.RangeVar:
		alias := cmp.Or(n.Alias.GetAliasname(), n.Relname)
		m.tables[alias] = append(m.tables[alias], n.Relname)
	case *ast.CommonTableExpr:
		m.with = append(m.with, n.Ctename)
	}
}

// addCondition adds the conjuncts of the form record_type() = 'name'. condition may be nil.
func (m *mentions) addCondition(condition *ast.Node) {
	if and := condition.GetBoolExpr(); and.GetBoolop() == ast.BoolExprType_AND_EXPR {
		for _, arg := range and.Args {
			m.addCondition(arg)
		}
	}
	e := condition.GetAExpr()
	if e.GetKind() != ast.A_Expr_Kind_AEXPR_OP || !slices.Equal(identifiers(e.Name), []string{"="}) {
		return
	}
	call := cmp.Or(e.Lexpr.GetFuncCall(), e.Rexpr.GetFuncCall())
	name := cmp.Or(e.Lexpr.GetAConst(), e.Rexpr.GetAConst()).GetSval().GetSval()
	if name == "" || !slices.Equal(identifiers(call.GetFuncname()), []string{"record_type"}) {
		return
	}
	var qualifier []string
	if len(call.Args) == 1 {
		qualifier = identifiers(call.Args[0].GetColumnRef().GetFields())
	}
	m.types = append(m.types, append(qualifier, name))
}

// namesOf returns the sorted last names of paths, except those whose qualifier stands for another table.
func (m *mentions) namesOf(table string, paths [][]string) (names []string) {
	mayRead := func(name string) bool { return name == table || slices.Contains(m.with, name) }
	for _, path := range paths {
		last := len(path) - 1
		if last == 0 || m.tables[path[last-1]] == nil || slices.ContainsFunc(m.tables[path[last-1]], mayRead) {
			names = append(names, path[last])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
