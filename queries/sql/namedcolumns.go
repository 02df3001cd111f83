package sql

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"
)

// columnExpecter is a Catalog whose tables depend on the columns that a statement names, as that of a topic with
// several Protobuf messages does.
type columnExpecter interface {
	ExpectColumns(names func() []string)
}

// announceColumns tells the catalog how to find the columns of the table that is looked up next.
func (b *binder) announceColumns(table string) {
	c, ok := b.Catalog.(columnExpecter)
	if !ok {
		return
	}
	statement, views, inView := b.statement, b.viewStatements, b.viewDepth > 0
	c.ExpectColumns(func() []string {
		m := mentions{tables: map[string][]string{}}
		m.walk(reflect.ValueOf(statement))
		if inView {
			clear(m.tables) // any of them may be the view
		}
		for _, view := range views {
			m.walk(reflect.ValueOf(view))
		}
		return m.columnsOf(table)
	})
}

// mentions has the names in some statements, regardless of their scopes.
type mentions struct {
	columns [][]string          // with their qualifiers
	tables  map[string][]string // by alias
	with    []string            // the members of WITH
}

// walk adds all nodes of a part of a parse tree.
func (m *mentions) walk(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() && v.CanInterface() {
			m.add(v.Interface())
			m.walk(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			m.walk(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			m.walk(v.Field(i))
		}
	}
}

func (m *mentions) add(node any) {
	switch n := node.(type) {
	case *ast.ColumnRef:
		m.columns = append(m.columns, identifiers(n.Fields))
	case *ast.JoinExpr:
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

// columnsOf returns the sorted names of all columns, except those whose qualifier stands for another table.
func (m *mentions) columnsOf(table string) (names []string) {
	mayRead := func(name string) bool { return name == table || slices.Contains(m.with, name) }
	for _, path := range m.columns {
		last := len(path) - 1
		if last == 0 || m.tables[path[last-1]] == nil || slices.ContainsFunc(m.tables[path[last-1]], mayRead) {
			names = append(names, path[last])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
