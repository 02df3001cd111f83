package relation

import (
	"slices"

	"leat/codecs"
)

// A retraction has the members of its row that are computed from the key alone. The functions in this file are called
// for a Stage, or for the node before it.

// fixedColumns returns the columns that stay the same when a row is replaced: its key, and the end of its window unless
// that is a session. They belong to the Selected rows.
func (n *Node) fixedColumns() (fixed []Canonical) {
	for _, c := range n.Selected().Key {
		fixed = append(fixed, n.Canonical(c.ID))
	}
	if a, _ := Find[Aggregate](n); a.Window.Fixed() {
		fixed = append(fixed, n.Canonical(a.End.ID))
	}
	return fixed
}

// FixedMembers reports, for each of the Members, whether a retraction has its value.
func (n *Node) FixedMembers() (fixed []bool) {
	all, columns := n.WholePairs() || n.Numbered(), n.fixedColumns()
	changes := func(id ColumnID) bool { return !slices.Contains(columns, n.Canonical(id)) }
	for _, name := range n.Members {
		e, _ := n.Value(codecs.MemberPath(name)) // each member has one
		fixed = append(fixed, all || !slices.ContainsFunc(e.Reads(), changes))
	}
	return fixed
}

// WholePairs reports whether the rows are whole joined rows of tables. A retraction has the last ones.
func (n *Node) WholePairs() bool {
	pr, _ := Find[Project](n)
	joins, _ := n.Joins()
	return pr.Outputs == nil && n.OverTables() && !n.Grouped &&
		slices.ContainsFunc(joins, func(j *Node) bool { return !j.Op.(Join).Type.Filters() })
}

// Numbered reports whether the rows are those of a stream that are told apart by RowNumber alone. They never change, so
// a retraction has all of their members.
func (n *Node) Numbered() bool {
	key := n.Selected().Identity()
	return len(key) == 1 && key[0].Hidden && key[0].Name == RowNumber
}
