package sql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/internal/lists"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// This file records and applies the bindings of column names and joins. See bindings.go.

// identify returns the stored form of some fields of n.
func (n names) identify(fields ...field) (columns []logical.BoundColumn) {
	for _, f := range fields {
		columns = append(columns, logical.BoundColumn{Item: slices.Index(n.items, f.item), Name: f.name})
	}
	return columns
}

// locate returns the index in fields of each stored column, or -1. A name may have changed its case, as it does when
// a topic is declared.
func (n names) locate(fields []field, columns []logical.BoundColumn) []int {
	present, indexes := n.identify(fields...), slices.Repeat([]int{-1}, len(columns))
	for _, same := range []func(a, b string) bool{func(a, b string) bool { return a == b }, strings.EqualFold} {
		for i, c := range columns {
			if indexes[i] >= 0 {
				continue
			}
			indexes[i] = slices.IndexFunc(present, func(p logical.BoundColumn) bool {
				return p.Item == c.Item && same(p.Name, c.Name)
			})
			if indexes[i] >= 0 {
				present[indexes[i]].Name = "" // a subquery may have a name twice
			}
		}
	}
	return indexes
}

// lostMeaning refuses a view whose bindings cannot be applied.
func (p place) lostMeaning(code, format string, args ...any) {
	p.refuse(sqlstate.Errorf(code, format, args...).
		WithHint("The columns of its tables have changed. Define the view again with CREATE OR REPLACE VIEW."))
}

func (p place) columnGone(name string) {
	p.lostMeaning(sqlstate.UndefinedColumn, "column %q does not exist", name)
}

// recordColumn records that a name refers to a field of owner, unless it could never refer to another one.
func (l *level) recordColumn(path []string, f field, owner *level, at place) {
	if !l.stored.isNew() {
		return
	}
	b, items := Binding{Kind: logical.BindsColumn, At: int(at), Columns: owner.names.identify(f)}, 0
	for up, outer := 0, l; outer != nil; up, outer = up+1, outer.outer {
		items += len(outer.names.items)
		if outer == owner {
			b.Up = up
		}
	}
	if len(path) == 1 && items > 1 || f.name != path[len(path)-1] {
		l.stored.record(b)
	}
}

// boundColumn resolves a name by its binding. ok is false if it has none. shadowed says that an output has the name,
// and would take precedence.
func (l *level) boundColumn(ref *ast.ColumnRef, shadowed bool) (_ field, ok bool) {
	at := place(ref.Location)
	b := l.stored.binding(logical.BindsColumn, at)
	if b == nil {
		return field{}, false
	}
	path, owner := identifiers(ref.Fields), l
	for range b.Up {
		owner = owner.outer
	}
	fields, name := owner.names.fields, path[len(path)-1]
	if len(path) > 1 {
		fields, owner = l.qualified(path, at)
	}
	l.Spend(len(fields) / 8)
	found := owner.names.locate(fields, b.Columns)
	if found[0] < 0 {
		at.columnGone(name)
	}
	f := fields[found[0]]
	if shadowed || !isOnly(fields, name, f) || len(path) == 1 && !l.resolvesTo(name, f) {
		l.stored.overridden = fmt.Sprintf("the name %q", name)
		l.stored.replaceName(ref, l.spell(f, name, owner, at))
	}
	return owner.read(f, at), true
}

// isOnly reports whether f is the only one of fields that a name matches.
func isOnly(fields []field, name string, f field) bool {
	found := matching(fields, name)
	return len(found) == 1 && fields[found[0]].value == f.value && !fields[found[0]].unmerged
}

// resolvesTo reports whether an unqualified name refers to f by the usual rules.
func (l *level) resolvesTo(name string, f field) bool {
	for l != nil && matching(l.names.fields, name) == nil {
		l = l.outer
	}
	return l != nil && isOnly(l.names.fields, name, f)
}

