package dataflow

import "slices"

// afterHolders returns the place in g.order after the last Holder, 0 if there is none.
func (g *Graph) afterHolders() int {
	for at, i := range slices.Backward(g.order) {
		if g.nodes[i].can.holder != nil {
			return at + 1
		}
	}
	return 0
}

// ActsAfterHolders reports whether the graph has a Holder, and an operator after the last one that acts on watermarks.
func (g *Graph) ActsAfterHolders() bool {
	after := g.afterHolders()
	return after > 0 && slices.ContainsFunc(g.order[after:], func(i int) bool { return g.nodes[i].can.timers != nil })
}

// AdvanceHolders is like Advance for the operators up to the last Holder. The others get its rows, but keep their
// watermarks until the next call of Advance.
func (g *Graph) AdvanceHolders(w Time, sink Sink) (done, moved bool, err error) {
	return g.advance(g.order[:g.afterHolders()], w, sink)
}
