package kafka

import (
	"hash/maphash"
	"slices"
)

// maxOverlapping is how many Produce requests of a connection are stored at the same time. Java's client has up to five
// without an answer.
const maxOverlapping = 5

// maxOverlappedBatches is how many batches a request may have and still overlap with others.
const maxOverlappedBatches = 1024

// overlapped is a Produce request that is stored while further ones are received. Its answer comes after those to
// earlier requests.
type overlapped struct {
	// partitions has hashes, because an idle connection keeps it. A collision only makes a request wait.
	partitions map[uint64]bool
	done       chan struct{}
}

// hashOf returns the hash of the partition of a batch.
func (c *conn) hashOf(b *pending) uint64 {
	return maphash.String(c.server.seed, b.topic) + uint64(b.partition)
}

// overlap answers a request in the background, if it is a Produce request. Those with a partition in common are stored
// one after the other.
func (c *conn) overlap(r *call) bool {
	q, ok := r.request.(*produceRequest)
	if !ok || len(q.batches) > maxOverlappedBatches {
		return false
	}
	c.await(q.batches, maxOverlapping-1)
	var turn <-chan struct{}
	if n := len(c.overlapping); n > 0 {
		turn = c.overlapping[n-1].done
	}
	o := &overlapped{make(map[uint64]bool), make(chan struct{})}
	for i := range q.batches {
		o.partitions[c.hashOf(&q.batches[i])] = true
	}
	c.overlapping = append(c.overlapping, o)
	c.busy.Add(1)
	go func() { // serve waits for done
		answered := r.respond(turn)
		if turn != nil {
			<-turn
		}
		if c.busy.Add(-1) == 0 && c.polls.Err() != nil || !answered {
			_ = c.Close() // which ends serve
		}
		close(o.done)
	}()
	return true
}

// await waits until at most limit requests overlap, and none has a partition of the batches.
func (c *conn) await(batches []pending, limit int) {
	conflict := func(o *overlapped) bool {
		return slices.ContainsFunc(batches, func(b pending) bool {
			return o.partitions[c.hashOf(&b)]
		})
	}
	for len(c.overlapping) > limit || slices.ContainsFunc(c.overlapping, conflict) {
		<-c.overlapping[0].done
		c.overlapping[0] = nil
		c.overlapping = c.overlapping[1:]
	}
}
