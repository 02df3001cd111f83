package sql

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
)

// Path says what names without a schema mean, and names with a database. Stored statements have the zero value.
type Path struct {
	Schemas  []string // see settings.Values.SearchPath
	Database string   // that of the session; the database "leat" is always known
}

// PathOf returns the path of a session, which may be nil.
func PathOf(session *settings.Values) Path { return Path{session.SearchPath(), session.Database()} }

func (p Path) isDatabase(name string) bool { return name == "leat" || name == p.Database && name != "" }

// Candidates returns the tables that an object may mean. It means the first of them that exists.
func (p Path) Candidates(o Object) []Name {
	switch {
	case o.Database != "":
		whole := Name{o.Database + "." + cmp.Or(o.Schema, settings.PublicSchema), o.Table}
		if p.isDatabase(o.Database) {
			return []Name{whole, o.Name}
		}
		return []Name{whole}
	case !o.Bare || p.Schemas == nil || strings.Contains(o.Table, "."): // "shop.orders" has its schema within the quotes
		return []Name{o.Name}
	}
	names := make([]Name, len(p.Schemas))
	for i, schema := range p.Schemas {
		names[i] = nameIn(schema, o.Table)
	}
	return names
}

// Choose returns the table that an object means. If there is none, it returns the name for the error about that. ok is
// false if the path has no schema.
func (p Path) Choose(o Object, exists func(Name) bool) (_ Name, ok bool) {
	names := p.Candidates(o)
	if len(names) == 0 {
		return o.Name, false
	}
	fallback := names[0]
	if slices.Contains(names, o.Name) {
		fallback = o.Name
	}
	for i, name := range names {
		if i == len(names)-1 && name == fallback || exists(name) {
			return name, true
		}
	}
	return fallback, true
}

func nameIn(schema, table string) Name {
	if schema == settings.PublicSchema {
		schema = ""
	}
	return Name{schema, table}
}

// objectOf returns the object whose name has some parts, of which the first ones may be empty.
func objectOf(at int, parts ...string) Object {
	last := len(parts) - 1
	o := Object{Name: Name{Table: parts[last]}, At: at, Bare: last == 0 || parts[last-1] == ""}
	if !o.Bare {
		o.Name, o.Database = nameIn(parts[last-1], o.Table), strings.Join(parts[:last-1], ".")
	}
	return o
}

// ErrEmptyPath returns the error for a name without a schema if search_path has none either.
func ErrEmptyPath(o Object) error {
	return sqlstate.At(sqlstate.Errorf(sqlstate.UndefinedTable, "relation %q does not exist", o.Table).
		WithHint("search_path is empty, so write the name with its schema."), o.At)
}

// prober is a Catalog that can be asked for a table which need not exist.
type prober interface{ Has(Name) bool }

// currentPath returns the path for the text that is being bound.
func (b *binder) currentPath() Path {
	if b.viewDepth > 0 {
		return Path{}
	}
	return b.Path
}

// findTable returns the table or view that a name in the statement means.
func (b *binder) findTable(v *ast.RangeVar) (*Table, Name) {
	o := objectOf(int(v.Location), v.Catalogname, v.Schemaname, v.Relname)
	if t := b.systemTable(v); t != nil {
		schema, _, _ := strings.Cut(t.Name, ".")
		return t, Name{schema, o.Table}
	}
	b.announceColumns(v.Relname)
	var system *Table
	name, ok := b.currentPath().Choose(o, func(n Name) bool {
		system = b.systemTable(&ast.RangeVar{Schemaname: n.Schema, Relname: n.Table, Location: v.Location})
		p, probes := b.Catalog.(prober)
		return system != nil || probes && p.Has(n)
	})
	isTarget := b.viewDepth == 0 && b.Target != nil && b.Target.At == o.At
	if system == nil && !isTarget {
		if t, name := b.leatView(o, name); t != nil {
			return t, name
		}
	}
	switch {
	case isTarget:
		name = b.Target.Name
	case !ok:
		place(o.At).refuse(ErrEmptyPath(o))
	case o.Bare && name != o.Name:
		b.respell(o.At, scalar.QuoteName(name.Schema)+".")
	case o.Database != "" && name == o.Name:
		b.respell(o.At, "")
	}
	if system != nil {
		return system, name
	}
	t, err := b.Catalog.Table(name)
	place(o.At).refuse(err)
	if b.viewDepth == 0 {
		b.bound.Named = append(b.bound.Named, t)
	}
	return t, name
}

// respell notes that the name at an offset needs a prefix in a stored statement. With "", it loses its database.
func (b *binder) respell(at int, prefix string) {
	if b.viewDepth > 0 {
		return
	}
	if b.bound.respelled == nil {
		b.bound.respelled = map[int]string{}
	}
	b.bound.respelled[at] = prefix
}

// BareTables returns the names of tables in a SELECT that have no schema, except those that a WITH defines.
func (s *Select) BareTables() (list []Object) {
	var with []string
	walk(reflect.ValueOf(s.node), func(node any) {
		switch n := node.(type) {
		case *ast.CommonTableExpr:
			with = append(with, n.Ctename)
		case *ast.RangeVar:
			list = append(list, objectOf(int(n.Location), n.Schemaname, n.Relname))
		case *ast.FuncCall:
			if len(n.Args) > 0 && slices.ContainsFunc(identifiers(n.Funcname), isStreamFunction) {
				if path := identifiers(n.Args[0].GetColumnRef().GetFields()); path != nil {
					list = append(list, objectOf(int(placeOf(n.Args[0])), path...))
				}
			}
		}
	})
	return slices.DeleteFunc(list, func(o Object) bool { return !o.Bare || slices.Contains(with, o.Table) })
}

// WithFullNames returns the text of the SELECT so that it means the same with the zero Path. The text begins at an
// offset in the statement that has been bound.
func (q *Query) WithFullNames(text string, offset int) string {
	var b strings.Builder
	copied := 0
	for _, at := range slices.Sorted(maps.Keys(q.respelled)) {
		b.WriteString(text[copied : at-offset])
		b.WriteString(q.respelled[at])
		copied = at - offset
		if q.respelled[at] == "" {
			copied = afterDot(text, copied)
		}
	}
	return b.String() + text[copied:]
}

func afterDot(text string, offset int) int {
	for t := range sqltext.Tokens(text, offset) {
		if t.Text == "." {
			return t.End()
		}
	}
	return offset
}
