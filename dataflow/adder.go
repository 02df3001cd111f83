package dataflow

// Adder is an Operator that can tell whether its next output consists of new rows only, see Batch.TakenBack.
type Adder interface {
	// OnlyAdds reports whether the operator will take back no row before it gets the next source batch, provided that
	// earlier operators take back none.
	OnlyAdds() bool
}

// OnlyAdds reports whether no operator will take back a row before the graph gets the next source batch. Operators may
// call it while they process rows that Changes or Advance have caused.
//
// An operator that emits nothing on its own cannot take back a row unless it gets such a row.
func (g *Graph) OnlyAdds() bool {
	for _, n := range g.nodes {
		if n.can.change == nil && n.can.timers == nil {
			continue
		}
		if op, ok := n.op.(Adder); !ok || !op.OnlyAdds() {
			return false
		}
	}
	return true
}
