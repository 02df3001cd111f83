package api

import "fmt"

// BrokenLink is one direction of a link between two live nodes, on which calls fail or have failed recently.
type BrokenLink struct {
	From string `json:"from"`
	To   string `json:"to"`
	Down bool   `json:"down"` // false if it works again, but is not steady yet
}

// String returns a sentence about the link for an operator.
func (l BrokenLink) String() string {
	if l.Down {
		return fmt.Sprintf("node %s cannot reach node %s, although other nodes can", l.From, l.To)
	}
	return fmt.Sprintf("the link from node %s to node %s has failed recently", l.From, l.To)
}
