package dataflow

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"leat/dataflow/keyed"
)

// Receiver is an Operator whose state is partitioned by key. Each partition of the state is called an owner, and owners
// run in parallel. If Divide has returned more than one owner, the graph passes each batch to Route and then to
// Receive, instead of to Process.
type Receiver interface {
	Divider
	// Route does the stateless part of Process, and emits nothing. It sets the key hash in r for each row that remains
	// selected, usually with Routes.Add. It may add columns, reject rows, and return ErrLargeBatch.
	//
	// Route may be called on a copy of the operator that has no state and has not been divided, long before Receive. It
	// may be called concurrently for different sources, and at the same time as Receive for another source.
	Route(input int, b *Batch, r *Routes, out Emitter) error
	// Receive adds the selected rows of b to the state of owner. It is called for one batch at a time, concurrently for
	// all owners that have rows in the batch. The owners share the columns of b and the routes r, and must not modify
	// them. Receive may count and reject rows, but emits nothing. Any error ends the job.
	Receive(owner, input int, b *Batch, r *Routes, out Emitter) error
}

// Finisher is a Receiver that needs a further step after all owners have received a batch, because it combines their
// results, for example to number the rows in their overall order.
type Finisher interface {
	// Finish is called for every batch, even an empty one, after all its calls of Receive and before those for the next
	// batch. It may call Workers.Each, and count and reject rows, but emits nothing. Any error ends the job.
	Finish(input int, b *Batch, r *Routes, out Emitter) error
}

// ProcessAlone implements Operator.Process for a Receiver with one owner. r is scratch memory for the routes of b, and
// must not be in use for another source.
func ProcessAlone(op Receiver, input int, b *Batch, r *Routes, out Emitter) error {
	r.reset(b.Rows)
	if err := op.Route(input, b, r, out); err != nil {
		return err
	}
	return op.Receive(0, input, b, r, out)
}

// Parcel is a routed batch, together with the operator and the input that it is addressed to.
type Parcel struct {
	To     Receiver
	Input  int
	Batch  *Batch
	Routes *Routes
}

// Owned returns the indexes of the selected rows that belong to owner, in ascending order.
func (p *Parcel) Owned(owner int) []int32 { return p.Routes.owned[owner] }

// Exchange delivers each row to the owner of its key. It is safe for concurrent use.
type Exchange interface {
	// Deliver blocks until each owner has received its rows. It then reports the owners' counters and rejected rows to
	// out, the latter in row order. After an error, the state of the operator is undefined.
	Deliver(p *Parcel, out Emitter) error
}

// LocalExchange is the Exchange among owners that share the memory of one process. It copies no rows.
type LocalExchange struct {
	workers Workers

	mu       sync.Mutex // held for a whole delivery
	receipts []receipt  // by owner
	rejects  []reject
	failed   bool // an owner has failed, perhaps in the middle of a change
}

// NewLocalExchange returns an exchange with an owner for each worker.
func NewLocalExchange(w Workers) *LocalExchange {
	return &LocalExchange{workers: w, receipts: make([]receipt, w.Len())}
}

// Deliver implements Exchange.
func (x *LocalExchange) Deliver(p *Parcel, out Emitter) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.failed {
		return ErrInterrupted
	}
	err := x.workers.Each(len(x.receipts), len(p.Batch.Selected), func(owner int) (err error) {
		defer keyed.Recover(&err)
		r := &x.receipts[owner]
		*r = receipt{rejects: r.rejects[:0]}
		if len(p.Owned(owner)) == 0 {
			return nil
		}
		r.batch = *p.Batch
		r.batch.Selected = p.Owned(owner)
		err = p.To.Receive(owner, p.Input, &r.batch, p.Routes, r)
		r.batch = Batch{}
		return err
	})
	if err != nil {
		x.failed = !errors.Is(err, ErrFull)
		return err
	}
	x.report(p.Batch, out)
	if op, ok := p.To.(Finisher); ok {
		return op.Finish(p.Input, p.Batch, p.Routes, out)
	}
	return nil
}

// report passes the summed counters and the rejected rows of all owners to out.
func (x *LocalExchange) report(b *Batch, out Emitter) {
	var sum receipt
	x.rejects = x.rejects[:0]
	for i := range x.receipts {
		r := &x.receipts[i]
		sum.filtered, sum.used, sum.unnested = sum.filtered+r.filtered, sum.used+r.used, sum.unnested+r.unnested
		sum.waiting, sum.lateWindows = sum.waiting+r.waiting, sum.lateWindows+r.lateWindows
		x.rejects = append(x.rejects, r.rejects...)
	}
	out.Filtered(sum.filtered)
	out.Used(sum.used)
	out.Unnested(sum.unnested)
	out.Waiting(sum.waiting)
	out.LateWindows(sum.lateWindows)
	slices.SortStableFunc(x.rejects, func(r, other reject) int { return cmp.Compare(r.row, other.row) })
	for _, r := range x.rejects {
		if r.late {
			out.Late(b, r.row, r.start, r.end)
		} else {
			out.Dead(b, r.row, r.reason)
		}
	}
}

// receipt is the Emitter of an owner. It records what the owner does with its rows of one batch.
type receipt struct {
	batch                             Batch // a copy in which only the owner's rows are selected
	filtered, used, unnested, waiting int
	lateWindows                       int64
	rejects                           []reject
}

// reject is a late row or a dead letter.
type reject struct {
	row        int
	late       bool
	start, end Time
	reason     string
}

func (r *receipt) Emit(*Batch) error   { panic("an operator emits rows in Receive") }
func (r *receipt) Filtered(rows int)   { r.filtered += rows }
func (r *receipt) Used(rows int)       { r.used += rows }
func (r *receipt) Unnested(rows int)   { r.unnested += rows }
func (r *receipt) Waiting(rows int)    { r.waiting += rows }
func (r *receipt) LateWindows(n int64) { r.lateWindows += n }
func (r *receipt) Full() bool          { return false }

func (r *receipt) Late(_ *Batch, row int, start, end Time) {
	r.rejects = append(r.rejects, reject{row: row, late: true, start: start, end: end})
}

func (r *receipt) Dead(_ *Batch, row int, reason string) {
	r.rejects = append(r.rejects, reject{row: row, reason: reason})
}

// process passes a batch to the operator of a node, through the exchange if its state is divided.
func (g *Graph) process(to edge, b *Batch) error {
	n := g.nodes[to.node]
	if n.owners <= 1 {
		return n.op.Process(to.input, b, &n.ports[b.Source+1])
	}
	routes, err := n.route(to.input, b, n.owners)
	if err != nil {
		return err
	}
	return g.send(to, b, routes)
}

// route calls Receiver.Route. The result is valid until the next call for the same source.
func (n *node) route(input int, b *Batch, owners int) (*Routes, error) {
	out := &n.ports[b.Source+1]
	if out.routes == nil {
		out.routes = &Routes{}
	}
	out.routes.reset(b.Rows)
	if err := n.can.receiver.Route(input, b, out.routes, out); err != nil {
		return nil, err
	}
	out.routes.split(b.Selected, owners)
	return out.routes, nil
}

// send passes a routed batch to the exchange.
func (g *Graph) send(to edge, b *Batch, routes *Routes) error {
	n := g.nodes[to.node]
	p := Parcel{To: n.can.receiver, Input: to.input, Batch: b, Routes: routes}
	return g.exchange.Deliver(&p, &n.ports[b.Source+1])
}
