package cluster

import (
	"context"
	"fmt"

	"leat/cluster/internal/raftfault"
	"leat/cluster/reads"
	"leat/internal/feature"
)

// read answers a read of a shard whose replica on this node is missing or behind. It asks the leader. If the shard is
// down, it asks a remaining replica instead, so that the reads that need no quorum work on every node.
//
// It fails with NoQuorum if nobody has answered. The cause is reads.ErrDown if another attempt would fail too.
func (p *peers) read(ctx context.Context, id uint64, r *reads.Request) (reads.Result, error) {
	s := p.shards.find(id)
	if s == nil {
		return reads.Result{}, raftfault.NoQuorum(errNoLeader)
	}
	from := s.leader.Load().id
	switch {
	case from == s.self: // this node has got a replica since the caller looked up the shard
		return s.answer(ctx, r)
	case from == 0 && (r.Confirm || !s.isDown()):
		return reads.Result{}, p.errNoLeader(id)
	case from == 0:
		if from = p.survivor(id, max(r.Index, r.Seen)); from == 0 {
			return reads.Result{}, raftfault.NoQuorum(fmt.Errorf("shard %d: %w%s", id, reads.ErrDown, p.unreachable()))
		}
	}
	r.TimeoutMs = timeoutMs(ctx)
	if !p.version.Active().Has(feature.Prefetch) {
		r.Prefetch = nil
	}
	var a Contents
	if err := p.network.CallLarge(ctx, p.name(from), "Read", r, &a); err != nil {
		return reads.Result{}, raftfault.NoQuorum(err)
	}
	p.shards.remoteLogMs.raise(a.Result.LogMs)
	return a.Result, a.Refusal.err()
}

// errNoLeader returns the error for a call that needs the leader of a shard that has none.
func (p *peers) errNoLeader(shard uint64) error {
	return raftfault.NoQuorum(fmt.Errorf("shard %d has no leader%s", shard, p.unreachable()))
}

// survivor returns the reachable member whose replica of a shard has applied the most entries, and at least the one at
// index. It returns 0 if there is none.
func (p *peers) survivor(shard, index uint64) (member uint64) {
	most := max(index, 1) - 1
	for _, other := range p.members().othersIn(shard) {
		if status := other.status.Load(); status != nil && status.Applied[shard] > most {
			member, most = other.ReplicaID, status.Applied[shard]
		}
	}
	return member
}

// answer executes a read for a node that cannot use a replica of its own.
func (s *shard) answer(ctx context.Context, r *reads.Request) (a reads.Result, err error) {
	if r.Confirm {
		err = s.reads.Wait(ctx)
	}
	if err == nil && !s.store.AwaitApplied(ctx, max(r.Index, r.Seen)) {
		err = raftfault.NoQuorum(errNoConfirmation)
	}
	a.Fenced = s.store.Moves().HasFenced()
	if err == nil && r.Question != nil {
		a.Answer, err = r.Question.Answer(s.contents.Replica())
	}
	s.contents.Replica().Complete(r, &a)
	if s.store.Closed() { // the answer may be that of an empty store
		return reads.Result{}, raftfault.NoQuorum(errReplicaRemoved)
	}
	return a, err
}
