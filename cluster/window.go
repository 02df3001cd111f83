package cluster

import (
	"context"

	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/routing"
	"leat/cluster/state"
	"leat/internal/feature"
	"leat/log"
	"leat/log/bus/work"
)

// exchangeInWindows is exchange for a cluster without feature.Jobs: it proposes a command for each partition. See
// state.Record.
func (c *Consumers) exchangeInWindows(ctx context.Context, t *state.Topic, e *shardExchange) error {
	call := func(partition int32, command routing.Command) (*wire.Reader, error) {
		shard := c.shards.Get(e.shard)
		r, err := c.router.Do(ctx, shard, command)
		if err == nil && r.Code == proposal.NotOpen {
			err = c.shards.ExplainNotOpen(ctx, t, partition, shard)
		}
		return &wire.Reader{Rest: r.Body}, err
	}
	for len(e.Ended) > 0 {
		settle := proposal.Settle{ID: e.ID(e.Ended[0].Partition), Outcome: e.Outcome}
		switch e.Outcome {
		case work.GivenUp:
			return feature.Oldest.Require(feature.Jobs)
		case work.Extended:
			settle.Outcome = work.Failed
		case work.Deleted:
			settle.Outcome = work.Processed
		}
		if len(e.DelaysMs) > 0 {
			settle.DelayMs = e.DelaysMs[0]
		}
		for _, j := range e.Ended {
			if j.Partition == settle.ID.Partition {
				settle.Records = append(settle.Records, proposal.Settled{Offset: j.Offset, Attempt: j.Attempt})
			}
		}
		size := len(e.Group) + 64 + 20*len(settle.Records)
		r, err := call(settle.ID.Partition, routing.Command{Size: size, Encode: settle.Encode})
		if err != nil {
			return err
		}
		e.done.Settled, e.Ended = e.done.Settled+int(r.Uint()), e.Ended[len(settle.Records):]
	}
	for ; len(e.Parts) > 0; e.Parts = e.Parts[1:] {
		p := e.Parts[0]
		lease := proposal.Lease{ID: e.ID(p.Partition), End: p.End, Limit: p.Jobs, ForMs: e.LeaseMs}
		r, err := call(p.Partition, routing.Command{Size: len(e.Group) + 64, Encode: lease.Encode, Grows: true})
		if err != nil {
			return err
		}
		for range r.Count() {
			j := work.Job{Partition: p.Partition, Offset: log.Offset(r.Uint()), Attempt: int(r.Uint())}
			e.done.Leased, e.done.Moved = append(e.done.Leased, j), true
		}
	}
	return nil
}
