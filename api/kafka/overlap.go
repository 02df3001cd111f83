package kafka

import "slices"

// maxOverlapping is how many Produce requests of a connection are stored at the same time. Java's client has up to five
// without an answer.
const maxOverlapping = 5

// overlapped is a Produce request that is stored while further ones are received. Its answer comes after those to
// earlier requests.
type overlapped struct {
	partitions map[topicPartition]bool
	done       chan struct{}
}

type topicPartition struct {
	topic     string
	partition int32
}

// overlap answers a request in the background, if it is a Produce request. Those with a partition in common are stored
// one after the other.
func (c *conn) overlap(r *call) bool {
	q, ok := r.request.(*produceRequest)
	if !ok {
		return false
	}
	c.await(q.batches, maxOverlapping-1)
	var turn <-chan struct{}
	if n := len(c.overlapping); n > 0 {
		turn = c.overlapping[n-1].done
	}
	o := &overlapped{make(map[topicPartition]bool), make(chan struct{})}
	for i := range q.batches {
		o.partitions[topicPartition{q.batches[i].topic, q.batches[i].partition}] = true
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
			return o.partitions[topicPartition{b.topic, b.partition}]
		})
	}
	for len(c.overlapping) > limit || slices.ContainsFunc(c.overlapping, conflict) {
		<-c.overlapping[0].done
		c.overlapping[0] = nil
		c.overlapping = c.overlapping[1:]
	}
}
