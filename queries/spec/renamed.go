package spec

import (
	"slices"

	"leat/codecs"
	"leat/internal/usertext"
)

// Renamed returns a spec in which the query from is called to, both in "name" and in sources. SQL, comments and white
// space stay the same. The result is nil if text is not a spec.
func Renamed(text []byte, from, to string) []byte {
	plain := usertext.PlainJSON(text)
	doc, _ := readDocument(plain)
	if doc.root == nil || len(plain) != len(text) {
		return nil
	}
	with := doc.root.Member("with")
	isStage := with != nil && with.Member(from) != nil
	var visit func(n *Node)
	visit = func(n *Node) {
		for _, child := range slices.Backward(n.Children) { // so that the remaining offsets stay valid
			visit(child)
		}
		names := n.Name == "name" && n.Parent == doc.root || n.Name == "query" && !isStage && n.Parent.isInput()
		if names && n.Kind == codecs.String && n.Value.Str == from {
			text = slices.Concat(text[:n.start], codecs.AppendJSONString(nil, to), text[n.start+len(doc.excerpt(n)):])
		}
	}
	visit(doc.root)
	return text
}

// isInput reports whether n lies within "source" or "join" of a query or a stage, and is not a row of constants.
func (n *Node) isInput() bool {
	switch {
	case n.isSpec() || n.Name == "values":
		return false
	case n.Parent.isSpec():
		return n.Name == "source" || n.Name == "join"
	}
	return n.Parent.isInput()
}
