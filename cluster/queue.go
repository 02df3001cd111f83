package cluster

import (
	"context"
	"fmt"

	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// maxLeases is the maximum number of leased records in a shard. Each uses about 140 bytes of memory.
const maxLeases = 1_000_000

// leasable returns how many records of a partition can be leased, at most limit, and the shard of the partition.
func (c *Consumers) leasable(ctx context.Context, g bus.GroupOffset, limit int) (reads.Leases, *shards.Shard, error) {
	return shards.ReadPartition(ctx, c.shards, g.Topic, g.Partition, func(id state.PartitionID) reads.Leasable {
		return reads.Leasable{Group: state.GroupID{PartitionID: id, Group: g.Group}, Limit: limit}
	})
}

// Leasable returns how many records of a partition are available for Lease, up to limit, as far as this node knows. If
// fewer than limit are available, dueMs is the time until the next lease expires, or 0 if there is no lease.
func (c *Consumers) Leasable(g bus.GroupOffset, limit int) (records int, dueMs int64, err error) {
	a, _, err := c.leasable(c.shards.Context(), g, limit)
	return a.Records, a.DueMs, err
}

// Lease leases up to limit records of a partition to a worker for forMs milliseconds. Until the lease ends, no other
// worker of the group receives them. Only records that this node has applied are leased.
func (c *Consumers) Lease(ctx context.Context, g bus.GroupOffset, limit int, forMs int64) ([]bus.Leased, error) {
	return bus.RetryMoving(ctx, func() ([]bus.Leased, error) { return c.tryLease(ctx, g, limit, forMs) })
}

func (c *Consumers) tryLease(ctx context.Context, g bus.GroupOffset, limit int, forMs int64) ([]bus.Leased, error) {
	ready, s, err := c.leasable(ctx, g, 1)
	if err != nil || ready.Records == 0 {
		return nil, err
	}
	topic, _, err := c.shards.Locate(g.Topic, g.Partition)
	if err != nil {
		return nil, err
	}
	lease := proposal.Lease{ID: groupID(topic, g), End: ready.End, Limit: limit, ForMs: forMs}
	if ready.Total >= maxLeases {
		return nil, fault.New(fault.Exhausted, "quota_exceeded",
			"The work queues of this shard have %d unacknowledged records, which is the limit: acknowledge some first",
			maxLeases)
	}
	r, err := c.router.CallGrowing(ctx, s, len(g.Group)+64, lease.Encode)
	if err != nil {
		return nil, fmt.Errorf("lease records of %s/%d: %w", g.Topic, g.Partition, err)
	}
	if r.Code == proposal.NotOpen {
		return nil, c.shards.ExplainNotOpen(ctx, topic, g.Partition, s)
	}
	w := &wire.Reader{Rest: r.Body}
	var records []bus.Leased
	for range w.Count() {
		records = append(records, bus.Leased{Offset: log.Offset(w.Uint()), Attempt: int(w.Uint())})
	}
	return records, w.Err
}

// EndLeases ends the leases of the records in s, with the outcome s.Outcome, and returns how many leases it ended. It
// ignores records that are already acknowledged, or that have been leased again since the given attempt. If the outcome
// is Processed, the count includes records that were already acknowledged, so that a repeated call has the same result.
func (c *Consumers) EndLeases(ctx context.Context, g bus.GroupOffset, s bus.Settlement) (int, error) {
	return bus.RetryMoving(ctx, func() (int, error) { return c.tryEndLeases(ctx, g, s) })
}

func (c *Consumers) tryEndLeases(ctx context.Context, g bus.GroupOffset, s bus.Settlement) (int, error) {
	topic, shard, err := c.shards.Locate(g.Topic, g.Partition)
	if err != nil {
		return 0, err
	}
	settle := proposal.Settle{ID: groupID(topic, g), Outcome: proposal.Outcome(s.Outcome), DelayMs: s.DelayMs}
	for _, r := range s.Records {
		settle.Records = append(settle.Records, proposal.Settled{Offset: r.Offset, Attempt: r.Attempt})
	}
	r, err := c.router.Call(ctx, shard, len(g.Group)+64+20*len(settle.Records), settle.Encode)
	if err != nil {
		return 0, fmt.Errorf("settle records of %s/%d: %w", g.Topic, g.Partition, err)
	}
	if r.Code == proposal.NotOpen {
		return 0, c.shards.ExplainNotOpen(ctx, topic, g.Partition, shard)
	}
	w := &wire.Reader{Rest: r.Body}
	return int(w.Uint()), w.Err
}
