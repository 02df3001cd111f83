package cluster

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"leat/cluster/internal/raftfault"
	"leat/cluster/reads"
	"leat/cluster/state"
	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log/bus"
)

// retry calls try with a shard and its leader until try returns nil or an error other than NoQuorum, or ctx ends.
// NoQuorum means that the request was certainly not executed. Between two attempts, retry waits for retryEvery or until
// the leader changes. It does not retry a request that has waited in a freeze, or whose client has left.
//
// The shard is looked up for each attempt, because it is replaced when this node gets a replica or gives one up.
func (s *shards) retry(ctx context.Context, id uint64, try func(in *shard, leader uint64) error) error {
	for {
		in := s.of(id)
		lead := in.Leader()
		err := try(in, lead.id)
		if err == nil {
			return nil
		}
		f := fault.As(err)
		if f != nil && f.Code == raftfault.CodeShuttingDown && in.contents.IsLacking() {
			err = raftfault.NoQuorum(raftfault.ErrReplicaRemoved) // only the replica has stopped, not the node
		} else if f == nil || f.Kind != fault.Unavailable || f.Code != raftfault.CodeNoQuorum || raftfault.IsStale(err) {
			return err
		}
		arrival.NoteDelay(ctx)
		select {
		case <-ctx.Done():
			return err
		case <-lead.changed:
		case <-time.After(retryEvery):
		}
	}
}

// confirmShard waits until reads on this node include everything that was acknowledged in a shard before the call. It
// retries until ctx ends, unless the error is permanent.
//
// Here and in the functions below, the start of the readscope.Scope of ctx, if it has one, counts as that of the call.
func (s *shards) confirmShard(ctx context.Context, id uint64) error {
	return s.retry(ctx, id, func(in *shard, _ uint64) error { return s.confirmInScope(ctx, in) })
}

// confirmUnlessDown is like confirmShard, but gives up without an error if the shard is down.
func (s *shards) confirmUnlessDown(ctx context.Context, id uint64) error {
	return s.retry(ctx, id, func(in *shard, _ uint64) error {
		if in.isDown() {
			return nil
		}
		return s.confirmInScope(ctx, in)
	})
}

// confirm is like confirmShard. If partitions have moved out of the shard, it also confirms the metadata and the shards
// to which they may have moved, because the caller may not have known of the move.
func (s *shards) confirm(ctx context.Context, id uint64) error {
	ctx = s.withTargets(ctx, id)
	err := s.confirmShard(ctx, id)
	if err != nil || !s.of(id).contents.HasFenced() {
		return err
	}
	if err := s.confirmShard(ctx, bus.MetaShard); err != nil {
		return err
	}
	for _, target := range s.after(id) {
		err := s.retry(ctx, target.id, func(in *shard, _ uint64) error {
			if in.isDown() && !s.mayHaveMoved(ctx, id, in.id) {
				return nil
			}
			return s.confirmInScope(ctx, in)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// withTargets returns a context in which a shard with fenced partitions is confirmed together with the metadata and the
// targets of its moves.
func (s *shards) withTargets(ctx context.Context, id uint64) context.Context {
	if s.isLone() || !s.of(id).contents.HasFenced() {
		return ctx
	}
	expected := readscope.Of(bus.MetaShard)
	for _, target := range s.after(id) {
		expected |= readscope.Of(target.id)
	}
	return s.together(ctx, expected)
}

// after returns the shards to which partitions can move from a shard: those that were added later.
func (s *shards) after(id uint64) []*shard {
	return slices.DeleteFunc(slices.Clone(s.data()[s.named:]), func(other *shard) bool { return other.id <= id })
}

// mayHaveMoved reports whether one shard still has a copy of a partition that the topic table places in another one. It
// returns true if the first shard cannot be read.
func (s *shards) mayHaveMoved(ctx context.Context, from, to uint64) bool {
	var placed []state.PartitionID
	for _, t := range s.meta().store.Topics() {
		for partition, shard := range t.Shards {
			if shard == to {
				placed = append(placed, state.PartitionID{Topic: t.ID, Partition: int32(partition)})
			}
		}
	}
	copies, err := reads.Do(ctx, s.of(from).contents, reads.Leaving{IDs: placed})
	return err != nil || len(copies) > 0
}

// settle is like confirm, for reads that are allowed without a quorum: it does not wait for a shard without a leader.
func (s *shards) settle(ctx context.Context, id uint64) {
	ctx = s.withTargets(ctx, id)
	try := func(id uint64) {
		_ = s.retry(ctx, id, func(in *shard, leader uint64) error { // after an error, the read may be stale
			if leader == 0 || s.health.isUnreached(in) {
				return nil
			}
			return s.confirmInScope(ctx, in)
		})
	}
	try(id)
	if s.of(id).contents.HasFenced() {
		try(bus.MetaShard)
		for _, target := range s.after(id) {
			try(target.id)
		}
	}
}

// withinQuota returns the result of check, which compares the state of a shard with a limit. Before it refuses a write,
// it waits for what was acknowledged before and calls check again, because another node may have just made room.
func (s *shards) withinQuota(ctx context.Context, id uint64, check func() error) error {
	if err := check(); fault.KindOf(err) != fault.Exhausted {
		return err
	}
	if err := s.confirmUnlessDown(ctx, id); err != nil {
		return err
	}
	return check()
}

// confirmAll confirms several shards at once.
func (s *shards) confirmAll(ctx context.Context, all []*shard) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	var confirming errgroup.Group
	for _, one := range all {
		confirming.Go(func() error { return s.confirmShard(ctx, one.id) })
	}
	return confirming.Wait()
}
