package cluster

import (
	"context"
	"fmt"
	"slices"

	"leat/cluster/internal/raftfault"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/log/bus"
)

// staleLogTimeMs is how far a shard's log time may lag behind its clock before LogTimes advances it. The limit applies
// even if log time has already reached the time that the caller asked for.
const staleLogTimeMs = 100

// LogTimes returns the end offset of each partition of a topic, with the log time of its shard. Log time is the time of
// the last committed entry. So it stands still while the shard has no leader, and it lags on a replica that lags. No
// partition with a record older than the returned times is missing from the list, even if it was just added. If a
// partition has an open transaction, the result has the offset and the append time of that transaction's first record
// instead.
//
// Log time does not advance while nothing is written. Once the clock of a shard has reached wantMs, LogTimes proposes
// an empty entry if log time is before wantMs or stale. Concurrent callers share that entry.
func (t *Topics) LogTimes(ctx context.Context, topic string, wantMs int64) ([]bus.PartitionTime, error) {
	for {
		list, behind, err := t.readLogTimes(ctx, topic, wantMs)
		if err == nil && behind != nil {
			if err = t.tickAll(ctx, behind); err == nil {
				list, _, err = t.readLogTimes(ctx, topic, wantMs)
			}
		}
		if err == nil { // another node may have added a partition and appended to it
			err = t.shards.ConfirmShard(ctx, bus.MetaShard)
		}
		if err != nil {
			return nil, err
		}
		if found := t.shards.Topic(topic); found != nil && len(found.Shards) == len(list) {
			return list, nil
		}
	}
}

// readLogTimes returns the end offset and the current log time of each partition of a topic. behind lists the shards
// whose log time has to be advanced with an empty entry.
func (t *Topics) readLogTimes(
	ctx context.Context, topic string, wantMs int64,
) (list []bus.PartitionTime, behind []*shards.Shard, err error) {
	found := t.shards.Topic(topic)
	if found == nil {
		return nil, nil, raftfault.UnknownTopic(topic)
	}
	read := func(id state.PartitionID) reads.Silence { return reads.Silence{ID: id} }
	for partition := range int32(len(found.Shards)) {
		a, s, err := shards.ReadPartition(ctx, t.shards, topic, partition, read)
		isBehind := a.NowMs >= wantMs && a.LogTimeMs < max(wantMs, a.NowMs-staleLogTimeMs)
		switch {
		case err != nil:
			return nil, nil, err
		case a.Fenced:
			return nil, nil, raftfault.Moving()
		case a.Held:
			a.LogTimeMs = min(a.LogTimeMs, a.HeldMs)
		case isBehind && !s.IsDown() && !slices.Contains(behind, s):
			behind = append(behind, s)
		}
		list = append(list, bus.PartitionTime{End: a.End, LogMs: a.LogTimeMs, ClockMs: a.NowMs})
	}
	return list, behind, nil
}

// Gaps implements bus.TopicReader.
func (t *Topics) Gaps(topic string, p int32) (bus.Gaps, error) {
	read := func(id state.PartitionID) reads.Silence { return reads.Silence{ID: id, WithGaps: true} }
	a, _, err := shards.ReadPartition(t.shards.Context(), t.shards, topic, p, read)
	return a.Gaps, err
}

// tickKey is the key under which concurrent callers of tickAll share one proposal.
type tickKey struct{}

// tickAll proposes an empty entry in each shard, unless one is in flight, and waits for these entries. If one fails,
// the log time of its shard stays where it is.
func (t *Topics) tickAll(ctx context.Context, shards []*shards.Shard) error {
	var pending []<-chan struct{}
	for _, s := range shards {
		pending = append(pending, s.Reader.Watch(tickKey{}, func(ctx context.Context) error {
			_, err := t.forwarding.Call(ctx, s, proposal.CommandHeaderBytes, proposal.EncodeTick)
			return err
		}))
	}
	for _, done := range pending {
		select {
		case <-done:
		case <-ctx.Done():
			return fmt.Errorf("move log time forward: %w", raftfault.NoQuorum(ctx.Err()))
		}
	}
	return nil
}
