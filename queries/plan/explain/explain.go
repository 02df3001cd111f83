// Package explain renders the steps of a plan for people and tools: as JSON, and as a Mermaid flow chart.
package explain

import (
	"slices"

	"leat/codecs"
)

// Node is one step of a plan, as the JSON form shows it.
type Node struct {
	ID     string         `json:"id"`
	Stage  string         `json:"stage,omitempty"` // the name of the step's stage; absent for the main query
	Kind   string         `json:"kind"`
	Text   string         `json:"text"`
	Inputs []string       `json:"inputs"`
	Detail map[string]any `json:"detail,omitempty"` // the step's settings; encoding/json writes them sorted by key
	*Figures
}

// Sorted returns the node with ID rootID and all nodes that it depends on, in topological order: inputs come first.
func Sorted(all []Node, rootID string) (sorted []Node) {
	added := map[string]bool{}
	var add func(id string)
	add = func(id string) {
		if added[id] {
			return
		}
		added[id] = true
		n := all[slices.IndexFunc(all, func(n Node) bool { return n.ID == id })]
		for _, input := range n.Inputs {
			add(input)
		}
		sorted = append(sorted, n)
	}
	add(rootID)
	return sorted
}

// JSON returns a plan as {"name", "nodes": [{"id", "kind", "text", "inputs", "detail"}]}. Equal plans give equal bytes.
func JSON(name string, nodes []Node) []byte {
	text, _ := codecs.MarshalJSON(struct {
		Name  string `json:"name"`
		Nodes []Node `json:"nodes"`
	}{name, nodes}) // strings, integers and maps of them can always be encoded
	return text
}
