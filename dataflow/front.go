package dataflow

import (
	"errors"

	"leat/dataflow/keyed"
)

// Stateless is an Operator without state, so any copy of it can process any source batch. It emits at most one batch
// for each input batch. If it runs in a Front, the emitted batch must stay valid until the operator is called again;
// see Keeps.
type Stateless interface {
	// Stateless marks the operator, and does nothing.
	Stateless()
}

// Keeps reports whether out belongs to a Front, which retains the emitted batch after Process has returned.
func Keeps(out Emitter) bool {
	p, ok := out.(*port)
	return ok && p.graph.front != nil
}

// Front runs the stateless first operators of a graph on a source batch. Several workers can thus prepare different
// batches while the graph processes earlier ones. The batch passes through a copy of the graph until it reaches a fork
// or an operator that is not Stateless. If that operator is a Receiver, the Front also routes the rows.
//
// A Front holds one batch at a time, and is used by one goroutine at a time.
type Front struct {
	of, copy *Graph

	// The point at which Prepare has stopped. batch is nil if there is nothing left for Finish to do.
	batch  *Batch
	node   int     // the node that emitted batch
	routes *Routes // nil unless batch has been routed
}

// NewFront returns a Front for g. copy must be a new graph with the same nodes, and the Front takes ownership of it.
func (g *Graph) NewFront(copy *Graph) *Front {
	f := &Front{of: g, copy: copy}
	copy.front = f
	return f
}

// Prepare runs the stateless operators on b. It does not affect the original graph, and may be called concurrently with
// any of its methods.
func (f *Front) Prepare(b *Batch, sink Sink) error {
	f.batch, f.routes = nil, nil
	return f.copy.Process(b, sink)
}

// Finish passes the prepared batch through the rest of the original graph. The rules of Graph.Process apply. sink must
// be the one that was passed to Prepare.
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

// stopsAt reports whether Prepare must stop at a node that has the given outputs.
func (f *Front) stopsAt(outputs []edge) bool {
	if len(outputs) != 1 {
		return len(outputs) > 1
	}
	_, passes := f.copy.nodes[outputs[0].node].op.(Stateless)
	return !passes
}

var errSecondBatch = errors.New("a stateless operator has emitted a second batch")

// keep saves b, which a node of the copy has emitted, for Finish. It routes b if the next operator has several owners.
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
