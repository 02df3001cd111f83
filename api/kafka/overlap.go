package kafka

import (
	"cmp"
	"hash/maphash"
	"math"
	"sync"
	"sync/atomic"

	"leat/api/gate"
	"leat/codecs/recordbatch"
	"leat/log/bus"
)

// maxOverlapping is how many Produce requests of a connection are stored at the same time. Java's client has up to five
// without an answer.
const maxOverlapping = 5

// maxOverlappingSmall replaces maxOverlapping for a small request while there is memory to spare. librdkafka sends one
// for each partition, and these should share a raft commit.
const maxOverlappingSmall = 128

// maxExtraOverlapping limits the requests beyond maxOverlapping on all connections together. Their goroutines are not
// charged to a budget while they wait for a client that reads slowly.
const maxExtraOverlapping = 1024

// maxOverlappedBatches is how many batches a request may have and still overlap with others.
const maxOverlappedBatches = 1024

// overlapped is a Produce request that is stored while further ones are received. Its answer comes after those to
// earlier requests.
type overlapped struct {
	// batches has the batch for each partition by a hash, because an idle connection keeps it. A collision only makes a
	// batch wait.
	batches map[uint64]*progress
	done    chan struct{}
	isSmall bool // see smallRequest

	turn   <-chan struct{} // done of the request before; nil if there is none
	next   atomic.Pointer[overlapped]
	ready  atomic.Bool // it has a response, which it is going to write
	unsent []byte      // earlier responses; the request before sets it before turn is closed
}

// progress is how far a batch has come. The next batch of the connection for the same partition waits for it.
type progress struct {
	next   bus.Producer  // of the batch that continues this one
	queued chan struct{} // closed when later appends get behind it, or when it is done
	done   chan struct{} // closed when it has its outcome, and so have all batches before it

	setQueued, setDone func() // may be called several times
}

func newProgress(records []byte) *progress {
	p := &progress{queued: make(chan struct{}), done: make(chan struct{})}
	p.setQueued = sync.OnceFunc(func() { close(p.queued) })
	p.setDone = sync.OnceFunc(func() {
		p.setQueued()
		close(p.done)
	})
	p.next.ID, p.next.Epoch, p.next.Sequence = recordbatch.Producer(records)
	p.next.Sequence = (p.next.Sequence + recordbatch.Count(records)) & math.MaxInt32
	return p
}

// continuedBy reports whether the partition refuses a batch of a producer unless it has stored this one.
func (p *progress) continuedBy(producer *bus.Producer) bool {
	return producer != nil && producer.Sequence != 0 &&
		p.next == bus.Producer{ID: producer.ID, Epoch: producer.Epoch, Sequence: producer.Sequence}
}

// awaitEarlier waits until the earlier batches of the connection for the same partition have their outcome.
func (b *pending) awaitEarlier() {
	if b.earlier != nil {
		<-b.earlier.done
	}
}

// finish lets the next batch for the partition go on.
func (b *pending) finish() {
	b.awaitEarlier()
	if b.progress != nil {
		b.progress.setDone()
	}
}

// awaitQueued waits until the batches before those of the request are queued. From then on they need no more memory, so
// the request can take memory and then wait for them.
func (q *produceRequest) awaitQueued() {
	for i := range q.batches {
		if earlier := q.batches[i].earlier; earlier != nil {
			<-earlier.queued
		}
	}
}

// isPipelined reports whether a small request is likely to overlap with another one. A lone request is cheaper without
// a goroutine of its own.
func (c *conn) isPipelined() bool {
	return len(c.overlapping) > 0 || !c.seesNext() || c.server.config.Node.Distant() || c.hasNext()
}

// makeRoom waits until a request of a size may overlap with the earlier ones. If it returns true, the request counts in
// Server.extraOverlapping.
func (c *conn) makeRoom(r *call, size int) (extra bool) {
	if size <= smallRequest && len(c.overlapping) >= maxOverlapping {
		c.await(maxOverlappingSmall - 1)
		// The limit on connections bounds the free bytes of only a few requests each, so this one gets none.
		needed := int64(gate.FreeBytes + size + workerBytes)
		taken := r.requestMemory.TakeSpare(needed)
		if c.server.extraOverlapping.Add(1) <= maxExtraOverlapping && taken == needed {
			return true
		}
		c.server.extraOverlapping.Add(-1)
		r.requestMemory.Give(taken)
	}
	c.await(maxOverlapping - 1)
	return false
}

// overlap answers a request in the background, if it is a Produce request and is not a lone small one. Its batches are
// put behind those of earlier requests for the same partitions, see call.appendInOrder.
func (c *conn) overlap(r *call, size int) bool {
	c.forgetAnswered()
	q, ok := r.request.(*produceRequest)
	if !ok || len(q.batches) > maxOverlappedBatches || size <= smallRequest && !c.isPipelined() {
		return false
	}
	o := &overlapped{batches: make(map[uint64]*progress), done: make(chan struct{}), isSmall: size <= smallRequest}
	for i := range q.batches {
		o.batches[c.hashOf(&q.batches[i])] = newProgress(q.batches[i].records)
	}
	if len(o.batches) < len(q.batches) { // it names a partition twice
		return false
	}
	extra := c.makeRoom(r, size)
	if n := len(c.overlapping); n > 0 {
		o.turn = c.overlapping[n-1].done
		c.overlapping[n-1].next.Store(o)
	}
	for i := range q.batches {
		b := &q.batches[i]
		partition := c.hashOf(b)
		b.progress = o.batches[partition]
		for _, before := range c.overlapping {
			b.earlier = cmp.Or(before.batches[partition], b.earlier)
		}
	}
	c.overlapping = append(c.overlapping, o)
	c.busy.Add(1)
	go func() { // serve waits for done
		growStack()
		answered := r.respond(o)
		if o.turn != nil {
			<-o.turn
		}
		for _, p := range o.batches {
			p.setDone() // needed after a panic
		}
		if c.busy.Add(-1) == 0 && c.polls.Err() != nil || !answered {
			_ = c.Close() // which ends serve
		}
		if extra {
			c.server.extraOverlapping.Add(-1)
		}
		close(o.done)
	}()
	return true
}

// hashOf returns the hash of the partition of a batch.
func (c *conn) hashOf(b *pending) uint64 {
	return maphash.String(c.server.seed, b.topic) + uint64(b.partition)
}

// forgetAnswered removes the requests that have been answered from c.overlapping.
func (c *conn) forgetAnswered() {
	for len(c.overlapping) > 0 {
		select {
		case <-c.overlapping[0].done:
			c.await(len(c.overlapping) - 1)
		default:
			return
		}
	}
}

// await waits until at most limit requests overlap.
func (c *conn) await(limit int) {
	for len(c.overlapping) > limit {
		<-c.overlapping[0].done
		c.overlapping[0] = nil
		c.overlapping = c.overlapping[1:]
	}
}
