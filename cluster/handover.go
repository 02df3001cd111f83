package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/cluster/members"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/internal/fault"
)

// handOverTimeout is how long a stopping node waits for other nodes to take over the leadership of its shards. It
// applies only if Node.HandOver was not called earlier.
const handOverTimeout = 1500 * time.Millisecond

// transfer makes a node the leader of a shard and waits until it is. The node remains the leader until it stops or
// fails, regardless of the members' priorities.
func (l *Leaders) transfer(ctx context.Context, r *routing.Router, shard, replica uint64) error {
	s := l.shards.Find(shard)
	if s == nil {
		return fault.New(fault.NotFound, "not_found", "There is no shard %d", shard)
	}
	if other := l.peers.Members().Others[replica]; other != nil && s.Leads() {
		_ = l.peers.Poll(ctx, other) // an error is ignored here: CheckLeader refuses a node that does not answer
	}
	for begun := false; ; s = l.shards.Get(shard) {
		lead := s.Leader()
		switch {
		case lead.ID == replica && (lead.ID == s.Self || begun):
			if local := s.Local(); local != nil && lead.ID == s.Self {
				local.Pin()
			}
			return nil
		case lead.ID == s.Self:
			if err := l.control.CheckLeader(shard, replica); err != nil {
				return err
			}
			if err := l.peers.Network.Call(ctx, l.peers.Name(replica), "Keep", shard, new(int)); err != nil {
				return fault.New(fault.Unavailable, "not_ready", "node %q does not answer: %w", l.peers.Name(replica), err)
			}
			l.control.Transfer(shard, replica)
			begun = true
		case lead.ID != 0 && lead.ID != replica && !r.Forwards():
			return r.NotLeader(lead.ID)
		case lead.ID != 0: // forward even to the target: only it knows if it still leads, and it must call Pin
			if err := l.forwardTransfer(ctx, lead.ID, shard, replica); fault.KindOf(err) != fault.NotLeader {
				return err
			}
		}
		select {
		case <-lead.Changed:
		case <-time.After(members.PollEvery):
		case <-ctx.Done():
			return fault.New(fault.Unavailable, raftfault.CodeNoQuorum,
				"timed out moving the leadership of shard %d to %q", shard, l.peers.Name(replica))
		}
	}
}

// handOver transfers the leadership of all shards from this node to others. It returns when this is done, when no other
// node can be the leader, or when ctx ends.
func (l *Leaders) handOver(ctx context.Context) {
	if l.peers.IsLone() || !slices.ContainsFunc(l.shards.All(), (*shards.Shard).Leads) {
		return
	}
	asked := make(chan struct{})
	go func() { // handOver waits for this goroutine before it returns
		defer close(asked)
		var asking sync.WaitGroup
		for _, other := range l.peers.Members().Others {
			asking.Go(func() { _ = l.peers.Poll(ctx, other) }) // Poll logs the error
		}
		asking.Wait()
	}()
	select {
	case <-asked:
	case <-time.After(members.PollEvery): // do not wait longer: the status from the last poll is recent enough
	}
	var leaving sync.WaitGroup
	for _, s := range l.shards.Locals() {
		leaving.Go(func() { l.stepDown(ctx, s.Shard) })
	}
	leaving.Wait()
	<-asked
}

// stepDown transfers the leadership of one shard. It returns under the same conditions as handOver.
func (l *Leaders) stepDown(ctx context.Context, s *shards.Shard) {
	for ctx.Err() == nil {
		lead := s.Leader()
		if lead.ID != 0 && lead.ID != s.Self {
			return
		}
		if lead.ID == s.Self && !l.control.StepDown(s.ID) {
			return
		}
		select {
		case <-lead.Changed:
		case <-time.After(members.PollEvery):
		case <-ctx.Done():
		}
	}
}

// forwardTransfer asks the leader of a shard to transfer the leadership. The error is NotLeader if that node is no
// longer the leader.
func (l *Leaders) forwardTransfer(ctx context.Context, leader, shard, replica uint64) error {
	m := Move{Shard: shard, Replica: replica, TimeoutMs: shards.TimeoutMs(ctx)}
	var refusal raftfault.Refusal
	if err := l.peers.Network.Call(ctx, l.peers.Name(leader), "Transfer", &m, &refusal); err != nil {
		return raftfault.NoQuorum(err)
	}
	return refusal.Err()
}
