package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"leat/cluster/internal/raftfault"
	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/routing"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/log/bus"
	"leat/log/bus/work"
)

// Exchange ends leases and leases claimed jobs, with one command for each shard. Until a lease ends, no other worker of
// the group gets the job. After an error, the result has what the other shards have done.
func (c *Consumers) Exchange(ctx context.Context, x work.Exchange) (sum work.Exchanged, err error) {
	_, err = bus.RetryMoving(ctx, func() (none struct{}, err error) {
		t := c.shards.Topic(x.Topic)
		all, err := splitExchange(&x, t)
		if err != nil {
			sum.Unsettled = len(x.Ended) > 0
			return none, err
		}
		var calls sync.WaitGroup
		for i, e := range all {
			if i < len(all)-1 {
				calls.Go(func() { c.exchange(ctx, t, e) })
			} else {
				c.exchange(ctx, t, e)
			}
		}
		calls.Wait()
		x.Ended, x.Parts, sum.Unsettled = nil, nil, false
		for _, e := range all {
			sum.Settled, sum.Skipped = sum.Settled+e.done.Settled, sum.Skipped+e.done.Skipped
			sum.Dead, sum.Leased = append(sum.Dead, e.done.Dead...), append(sum.Leased, e.done.Leased...)
			sum.Moved, sum.Blocked = sum.Moved || e.done.Moved, cmp.Or(sum.Blocked, e.done.Blocked)
			if e.err != nil {
				x.Ended, x.Parts = append(x.Ended, e.Ended...), append(x.Parts, e.Parts...)
				sum.Unsettled = len(x.Ended) > 0
				if err == nil || bus.IsMoving(err) {
					err = e.err
				}
			}
		}
		return none, err
	})
	if err != nil {
		err = fmt.Errorf("lease or settle records of %s: %w", x.Topic, err)
	}
	return sum, err
}

// shardExchange is the part of an exchange for one shard. After an error, it has what remains to be done.
type shardExchange struct {
	proposal.Exchange
	shard uint64
	done  work.Exchanged
	err   error
}

func splitExchange(x *work.Exchange, t *state.Topic) (all []*shardExchange, err error) {
	if t == nil || t.ID != x.TopicID {
		return nil, raftfault.UnknownTopic(x.Topic)
	}
	of := func(p int32) *shardExchange {
		if p < 0 || int(p) >= len(t.Shards) {
			err = raftfault.UnknownPartition(x.Topic, p, int32(len(t.Shards)))
			return new(shardExchange)
		}
		at := slices.IndexFunc(all, func(e *shardExchange) bool { return e.shard == t.Shards[p] })
		if at < 0 {
			e := &shardExchange{Exchange: proposal.Exchange{Exchange: *x}, shard: t.Shards[p]}
			e.Ended, e.Parts = nil, nil
			at, all = len(all), append(all, e)
		}
		return all[at]
	}
	for _, j := range x.Ended {
		e := of(j.Partition)
		e.Ended = append(e.Ended, j)
	}
	for _, p := range x.Parts {
		e := of(p.Partition)
		e.Parts = append(e.Parts, p)
	}
	for _, e := range all {
		slices.SortStableFunc(e.Ended, func(a, b work.Job) int { return cmp.Compare(a.Partition, b.Partition) })
	}
	return all, err
}

// exchange sets the result of e. A lack of memory or disk space refuses only what needs them.
func (c *Consumers) exchange(ctx context.Context, t *state.Topic, e *shardExchange) {
	if !c.hasCursors() {
		e.err = c.exchangeInWindows(ctx, t, e)
		return
	}
	e.done, e.err = c.propose(ctx, t, e)
	if fault.CodeOf(e.err) == "quota_exceeded" {
		e.Parts = slices.DeleteFunc(e.Parts, func(p work.Part) bool { return p.Due == 0 })
		for i, p := range e.Parts {
			e.Parts[i] = work.Part{Partition: p.Partition, Jobs: p.Due}
		}
		e.done, e.err = c.propose(ctx, t, e)
		e.done.Blocked = work.BlockedByMemory
	}
	if e.err != nil && fault.KindOf(e.err) == fault.DiskFull && len(e.Parts) > 0 && len(e.Ended) > 0 {
		refused := e.err
		e.Parts = nil
		e.done, e.err = c.propose(ctx, t, e)
		if e.err == nil {
			e.Ended, e.err = nil, refused
		}
	}
}

func (c *Consumers) propose(ctx context.Context, t *state.Topic, e *shardExchange) (done work.Exchanged, err error) {
	if len(e.Ended)+len(e.Parts) == 0 {
		return done, nil
	}
	shard := c.shards.Get(e.shard)
	r, err := c.router.Do(ctx, shard, routing.Command{Size: e.SizeBytes(), Encode: e.Encode, Grows: len(e.Parts) > 0})
	if err != nil {
		return done, err
	}
	if r.Code != proposal.NotOpen {
		w := &wire.Reader{Rest: r.Body}
		return proposal.ReadExchanged(w), w.Err
	}
	for p := 0; p < len(t.Shards) && !bus.IsMoving(err); p++ {
		if t.Shards[p] == e.shard {
			err = c.shards.ExplainNotOpen(ctx, t, int32(p), shard)
		}
	}
	return done, err
}

// Requeue makes jobs of dead letters in a partition of a queue, and writes a document in its shard. It fails with
// Conflict "fenced" unless that has the version in doc, and with bus.CodeMoving unless the partition is in the shard.
func (c *Consumers) Requeue(
	ctx context.Context, q work.Queue, partition int32, shard uint64, letters []work.Entry, doc bus.Doc,
) error {
	t, s, err := c.shards.Locate(q.Topic, partition)
	switch err = cmp.Or(err, c.topics.version.Require(ctx, feature.Jobs)); {
	case err != nil:
		return err
	case s.ID != shard:
		return raftfault.Moving()
	case c.delayRooms(q, t)[shard] < len(letters):
		return fault.New(fault.Exhausted, "quota_exceeded", "Queue %q of topic %q has no memory for more jobs: let its "+
			"workers finish some, or give the nodes more memory", q.Group, q.Topic)
	}
	command := proposal.Requeue{
		ID: queueID(q, partition), Entries: letters, Fence: proposal.Fence{Key: doc.Key, Version: doc.Version},
		Value: doc.Value, TTLMs: doc.TTLMs,
	}
	r, err := c.router.CallGrowing(ctx, s, 100+len(q.Group)+len(doc.Key)+len(doc.Value)+50*len(letters), command.Encode)
	switch {
	case err != nil:
		return fmt.Errorf("add jobs to %s/%d: %w", q.Topic, partition, err)
	case r.Code == proposal.NotOpen:
		return c.shards.ExplainNotOpen(ctx, t, partition, s)
	case r.Code == proposal.Fenced:
		return fault.New(fault.Conflict, "fenced", "%q was changed by another writer", doc.Key)
	}
	return nil
}

// QueueStatus describes the work queue of a group in a partition.
func (c *Consumers) QueueStatus(g bus.GroupOffset) (work.Status, error) {
	topic, s, err := c.shards.Locate(g.Topic, g.Partition)
	if err != nil {
		return work.Status{}, err
	}
	a, err := reads.Do(c.shards.Context(), s.Reader, reads.Leased{Group: groupID(topic, g)})
	if !a.Status.Begun {
		a.Status = work.Status{Jobs: a.Records, Leased: a.Records}
	}
	a.Status.Attempts = a.Attempts
	return a.Status, err
}
