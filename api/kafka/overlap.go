package kafka

import (
	"cmp"
	"hash/maphash"
	"math"
	"sync"

	"leat/codecs/recordbatch"
	"leat/log/bus"
)

// maxOverlapping is how many Produce requests of a connection are stored at the same time. Java's client has up to five
// without an answer.
const maxOverlapping = 5

// maxOverlappedBatches is how many batches a request may have and still overlap with others.
const maxOverlappedBatches = 1024

// overlapped is a Produce request that is stored while further ones are received. Its answer comes after those to
// earlier requests.
type overlapped struct {
	// batches has the batch for each partition by a hash, because an idle connection keeps it. A collision only makes a
	// batch wait.
	batches map[uint64]*progress
	done    chan struct{}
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

// overlap answers a request in the background, if it is a Produce request. Its batches are put behind those of earlier
// requests for the same partitions, see call.appendInOrder.
func (c *conn) overlap(r *call) bool {
	q, ok := r.request.(*produceRequest)
	if !ok || len(q.batches) > maxOverlappedBatches {
		return false
	}
	o := &overlapped{make(map[uint64]*progress), make(chan struct{})}
	for i := range q.batches {
		o.batches[c.hashOf(&q.batches[i])] = newProgress(q.batches[i].records)
	}
	if len(o.batches) < len(q.batches) { // it names a partition twice
		return false
	}
	c.await(maxOverlapping - 1)
	var turn <-chan struct{}
	if n := len(c.overlapping); n > 0 {
		turn = c.overlapping[n-1].done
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
		answered := r.respond(turn)
		if turn != nil {
			<-turn
		}
		for _, p := range o.batches {
			p.setDone() // needed after a panic
		}
		if c.busy.Add(-1) == 0 && c.polls.Err() != nil || !answered {
			_ = c.Close() // which ends serve
		}
		close(o.done)
	}()
	return true
}

// hashOf returns the hash of the partition of a batch.
func (c *conn) hashOf(b *pending) uint64 {
	return maphash.String(c.server.seed, b.topic) + uint64(b.partition)
}

// await waits until at most limit requests overlap.
func (c *conn) await(limit int) {
	for len(c.overlapping) > limit {
		<-c.overlapping[0].done
		c.overlapping[0] = nil
		c.overlapping = c.overlapping[1:]
	}
}
