package dataflow

import "errors"

// OnlyFinal is for a bounded run in which Changes is never called. An operator then emits changes only with the last
// watermark, when all before it are done, or if it is a backlogged Queuer. So if Queuers emit only final rows, no row
// is ever retracted, and no expression sees a row that is not a part of the result of its step.
func (g *Graph) OnlyFinal() { g.onlyFinal = true }

// Ender is an Operator that needs to know when one of its inputs has ended, although the others may not have.
type Ender interface {
	// EndInput says that no more rows come at an input. It may be called repeatedly.
	EndInput(input int)
}

// end tells the successors of a node that it has emitted its last row.
func (g *Graph) end(n *node) {
	for _, to := range n.enders {
		g.nodes[to.node].op.(Ender).EndInput(to.input)
	}
}

// Unsaved is embedded in a Stateful operator for runs that no other one continues. Its state is counted, but not
// written.
type Unsaved struct{}

// Snapshot implements Stateful.
func (Unsaved) Snapshot(*StateWriter) {}

// BeginRewrite implements Stateful.
func (Unsaved) BeginRewrite() {}

// Rewrite implements Stateful.
func (Unsaved) Rewrite(*StateWriter) (done bool) { return true }

// Restore implements Stateful.
func (Unsaved) Restore(StateEntry) error { return errors.New("its state is never saved") }

// ChangedBytes implements Stateful.
func (Unsaved) ChangedBytes() int64 { return 0 }
