package relation

import "slices"

// Replace returns stages in which some nodes have been replaced, and leaves the given ones as they are. It calls
// replace once for each node, after those for its inputs. replace returns the node itself, or another one with the same
// column IDs and properties, so that the expressions and the properties of later nodes remain valid.
func Replace(stages []*Node, replace func(*Node) *Node) []*Node {
	done := map[*Node]*Node{}
	var visit func(n *Node) *Node
	visit = func(n *Node) *Node {
		if done[n] == nil {
			next := *n
			next.Inputs = slices.Clone(n.Inputs)
			for i, in := range n.Inputs {
				next.Inputs[i] = visit(in)
			}
			done[n] = replace(&next)
		}
		return done[n]
	}
	replaced := make([]*Node, len(stages))
	for i, stage := range stages {
		replaced[i] = visit(stage)
	}
	return replaced
}
