package shards

import (
	"context"
	"fmt"
	"sync/atomic"

	"leat/cluster/internal/raftfault"
	"leat/cluster/reads"
	"leat/internal/feature"
	"leat/internal/memory"
)

// readRemote answers a read of a shard whose replica on this node is missing or behind. It asks the leader. If the shard is
// down, it asks a remaining replica instead, so that the reads that need no quorum work on every node.
//
// It fails with NoQuorum if nobody has answered. The cause is reads.ErrDown if another attempt would fail too.
func (all *Set) readRemote(ctx context.Context, id uint64, r *reads.Request) (reads.Result, error) {
	s := all.Find(id)
	if s == nil {
		return reads.Result{}, raftfault.NoQuorum(raftfault.ErrNoLeader)
	}
	from := s.Leader().Id
	switch {
	case from == s.Self: // this node has got a replica since the caller looked up the shard
		return s.answer(ctx, r)
	case from == 0 && (r.Confirm || !s.IsDown()):
		return reads.Result{}, all.peers.ErrNoLeader(id)
	case from == 0:
		if from = all.peers.Survivor(id, max(r.Index, r.Seen)); from == 0 {
			return reads.Result{}, raftfault.NoQuorum(fmt.Errorf("shard %d: %w%s", id, reads.ErrDown, all.peers.Unreachable()))
		}
	}
	r.TimeoutMs = TimeoutMs(ctx)
	if !all.Version().Has(feature.Prefetch) {
		r.Prefetch = nil
	}
	var a Contents
	if err := all.peers.Network.CallLarge(ctx, all.peers.Name(from), "Read", r, &a); err != nil {
		return reads.Result{}, raftfault.NoQuorum(err)
	}
	all.remoteLogMs.Raise(a.Result.LogMs)
	return a.Result, a.Refusal.Err()
}

// answer executes a read for a node that cannot use a replica of its own.
func (s *Shard) answer(ctx context.Context, r *reads.Request) (a reads.Result, err error) {
	if r.Confirm {
		err = s.Reads.Wait(ctx)
	}
	if err == nil && !s.Store.AwaitApplied(ctx, max(r.Index, r.Seen)) {
		err = raftfault.NoQuorum(raftfault.ErrNoConfirmation)
	}
	a.Fenced = s.Store.Moves().HasFenced()
	if err == nil && r.Question != nil {
		a.Answer, err = r.Question.Answer(s.Contents.Replica())
	}
	s.Contents.Replica().Complete(r, &a)
	if s.Store.Closed() { // the answer may be that of an empty store
		return reads.Result{}, raftfault.NoQuorum(raftfault.ErrReplicaRemoved)
	}
	return a, err
}

// Contents is the result of a read for another node, or the reason why that was refused.
type Contents struct {
	Result  reads.Result
	Refusal raftfault.Refusal

	pool *memory.Pool
	held int64 // bytes in pool
}

// Release implements peer.Releaser.
func (c *Contents) Release() { c.pool.Release(c.held) }

// ServeRead executes a read for another node. The memory of the answer counts in pool until the answer is sent.
func (s *Local) ServeRead(ctx context.Context, r *reads.Request, pool *memory.Pool, a *Contents) {
	a.pool, a.held = pool, r.Reserve(pool)
	var err error
	if a.Result, err = s.answer(ctx, r); err != nil {
		a.Refusal = raftfault.RefusalOf(err)
	}
}

// SeenLogMs returns the highest log time of a data shard that reads on this node have been able to see.
func (s *Set) SeenLogMs() int64 {
	ms := s.remoteLogMs.Load()
	for _, one := range s.Data() {
		ms = max(ms, one.Store.LogTimeMs())
	}
	return ms
}

// Watermark is a number that only rises. It is safe for concurrent use.
type Watermark struct{ atomic.Int64 }

func (w *Watermark) Raise(to int64) {
	for old := w.Load(); old < to && !w.CompareAndSwap(old, to); old = w.Load() {
	}
}
