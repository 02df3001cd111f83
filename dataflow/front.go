package dataflow

import (
	"errors"

	"leat/dataflow/keyed"
)

// Stateless is an Operator of which any copy can process any source batch. It emits at most one batch for each. In a
// Front, that has to stay valid until its next call, see Keeps.
type Stateless interface {
	// Stateless marks the operator, and does nothing.
	Stateless()
}

// Keeps reports whether an operator runs in a Front, which keeps what it emits after Process has returned.
func Keeps(out Emitter) bool {
	p, ok := out.(*port)
	return ok && p.graph.front != nil
}

// Front does the part of the work for a source batch that needs no state, so that several workers can do it for
// different batches while the graph processes earlier ones. It passes the batch through a copy of the graph, as far as
// the operators are Stateless and the path does not fork. If the next operator is a Receiver, it also routes the rows.
//
// A Front holds one batch at a time, and is used by one goroutine at a time.
type Front struct {
	of, copy *Graph

	// Where the batch has stopped. batch is nil if nothing of it is left to do.
	batch  *Batch
	node   int     // that has emitted it
	routes *Routes // nil unless it has been routed
}

// NewFront returns a front of g. copy is a new graph with the same nodes, which then belongs to the front.
func (g *Graph) NewFront(copy *Graph) *Front {
	f := &Front{of: g, copy: copy}
	copy.front = f
	return f
}

// Prepare begins to process a source batch. It may be called at the same time as any method of the graph, and has no
// effect on it.
func (f *Front) Prepare(b *Batch, sink Sink) error {
	f.batch, f.routes = nil, nil
	return f.copy.Process(b, sink)
}

// Finish does the rest of Graph.Process for the prepared batch, under the same rules. sink has to be that of Prepare.
func (f *Front) Finish(sink Sink) (err error) {
	g, b := f.of, f.batch
	f.batch = nil
	if b == nil {
		return nil
	}
	defer keyed.Recover(&err)
	g.sinks[b.Source+1] = sink
	from := g.nodes[f.node]
	if f.routes == nil {
		defer sink.Enter(sink.Enter(from.step))
		return from.ports[b.Source+1].pass(from.outputs, b)
	}
	to := from.outputs[0]
	defer sink.Enter(sink.Enter(g.nodes[to.node].step))
	g.admit(b)
	return g.send(to, b, f.routes)
}

// stopsAt reports whether the copy must not pass a batch on to these successors of a node.
func (f *Front) stopsAt(outputs []edge) bool {
	if len(outputs) != 1 {
		return len(outputs) > 1
	}
	_, passes := f.copy.nodes[outputs[0].node].op.(Stateless)
	return !passes
}

var errSecondBatch = errors.New("a stateless operator has emitted a second batch")

// keep keeps a batch that a node of the copy emits for Finish.
func (f *Front) keep(from *port, b *Batch) error {
	if f.batch != nil {
		return errSecondBatch
	}
	f.batch, f.node = b, from.node
	outputs := f.copy.nodes[from.node].outputs
	to := outputs[0]
	owners, n := f.of.nodes[to.node].owners, f.copy.nodes[to.node]
	if len(outputs) > 1 || owners <= 1 {
		return nil
	}
	sink := *from.sink
	defer sink.Enter(sink.Enter(n.step))
	f.copy.admit(b)
	routes, err := n.route(to.input, b, owners)
	f.routes = routes
	return err
}
