package shards

import (
	"context"
	"fmt"
	"sync/atomic"

	"leat/cluster/internal/raftfault"
	"leat/cluster/reads"
	"leat/internal/memory"
)

// readRemote executes a read of a shard whose local replica is missing or behind. It asks the leader. If the shard is
// down, it asks a surviving replica instead, so that reads that need no quorum work on every node.
//
// It fails with NoQuorum if no node has answered. That error wraps reads.ErrDown if retrying is pointless.
func (set *Set) readRemote(ctx context.Context, id uint64, r *reads.Request) (reads.Result, error) {
	s := set.Find(id)
	if s == nil {
		return reads.Result{}, raftfault.NoQuorum(raftfault.ErrNoLeader)
	}
	from := s.Leader().ID
	switch {
	case from == s.Self:
		// This node is the leader, so it has gained a replica since the caller looked up the shard.
		return s.executeRead(ctx, r)
	case from == 0 && (r.Confirm || !s.IsDown()):
		return reads.Result{}, set.peers.ErrNoLeader(id)
	case from == 0:
		if from = set.peers.MostCurrent(id, max(r.Index, r.Seen)); from == 0 {
			cause := fmt.Errorf("shard %d: %w%s", id, reads.ErrDown, set.peers.UnreachableSuffix())
			return reads.Result{}, raftfault.NoQuorum(cause)
		}
	}
	r.TimeoutMs = TimeoutMs(ctx)
	var a ReadReply
	if err := set.peers.Network.CallLarge(ctx, set.peers.Name(from), "Read", r, &a); err != nil {
		return reads.Result{}, raftfault.NoQuorum(err)
	}
	set.remoteLogMs.Raise(a.Result.LogMs)
	return a.Result, a.Refusal.Err()
}

// executeRead executes a read on the local replica, on behalf of a caller whose node had no usable replica.
func (s *Shard) executeRead(ctx context.Context, r *reads.Request) (a reads.Result, err error) {
	if r.Confirm {
		err = s.ReadGate.Wait(ctx)
	}
	if err == nil && !s.Store.AwaitApplied(ctx, max(r.Index, r.Seen)) {
		err = raftfault.NoQuorum(raftfault.ErrNoConfirmation)
	}
	a.Fenced = s.Store.Moves().HasFenced()
	if err == nil && r.Question != nil {
		a.Answer, err = r.Question.Answer(s.Reader.Replica())
	}
	s.Reader.Replica().Complete(r, &a)
	if s.Store.Closed() { // the replica was removed during the read, so the answer may be wrongly empty
		return reads.Result{}, raftfault.NoQuorum(raftfault.ErrReplicaRemoved)
	}
	return a, err
}

// ReadReply is the reply to another node's read request. It holds the result, or the reason for refusing the request.
type ReadReply struct {
	Result  reads.Result
	Refusal raftfault.Refusal

	pool *memory.Pool
	held int64 // the bytes of the memory pool that are reserved for this reply
}

// Release implements peer.Releaser.
func (c *ReadReply) Release() { c.pool.Release(c.held) }

// ServeRead executes a read for another node. The memory of the answer is charged to pool until the answer is sent.
func (s *Local) ServeRead(ctx context.Context, r *reads.Request, pool *memory.Pool, a *ReadReply) {
	a.pool, a.held = pool, r.Reserve(pool)
	var err error
	if a.Result, err = s.executeRead(ctx, r); err != nil {
		a.Refusal = raftfault.RefusalOf(err)
	}
}

// SeenLogMs returns the highest log time that a read on this node may have observed in any data shard.
func (set *Set) SeenLogMs() int64 {
	ms := set.remoteLogMs.Load()
	for _, one := range set.Data() {
		ms = max(ms, one.Store.LogTimeMs())
	}
	return ms
}

// HighWater is a high-water mark: a number that only increases. It is safe for concurrent use.
type HighWater struct{ atomic.Int64 }

// Raise sets the high-water mark to the maximum of its current value and the argument.
func (w *HighWater) Raise(to int64) {
	for old := w.Load(); old < to && !w.CompareAndSwap(old, to); old = w.Load() {
	}
}
