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
	return d.pointers
}

// ChangedMembers lists the names of the top-level members that differ between two specs, by the rules
// of Differences.
func ChangedMembers(a, b []byte) []string {
	left, _ := readDocument(a)
	right, _ := readDocument(b)
	return changedMembers(left.root, right.root, false)
}

// ChangedButForPace is like ChangedMembers for two parsed queries or stages, but ignores paceMembers in the sources
// and deliveryMembers in the sink.
func ChangedButForPace(a, b *Node) []string { return changedMembers(a, b, true) }

// paceMembers only decide how the watermark moves from now on. It never goes back when they change, so the state of a
// query does not depend on them.
var paceMembers = []string{"idle_timeout", "idle_advance", "max_ahead"}

// deliveryMembers lists, by kind of sink, the members that only affect how the next batches are delivered. The sink
// keeps its position when they change.
var deliveryMembers = map[string][]string{
	"files":   {"every", "max_bytes"},
	"kafka":   {"delivery"},
	"webhook": {"webhook", "headers", "secret_env", "batch"},
}

// isDelivery reports whether n is one of deliveryMembers, or a part of one.
func (n *Node) isDelivery() bool {
	sink := n.Parent
	if sink == nil {
		return false
	}
	if sink.Name != "sink" || sink.Parent.Parent != nil {
		return sink.isDelivery()
	}
	return slices.ContainsFunc(sink.given(), func(kind *Node) bool {
		return slices.Contains(deliveryMembers[kind.Name], n.Name)
	})
}

func changedMembers(left, right *Node, anyPace bool) (names []string) {
	for _, m := range left.Children {
		d := differences{anyPace: anyPace && slices.Contains([]string{"source", "join", "tables", "sink"}, m.Name)}
		d.compare(m, right.Member(m.Name))
		if d.pointers != nil {
			names = append(names, m.Name)
		}
	}
	for _, m := range right.Children {
		if m.Kind != codecs.Null && left.written(m.Name) == nil && !(anyPace && m.onlyPace()) {
			names = append(names, m.Name)
		}
	}
	return names
}

type differences struct {
	pointers []string
	anyPace  bool // paceMembers and deliveryMembers may differ
}

func (d *differences) add(n *Node) {
	if d.anyPace && n.onlyPace() {
		return
	}
	if d.anyPace && (slices.Contains(paceMembers, n.Name) && n.Parent.Member("topic") != nil || n.isDelivery()) {
		return
	}
	if len(d.pointers) < maxDifferences {
		d.pointers = append(d.pointers, n.Pointer())
	}
}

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
	before := len(d.pointers)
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
	if ordered && len(d.pointers) == before && !slices.EqualFunc(a.Children, b.Children, sameName) {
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

// onlyPace reports whether a node is "tables", or a part of it, and has nothing but paceMembers.
func (n *Node) onlyPace() bool {
	if n.isTable() || n.Pointer() == "/tables" {
		return !slices.ContainsFunc(n.given(), func(m *Node) bool { return !m.onlyPace() })
	}
	return n.Parent != nil && n.Parent.isTable() && slices.Contains(paceMembers, n.Name)
}
