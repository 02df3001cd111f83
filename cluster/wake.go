package cluster

import (
	"context"
	"time"
)

// A query runs on the leader of its shard. A client that waits for its results may be connected to any node, which then
// tells the leader. The call is only a hint, so it may be lost. Release 0.5 refuses it.

// OnWake sets the function that receives the calls of WakeJobAt from other nodes. Call it before Node.Run.
func (l *Leaders) OnWake(wake func(id string, watch time.Duration) (found bool)) { l.wake = wake }

// Wake is a hint for the job of a query.
type Wake struct {
	ID      string
	WatchMs int64
}

// WakeJobAt passes a hint to the function that the leader of a shard has set with OnWake, unless this node is that
// leader. It returns when the leader has received it, or when ctx ends.
func (l *Leaders) WakeJobAt(ctx context.Context, shard uint64, id string, watch time.Duration) {
	s := l.shards.find(shard)
	if s == nil || s.leads() || l.peers.network == nil {
		return
	}
	if leader := s.leader.Load().id; !l.peers.hangs(leader) {
		_ = l.peers.network.Call(ctx, l.peers.name(leader), "Wake", &Wake{id, watch.Milliseconds()}, new(bool))
	}
}

// Wake receives a hint for a job on this node.
func (s *service) Wake(w *Wake, found *bool) error {
	if s.life.serving.Load() && s.leaders.wake != nil {
		*found = s.leaders.wake(w.ID, time.Duration(w.WatchMs)*time.Millisecond)
	}
	return nil
}
