package spec

import (
	"slices"

	"leat/internal/lists"
	"leat/queries/sql/sqltext"
)

// Reworded returns a stored spec with the field "sql" of another one, if the two statements differ only in comments,
// white space and the case of words. Otherwise it returns the stored spec itself. Both have to be valid.
func Reworded(stored, other []byte) []byte {
	left, _ := readDocument(stored)
	right, _ := readDocument(other)
	a, b := left.root.Member("sql"), right.root.Member("sql")
	if a == nil || b == nil || !sqltext.Same(a.lines(), b.lines()) {
		return stored
	}
	return slices.Concat(stored[:a.start], []byte(right.excerpt(b)), stored[a.start+len(left.excerpt(a)):])
}

// SQLOf returns the statement of a valid spec, "" if it has none.
func SQLOf(text []byte) string {
	doc, _ := readDocument(text)
	if n := doc.root.Member("sql"); n != nil {
		return n.lines()
	}
	return ""
}

// lines returns a text, or the texts in a list.
func (n *Node) lines() string {
	return lists.Join(n.oneOrMore(), "\n", func(line *Node) string { return line.Value.Str })
}
