package relation

// Facts are what code outside the tree needs to know about an operation, and cannot tell from the Properties of its
// rows. Each operation declares its own, so such code does not have to list the kinds of nodes.
type Facts struct {
	// Combines means that the output rows are pairs or groups of input rows, or the winners of a comparison among them. So
	// they belong to no partition, and a partition that is ahead of the others affects them.
	Combines bool
	// CrossesWindows means that an output row may depend on records with other event times. So a record also affects
	// later windows than its own.
	CrossesWindows bool
	// Timed means that the rows depend on now().
	Timed bool
}

// Facts returns the facts that hold for n or for any node below it in its stage.
func (n *Node) Facts() Facts {
	if n.beginsChain() {
		return n.Op.facts()
	}
	var all Facts
	for _, in := range n.Inputs {
		all = all.or(in.Facts())
	}
	return all.or(n.Op.facts())
}

func (f Facts) or(other Facts) Facts {
	return Facts{
		Combines:       f.Combines || other.Combines,
		CrossesWindows: f.CrossesWindows || other.CrossesWindows,
		Timed:          f.Timed || other.Timed,
	}
}
