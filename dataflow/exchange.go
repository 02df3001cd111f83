package dataflow

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"leat/dataflow/keyed"
)

// Receiver is an Operator whose state is divided by key among several owners. If Divide has returned more than one
// owner, the graph passes each batch to Route and then to Receive, instead of Process.
type Receiver interface {
	Divider
	// Route does the part of Process that needs no state, and emits nothing. It sets the hash of each row that it leaves
	// selected, usually by Routes.Add. It may add columns, reject rows, and return ErrLargeBatch.
	//
	// Route may be called on a copy of the operator that has no state and has not been divided, long before Receive. It
	// may be called concurrently for different sources, and at the same time as Receive for another source.
	Route(input int, b *Batch, r *Routes, out Emitter) error
	// Receive adds the selected rows of a batch to the state of their owner. It is called concurrently for the owners
	// that have rows in the batch, and for one batch at a time. The owners share the columns and the routes, and must
	// not change them. Receive may count and reject rows, but emits nothing. Any error ends the job.
	Receive(owner, input int, b *Batch, r *Routes, out Emitter) error
}

// Finisher is a Receiver whose owners need something from each other before they can finish a batch, such as numbers
// in the order of all rows.
type Finisher interface {
	// Finish is called for each batch, also one without rows, after all calls of Receive for it and before any for the
	// next batch. It may call Workers.Each, and count and reject rows, but emits nothing. Any error ends the job.
	Finish(input int, b *Batch, r *Routes, out Emitter) error
}

// ProcessAlone implements Operator.Process for a Receiver with one owner. r is memory for the source of the batch.
func ProcessAlone(op Receiver, input int, b *Batch, r *Routes, out Emitter) error {
	r.reset(b.Rows)
	if err := op.Route(input, b, r, out); err != nil {
		return err
	}
	return op.Receive(0, input, b, r, out)
}

// Parcel is a batch that has been routed, on its way to the owners of its rows.
type Parcel struct {
	To     Receiver
	Input  int
	Batch  *Batch
	Routes *Routes
}

// Owned returns the selected rows of an owner, in ascending order.
func (p *Parcel) Owned(owner int) []int32 { return p.Routes.owned[owner] }

// Exchange takes rows to the owners of their keys. It is safe for concurrent use.
type Exchange interface {
	// Deliver returns when each owner has received its rows. What the owners have counted and rejected is then passed to
	// out, in the order of the rows. After an error the state of the operator is undefined.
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

// report passes the receipts of all owners on.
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
	batch                             Batch // with the rows of the owner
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

// send passes a batch that has been routed to the exchange.
func (g *Graph) send(to edge, b *Batch, routes *Routes) error {
	n := g.nodes[to.node]
	p := Parcel{To: n.can.receiver, Input: to.input, Batch: b, Routes: routes}
	return g.exchange.Deliver(&p, &n.ports[b.Source+1])
}
