package dataflow

// Step is a step of a plan as shown to users: some consecutive nodes whose rows, time and state are counted together.
// The sink of the graph counts the rows and the time by the index of the step.
type Step struct {
	Name       string
	StateBytes int64 // memory that the state of its operators takes
	Watermark  Time  // watermark of its output

	CountedInputs int // see UnmatchedCounter
}

// Begin starts a step: nodes that are added after this call belong to it.
func (g *Graph) Begin(step string) { g.step = g.number(step) }

// LeaveBy counts the output rows of a node as passing through another step, which has no node of its own.
func (g *Graph) LeaveBy(node int, step string) { g.nodes[node].exit = g.number(step) }

func (g *Graph) number(step string) int {
	for i, name := range g.steps {
		if name == step {
			return i
		}
	}
	g.steps = append(g.steps, step)
	return len(g.steps) - 1
}

// EntryStep returns the index of the step that the batches of a source partition enter.
func (g *Graph) EntryStep(source int) int { return g.nodes[g.entries[source]].step }

// Steps returns all steps in order of their index. The first stands for everything outside the graph.
func (g *Graph) Steps() []Step {
	list := make([]Step, len(g.steps))
	for i, name := range g.steps {
		list[i].Name = name
	}
	for _, n := range g.nodes {
		list[n.step].Watermark, list[n.exit].Watermark = n.mark, n.mark
		list[n.step].StateBytes += n.stateBytes()
		if c, ok := n.op.(UnmatchedCounter); ok {
			list[n.step].CountedInputs = c.CountedInputs()
		}
	}
	return list
}

// emit calls rows, which makes the operator emit results without an input batch, and attributes the work to the
// operator's step.
func (n *node) emit(sink Sink, rows func() (done bool, err error)) (done bool, err error) {
	before := sink.Enter(n.step)
	done, err = rows()
	sink.Enter(before)
	if n.can.drops != nil {
		if dropped := n.can.drops.Withheld(); dropped > 0 && n.exit != n.step {
			sink.Passed(n.step, n.exit, dropped)
		}
	}
	return done, err
}
