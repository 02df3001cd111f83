package cluster

import (
	"context"
	"time"
)

// A query runs on the leader of its shard. A client that waits for its results may be connected to any node, which then
// notifies the leader. The call is only a hint, so it may be lost. Release 0.5 does not support it.

// OnWake sets the function that receives the calls of WakeJobAt from other nodes. Call it before Node.Run.
func (l *Leaders) OnWake(wake func(id string, watch time.Duration) (found bool)) { l.wake = wake }

// Wake is a hint for the job of a query.
type Wake struct {
	ID      string
	WatchMs int64
}

// wakeCall is the key under which the callers of WakeJobAt share a call.
type wakeCall struct {
	leader uint64
	hint   Wake
}

// WakeJobAt passes a hint to the function that the leader of a shard has set with OnWake, unless this node is that
// leader. It returns when the leader has received it, or when ctx ends. The call continues after ctx ends, and
// equal hints share one call.
func (l *Leaders) WakeJobAt(ctx context.Context, shard uint64, id string, watch time.Duration) {
	s := l.shards.Find(shard)
	if s == nil || s.Leads() || l.peers.IsLone() {
		return
	}
	if leader := s.Leader().ID; !l.peers.IsHung(leader) {
		hint := Wake{id, watch.Milliseconds()}
		delivered := s.Reader.Watch(wakeCall{leader, hint}, func(ctx context.Context) error {
			return l.peers.Network.Call(ctx, l.peers.Name(leader), "Wake", &hint, new(bool))
		})
		select {
		case <-delivered:
		case <-ctx.Done():
		}
	}
}

// Wake receives a hint for a job on this node.
func (s *rpcService) Wake(w *Wake, found *bool) error {
	if s.node.life.serving.Load() && s.node.Leaders.wake != nil {
		*found = s.node.Leaders.wake(w.ID, time.Duration(w.WatchMs)*time.Millisecond)
	}
	return nil
}
