package shards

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

// Retry calls try with a shard and its leader, until try returns nil or an error other than NoQuorum, or ctx ends.
// NoQuorum means that the request was certainly not executed. Between two attempts, Retry waits for RetryEvery or until
// the leader changes. It does not retry a request that is too old to execute, see raftfault.IsStale.
//
// The Shard is looked up for each attempt, because it is replaced when this node gains or loses its replica.
func (set *Set) Retry(ctx context.Context, id uint64, try func(in *Shard, leader uint64) error) error {
	for {
		in := set.Get(id)
		lead := in.Leader()
		err := try(in, lead.ID)
		if err == nil {
			return nil
		}
		f := fault.As(err)
		if f != nil && f.Code == raftfault.CodeShuttingDown && in.Reader.IsLacking() {
			// The local replica was removed, but the node is still running, so the request can be retried.
			err = raftfault.NoQuorum(raftfault.ErrReplicaRemoved)
		} else if f == nil || f.Kind != fault.Unavailable || f.Code != raftfault.CodeNoQuorum || raftfault.IsStale(err) {
			return err
		}
		arrival.NoteDelay(ctx)
		select {
		case <-ctx.Done():
			return err
		case <-lead.Changed:
		case <-time.After(RetryEvery):
		}
	}
}

// ConfirmShard is a read barrier: it waits until reads on this node include every write that was acknowledged in a
// shard before the call. This is called confirming the shard. It retries until ctx ends, unless the error is permanent.
//
// If ctx has a readscope.Scope, only writes acknowledged before that scope began are guaranteed to be included. This
// also holds for the other methods that confirm a shard.
func (set *Set) ConfirmShard(ctx context.Context, id uint64) error {
	return set.Retry(ctx, id, func(in *Shard, _ uint64) error { return set.confirmInScope(ctx, in) })
}

// ConfirmUnlessDown is a read barrier like ConfirmShard, but returns nil without waiting if the shard is down.
func (set *Set) ConfirmUnlessDown(ctx context.Context, id uint64) error {
	return set.Retry(ctx, id, func(in *Shard, _ uint64) error {
		if in.IsDown() {
			return nil
		}
		return set.confirmInScope(ctx, in)
	})
}

// Confirm is a read barrier like ConfirmShard, for callers whose routing may be stale. If partitions have moved out of
// the shard, the barrier also covers the metadata shard and every possible destination shard.
func (set *Set) Confirm(ctx context.Context, id uint64) error {
	ctx = set.withMoveTargets(ctx, id)
	err := set.ConfirmShard(ctx, id)
	if err != nil || !set.Get(id).Reader.HasFenced() {
		return err
	}
	if err := set.ConfirmShard(ctx, bus.MetaShard); err != nil {
		return err
	}
	for _, target := range set.moveTargets(id) {
		err := set.Retry(ctx, target.ID, func(in *Shard, _ uint64) error {
			if in.IsDown() && !set.mayHaveMoved(ctx, id, in.ID) {
				return nil
			}
			return set.confirmInScope(ctx, in)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// withMoveTargets returns a context in which Confirm runs its read barriers in parallel. The barriers cover shard id,
// the metadata shard, and the shards returned by moveTargets. It returns ctx unchanged unless a partition has moved out
// of shard id or is about to.
func (set *Set) withMoveTargets(ctx context.Context, id uint64) context.Context {
	if set.IsLone() || !set.Get(id).Reader.HasFenced() {
		return ctx
	}
	expected := readscope.Of(bus.MetaShard)
	for _, target := range set.moveTargets(id) {
		expected |= readscope.Of(target.ID)
	}
	return set.WithScope(ctx, expected)
}

// moveTargets returns the shards to which partitions of the given shard can move. These are the shards that were added
// to the running cluster and have a higher ID.
func (set *Set) moveTargets(id uint64) []*Shard {
	added := slices.Clone(set.Data()[set.InitialCount:])
	return slices.DeleteFunc(added, func(other *Shard) bool { return other.ID <= id })
}

// mayHaveMoved reports whether a partition may have moved between two shards, given their IDs. It looks in the old
// shard for leftover data of the partitions that are now assigned to the new shard. If the old shard cannot be read,
// mayHaveMoved assumes a move.
func (set *Set) mayHaveMoved(ctx context.Context, from, to uint64) bool {
	var placed []state.PartitionID
	for _, t := range set.Meta().Store.Topics() {
		for partition, shard := range t.Shards {
			if shard == to {
				placed = append(placed, state.PartitionID{Topic: t.ID, Partition: int32(partition)})
			}
		}
	}
	copies, err := reads.Do(ctx, set.Get(from).Reader, reads.Leaving{IDs: placed})
	return err != nil || len(copies) > 0
}

// TryConfirm is a best-effort read barrier, for callers that tolerate stale reads. Unlike Confirm, it ignores errors
// and does not wait for a shard without a leader.
func (set *Set) TryConfirm(ctx context.Context, id uint64) {
	ctx = set.withMoveTargets(ctx, id)
	try := func(id uint64) {
		// Ignore the error: the caller tolerates a stale read.
		_ = set.Retry(ctx, id, func(in *Shard, leader uint64) error {
			if leader == 0 || set.Health.IsLeaderUnreachable(in) {
				return nil
			}
			return set.confirmInScope(ctx, in)
		})
	}
	try(id)
	if set.Get(id).Reader.HasFenced() {
		try(bus.MetaShard)
		for _, target := range set.moveTargets(id) {
			try(target.ID)
		}
	}
}

// WithinQuota calls check, which tests a shard's state against a quota, and returns the result. An exhausted quota may
// be a stale result: a write through another node may have just freed capacity. In that case WithinQuota runs a read
// barrier and retries check once.
func (set *Set) WithinQuota(ctx context.Context, id uint64, check func() error) error {
	if err := check(); fault.KindOf(err) != fault.Exhausted {
		return err
	}
	if err := set.ConfirmUnlessDown(ctx, id); err != nil {
		return err
	}
	return check()
}

// ConfirmAll runs the read barrier ConfirmShard for several shards in parallel, for at most ConfirmTimeout.
func (set *Set) ConfirmAll(ctx context.Context, all []*Shard) error {
	ctx, cancel := context.WithTimeout(ctx, ConfirmTimeout)
	defer cancel()
	var confirming errgroup.Group
	for _, one := range all {
		confirming.Go(func() error { return set.ConfirmShard(ctx, one.ID) })
	}
	return confirming.Wait()
}
