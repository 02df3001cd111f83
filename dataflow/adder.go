package dataflow

import "slices"

// Adder is an Operator that can tell whether its next output consists of new rows only, see Batch.Retracted.
type Adder interface {
	// OnlyAdds reports whether the operator will retract no row before the next source batch. It may assume that earlier
	// operators retract none, and that a Negator gets no more rows at its negated input.
	OnlyAdds() bool
	// Drained reports whether the operator has nothing to emit until it gets more rows.
	Drained() bool
}

// Negator is an Operator that may have an input whose new rows retract rows of its output. For example, a new right
// row of a left join retracts the left rows that had no partner. The operators that feed this input emit before those
// of the other one, so that a first load of both does not make such rows at all.
type Negator interface {
	// Negated returns that input, or -1 if there is none.
	Negated() (input int)
}

// OnlyAdds reports whether no operator will retract a row before the graph gets the next source batch. Operators may
// call it while they process rows that Changes or Advance have caused. During Relieve, the next source batches belong
// to the same changes, so it cannot tell.
func (g *Graph) OnlyAdds() bool {
	if g.onlyFinal || g.early {
		return g.onlyFinal
	}
	for _, n := range g.nodes {
		if !n.holds(Adder.OnlyAdds) {
			return false
		}
		if slices.ContainsFunc(n.negated, func(from int) bool { return !g.nodes[from].holds(Adder.Drained) }) {
			return false
		}
	}
	return true
}

// holds asks the operator of a node a question of Adder. The answer is yes if it emits nothing on its own, and no if it
// does and cannot tell.
func (n *node) holds(question func(Adder) bool) bool {
	op, ok := n.op.(Adder)
	return ok && question(op) || n.can.change == nil && n.can.timers == nil
}

// orderNegated is called for each new node. If its operator is a Negator, it moves the nodes that feed the negated
// input before all others in Graph.order, except for those that an earlier Negator has moved.
func (g *Graph) orderNegated(n *node) {
	op, ok := n.op.(Negator)
	if !ok || op.Negated() < 0 {
		return
	}
	n.negated = g.upTo(n.inputs[op.Negated()])
	var moved, others []int
	for _, at := range g.order[g.ordered:] {
		if _, feeds := slices.BinarySearch(n.negated, at); feeds {
			moved = append(moved, at)
		} else {
			others = append(others, at)
		}
	}
	g.order, g.ordered = slices.Concat(g.order[:g.ordered], moved, others), g.ordered+len(moved)
}

// upTo returns a node and all that feed it, in ascending order.
func (g *Graph) upTo(last int) (list []int) {
	feeds := make([]bool, last+1)
	feeds[last] = true
	for at := last; at >= 0; at-- {
		if !feeds[at] {
			continue
		}
		list = append(list, at)
		for _, from := range g.nodes[at].inputs {
			feeds[from] = true
		}
	}
	slices.Reverse(list)
	return list
}
