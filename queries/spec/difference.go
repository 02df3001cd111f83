package spec

import (
	"slices"

	"leat/codecs"
)

// maxDifferences bounds the list of differences.
const maxDifferences = 10

// Differences lists the JSON pointers at which two specs differ, nil if they are equivalent. Both must be valid JSON
// without repeated members. White space and the order of members are ignored, except in "select" and "aggregate", where
// the order determines that of the output.
func Differences(a, b []byte) []string {
	left, _ := readDocument(a)
	right, _ := readDocument(b)
	var d differences
	d.compare(left.root, right.root)
	var pointers []string
	for _, n := range d.nodes[:min(len(d.nodes), maxDifferences)] {
		pointers = append(pointers, n.Pointer())
	}
	return pointers
}

// ChangedMembers lists the names of the top-level members that differ between two specs, by the rules
// of Differences.
func ChangedMembers(a, b []byte) (names []string) {
	left, _ := readDocument(a)
	right, _ := readDocument(b)
	var d differences
	d.compare(left.root, right.root)
	for _, n := range d.nodes {
		names = append(names, n.memberOf(left.root, right.root))
	}
	return slices.Compact(names)
}

// memberOf returns the name of the member of a or b that contains n.
func (n *Node) memberOf(a, b *Node) string {
	for n.Parent != a && n.Parent != b {
		n = n.Parent
	}
	return n.Name
}

// differences collects the innermost nodes at which two documents differ. A node is of the first document, unless only
// the second has it.
type differences struct{ nodes []*Node }

func (d *differences) add(n *Node) { d.nodes = append(d.nodes, n) }

func (d *differences) compare(a, b *Node) {
	if b == nil && a != nil && a.Kind == codecs.Null {
		return // null is the same as a missing member
	}
	if a == nil || b == nil || a.Kind != b.Kind {
		if a == nil {
			a = b
		}
		if a != nil {
			d.add(a)
		}
		return
	}
	switch a.Kind {
	case codecs.Object:
		d.members(a, b)
	case codecs.Array:
		for i := range max(len(a.Children), len(b.Children)) {
			if i >= len(a.Children) || i >= len(b.Children) {
				d.add(a) // the arrays have different lengths
				return
			}
			d.compare(a.Children[i], b.Children[i])
		}
	default:
		if string(codecs.AppendJSON(nil, a.Value.Plain())) != string(codecs.AppendJSON(nil, b.Value.Plain())) {
			d.add(a)
		}
	}
}

func (d *differences) members(a, b *Node) {
	before := len(d.nodes)
	for _, m := range a.Children {
		d.compare(m, b.Member(m.Name))
	}
	for _, m := range b.Children {
		if m.Kind != codecs.Null && a.written(m.Name) == nil {
			d.add(m)
		}
	}
	ordered := a.Parent != nil && a.Parent.isSpec() && (a.Name == "select" || a.Name == "aggregate") ||
		a.Name == "columns" && a.Parent.isTable()
	sameName := func(x, y *Node) bool { return x.Name == y.Name }
	if ordered && len(d.nodes) == before && !slices.EqualFunc(a.Children, b.Children, sameName) {
		d.add(a)
	}
}

// isSpec reports whether a node is a query or one of its stages.
func (n *Node) isSpec() bool {
	with := n.Parent
	return with == nil || with.Name == "with" && with.Parent != nil && with.Parent.Parent == nil
}

// isTable reports whether a node is a member of "tables".
func (n *Node) isTable() bool { return n.Parent != nil && n.Parent.Pointer() == "/tables" }