// spell returns a reference to the field f of owner, with the name of its table if possible. It prefers the column
// name written to f.name, from which it may differ in case.
func (l *level) spell(f field, written string, owner *level, at place) string {
	for _, name := range []string{written, f.name} {
		for _, it := range owner.names.items {
			if it.name == "" || !isOnly(it.fields, name, f) {
				continue
			}
			path := []string{it.name}
			if slices.ContainsFunc(owner.names.items, func(other *item) bool { return other != it && other.name == it.name }) {
				path = []string{it.schema, it.name}
			}
			if visible, _ := l.item(path, at); visible == it {
				return lists.Join(append(path, name), ".", scalar.QuoteName)
			}
		}
	}
	if !l.resolvesTo(f.name, f) {
		at.lostMeaning(sqlstate.AmbiguousColumn, "column reference %q is ambiguous", written)
	}
	return scalar.QuoteName(f.name)
}

// groupsByInput reports whether an element of GROUP BY is the name of an input column. Such a name wins over that of
// an output, unless the column is newer than the view.
func (l *level) groupsByInput(n *ast.Node, outputs []field) bool {
	name, ref := bareName(n), n.GetColumnRef()
	isInput := matching(l.names.fields, name) != nil
	if l.stored == nil || name == "" {
		return isInput
	}
	switch found := matching(outputs, name); {
	case found == nil:
	case !isInput:
		l.stored.record(Binding{Kind: logical.BindsOutput, At: int(ref.Location)})
	case l.stored.binding(logical.BindsOutput, place(ref.Location)) != nil:
		l.stored.overridden = fmt.Sprintf("the name %q", name)
		l.stored.replaceName(ref, strconv.Itoa(found[0]+1))
		return false
	}
	return isInput
}

// boundJoin has the columns that USING or NATURAL compares.
type boundJoin struct {
	using []string
	pairs []field // the left and the right field for each of using; nil if they are found by name
	// needsOn means that a side has one of the names twice, so that the explicit text has to use ON.
	needsOn bool
}

// joinColumns returns the columns that a join compares by name. l.names has those of both sides.
func (l *level) joinColumns(j *ast.JoinExpr, left, right from) boundJoin {
	usual := boundJoin{using: commonNames(j, left, right)}
	if l.stored == nil || !j.IsNatural && usual.using == nil {
		return usual
	}
	at, sides := firstPlace(j.Rarg), [2][]field{left.fields, right.fields}
	b := l.stored.binding(logical.BindsJoin, at)
	if b == nil {
		l.recordJoin(usual.using, sides, at)
		return usual
	}
	var kept boundJoin
	for i, found := range l.names.locate(l.names.fields, b.Columns) {
		if found < 0 {
			at.columnGone(b.Columns[i].Name)
		}
		f := l.names.fields[found]
		if i%2 == 0 && j.IsNatural {
			kept.using = append(kept.using, f.name)
		} else if i%2 == 0 {
			kept.using = append(kept.using, usual.using[i/2])
		}
		kept.pairs = append(kept.pairs, f)
		kept.needsOn = kept.needsOn || !isOnly(sides[i%2], kept.using[i/2], f)
	}
	if kept.needsOn || !slices.Equal(kept.using, usual.using) {
		l.stored.overridden = "the condition of a join"
		l.stored.replaceJoinCondition(at, j.IsNatural, l.spellJoin(j, kept, at))
	}
	return kept
}

func (l *level) recordJoin(using []string, sides [2][]field, at place) {
	b := Binding{Kind: logical.BindsJoin, At: int(at)}
	for _, name := range using {
		for _, side := range sides {
			for _, i := range matching(side, name) { // merge refuses all but one match
				b.Columns = append(b.Columns, l.names.identify(side[i])...)
			}
		}
	}
	l.stored.record(b)
}

// spellJoin returns the USING or the ON for a join.
func (l *level) spellJoin(j *ast.JoinExpr, kept boundJoin, at place) string {
	switch {
	case kept.using == nil:
		return "ON true"
	case !kept.needsOn:
		return "USING (" + lists.Join(kept.using, ", ", scalar.QuoteName) + ")"
	case j.Alias != nil || j.JoinUsingAlias != nil:
		at.lostMeaning(sqlstate.AmbiguousColumn, "a common column name appears more than once in a side of a join")
	}
	var conditions []string
	for i, name := range kept.using {
		conditions = append(conditions, l.spell(kept.pairs[2*i], name, l, at)+" = "+l.spell(kept.pairs[2*i+1], name, l, at))
	}
	return "ON " + strings.Join(conditions, " AND ")
}
