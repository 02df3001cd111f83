package cluster

import (
	"cmp"
	"context"
	"time"

	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/state"
	"leat/internal/bus"
	"leat/internal/fault"
	"leat/log"
	"leat/log/compaction"
)

const (
	// compactBytesPerSecond is the rate at which segments are read and written for that.
	compactBytesPerSecond = 64 << 20
	// compactLeast is the size of the new records from which a partition is compacted before it has to.
	compactLeast = 4 << 20
)

func errKeyless() error {
	return fault.New(fault.Invalid, "missing_key", "The topic is compacted: each of its records needs a key")
}

// compact compacts the partitions of this node whose topic is compacted, until ctx ends. Each replica does so by
// itself. The leader of a shard only decides which records that delete a key are old enough to go.
func (s *Storage) compact(ctx context.Context) {
	deletions := make(map[state.PartitionID]log.Offset) // as they were at the last look
	for range every(ctx, s.config.CheckpointEvery) {
		if len(s.shards.metaDocs(retentionPrefix)) == 0 {
			continue
		}
		for _, t := range s.shards.meta().store.Topics() {
			policy, err := s.policy(t, bus.AnyPartition)
			if err != nil || t.Internal || !policy.Cleanup.Compacts() {
				continue
			}
			for partition, shard := range t.Shards {
				in := s.shards.findHere(shard)
				if in == nil {
					continue
				}
				id := state.PartitionID{Topic: t.ID, Partition: int32(partition)}
				err := in.compactFiles(ctx, id, deletions)
				if err == nil && in.leads() {
					err = s.continueCompaction(ctx, in.shard, id, policy.DeletionsMs)
				}
				kind := fault.KindOf(err) // another attempt follows if it is busy or changes
				if err != nil && ctx.Err() == nil && kind != fault.Unavailable && kind != fault.Conflict {
					s.config.Logger.Warn("a partition could not be compacted",
						"topic", t.Name, "partition", partition, "error", err)
				}
			}
		}
	}
}

// beginCompaction begins the compaction of all partitions of a topic, so that they refuse records without a key.
func (s *Storage) beginCompaction(ctx context.Context, t *state.Topic) error {
	for partition, shard := range t.Shards {
		id := state.PartitionID{Topic: t.ID, Partition: int32(partition)}
		in := s.shards.of(shard)
		now, err := reads.Do(in.contents, reads.Leaving{IDs: []state.PartitionID{id}})
		if err != nil {
			return err
		}
		if len(now) == 0 || now[0].Compaction.Began() { // the command would reset its progress
			continue
		}
		if err := s.proposeCompaction(ctx, in, id, 0, 0); err != nil {
			return err
		}
	}
	return nil
}

func (s *Storage) proposeCompaction(
	ctx context.Context, shard *shard, id state.PartitionID, through, deletions log.Offset,
) error {
	_, err := s.commands.follow.call(ctx, shard, 64, func(dst []byte) []byte {
		return proposal.EncodeCompact(dst, id, through, deletions)
	})
	return err
}

// continueCompaction lets the replicas remove deletions once everybody has had time to read them: keptMs after the
// records that they replace were removed.
func (s *Storage) continueCompaction(ctx context.Context, shard *shard, id state.PartitionID, keptMs int64) error {
	c, p, _, _ := shard.store.Compaction(id)
	if p == nil {
		return nil
	}
	old := shard.clock.NowMs()-c.SinceMs >= cmp.Or(keptMs, bus.DefaultDeletionsMs)
	if c.Began() && (!old || c.Deletions == p.Next()) {
		return nil
	}
	return s.proposeCompaction(ctx, shard, id, p.Next(), c.Through)
}

// compactFiles compacts the files of a partition if that is worth it. deletions has the value of state.Compaction for
// which that was last done.
func (s *localShard) compactFiles(
	ctx context.Context, id state.PartitionID, deletions map[state.PartitionID]log.Offset,
) error {
	c, p, until, m := s.store.Compaction(id)
	if p == nil || !c.Began() {
		return nil
	}
	sealed, end := p.Sealed(until, m), p.End()
	worth := max(compactLeast, sealed.CompactBytes/2)
	if end.Next > end.Segment && (end.SizeBytes >= worth || end.Segment < c.Through) {
		// The segment can be compacted once a checkpoint does not need it.
		if err := p.Seal(); err != nil {
			return err
		}
		if err := s.machine.Sync(); err != nil {
			return err
		}
		_, _, until, m = s.store.Compaction(id)
		sealed = p.Sealed(until, m)
	}
	last, known := deletions[id]
	fresh := sealed.Bytes - sealed.CompactBytes
	if (fresh == 0 || fresh < worth && sealed.Compact >= c.Through) && (!known || last == c.Deletions) {
		deletions[id] = c.Deletions
		return nil
	}
	began, done := time.Now(), int64(0)
	_, err := compaction.Run(p, compaction.Options{
		Until: until, RaftIndex: m, Deletions: c.Deletions,
		Pace: func(n int) error {
			done += int64(n)
			select {
			case <-time.After(time.Duration(done)*time.Second/compactBytesPerSecond - time.Since(began)):
			case <-ctx.Done():
			}
			return ctx.Err()
		},
	})
	if err == nil {
		deletions[id] = c.Deletions
	}
	return err
}
