package sql

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/logical"
	"leat/queries/sql/sqlstate"
)

// This file records and applies the bindings of * and of column lists. See bindings.go. A * follows the columns of its
// tables, unless that moves an output that is used by position, or repeats the name of another output.

// expansion is a * with the fields that it has by the usual rules.
type expansion struct {
	ref    *ast.ColumnRef
	at     place // of the *, or of the name in TABLE t
	owner  *level
	fields []field
	start  int // the index of the first field among the outputs
}

// boundOutputs applies the bindings of the stars among the outputs of a SELECT.
func (l *level) boundOutputs(s *ast.SelectStmt, outputs []field, stars []expansion) []field {
	if l.stored == nil || stars == nil {
		return outputs
	}
	uses := map[string]int{}
	for _, f := range outputs {
		uses[strings.ToLower(f.name)]++
	}
	fits := func(f field) bool { // GROUP BY covers a new column only through the primary key
		return uses[strings.ToLower(f.name)] == 1 && (s.GroupClause == nil || f.item != nil && f.item.key != nil)
	}
	for _, x := range slices.Backward(stars) {
		if x.at < 0 {
			x.at = firstPlace(s.FromClause[0])
		}
		if l.stored.isNew() {
			use := l.stored.recording.positional[s]
			if use.count > 0 || len(s.TargetList) > 1 || len(l.names.items) != 1 || s.GroupClause != nil ||
				s.FromClause[0].GetJoinExpr() != nil {
				l.recordStar(x, use)
			}
		}
		outputs = slices.Replace(outputs, x.start, x.start+len(x.fields), l.boundStar(x, fits)...)
	}
	return outputs
}

// boundRow returns the fields of a * in a row or in VALUES.
func (l *level) boundRow(x expansion) []field {
	if l.stored.isNew() && l.stored.recording.fixesOperands {
		l.recordStar(x, positionalUse{count: allPositions})
	}
	return l.boundStar(x, func(field) bool { return true })
}

func (l *level) recordStar(x expansion, use positionalUse) {
	l.stored.record(Binding{
		Kind: logical.BindsStar, At: int(x.at), Columns: x.owner.names.identify(x.fields...),
		Fixed: min(max(use.count-x.start, 0), len(x.fields)+1), Aliases: use.aliases,
	})
}

// boundStar returns the fields of a *. fits reports whether it may gain a field.
func (l *level) boundStar(x expansion, fits func(field) bool) (fields []field) {
	b := l.stored.binding(logical.BindsStar, x.at)
	if b == nil {
		return x.fields
	}
	found := withRenamed(x.owner.names.locate(x.fields, b.Columns), x.fields, b.Fixed)
	var chosen []int
	for i, at := range found[:min(b.Fixed, len(found))] {
		if at < 0 {
			x.at.columnGone(b.Columns[i].Name)
		}
		chosen = append(chosen, at)
	}
	if !isIdentity(chosen) || b.Fixed > len(found) && len(found) != len(x.fields) {
		l.stored.overridden = "the positions of the columns of *"
	}
	for i := 0; i < len(x.fields) && b.Fixed <= len(found); i++ {
		f, was := x.fields[i], slices.Index(found, i)
		if was >= b.Fixed || was < 0 && fits(f) && !slices.Contains(b.Aliases, f.name) {
			chosen = append(chosen, i)
		}
	}
	for _, i := range chosen {
		fields = append(fields, x.fields[i])
	}
	isUnmerged := func(f field) bool { return f.unmerged }
	if len(fields) != len(x.fields) || !isIdentity(chosen) || slices.ContainsFunc(fields, isUnmerged) {
		l.spellStar(x, fields)
	}
	return fields
}

func (l *level) spellStar(x expansion, fields []field) {
	if fields == nil {
		x.at.lostMeaning(sqlstate.UndefinedColumn, "none of the columns of * is left")
	}
	var list []string
	for _, f := range fields {
		list = append(list, l.spell(f, f.name, x.owner, x.at))
	}
	if x.ref.Location < 0 {
		l.stored.replaceTableKeyword(x.at, "SELECT "+strings.Join(list, ", ")+" FROM")
	} else {
		l.stored.replaceName(x.ref, strings.Join(list, ", "))
	}
}

func isIdentity(indexes []int) bool {
	for i, at := range indexes {
		if i != at {
			return false
		}
	}
	return true
}

// withRenamed completes the first count results of locate: a missing column has been renamed if a new one has its
// position. At the end of a table, that may just as well be a dropped and an added column, so it does not count.
func withRenamed(found []int, fields []field, count int) []int {
	for i := 0; i < min(count, len(found), len(fields)); i++ {
		it := fields[i].item
		if found[i] >= 0 || slices.Contains(found, i) || it == nil {
			continue
		}
		isTable := it.records.table != nil && it.records.table.View == ""
		if !isTable || slices.ContainsFunc(found, func(at int) bool { return at > i && fields[at].item == it }) {
			found[i] = i
		}
	}
	return found
}

// aliased is like from.as for a table or a join. It refuses a view if the column list would rename other columns.
func (l *level) aliased(f from, alias *ast.Alias, kind logical.BindingKind, at place) from {
	if count := len(alias.GetColnames()); count > 0 && count <= len(f.fields) {
		l.stored.record(Binding{Kind: kind, At: int(at), Columns: f.identify(f.fields[:count]...)})
		b := l.stored.binding(kind, at)
		if b != nil && !isIdentity(withRenamed(f.locate(f.fields, b.Columns), f.fields, count)) {
			at.lostMeaning(sqlstate.InvalidColumnReference, "the column list of %q would rename other columns than before",
				alias.Aliasname)
		}
	}
	return f.as(alias, at)
}
