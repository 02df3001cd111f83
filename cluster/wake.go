package cluster

import (
	"context"
	"time"
)

// A query runs on the leader of its shard. A client that waits for its results may be connected to any node, which then
// tells the leader to wake the query's job. The call is only a hint, so it may be lost.

// OnWake sets the function that receives the calls of WakeJobAt from other nodes. Call it before Node.Run.
func (l *Leaders) OnWake(wake func(id string, watch time.Duration) (found bool)) { l.wake = wake }

// Wake is a hint that a client is waiting for the results of the query with the given ID, so that its job should run.
type Wake struct {
	ID      string
	WatchMs int64
}

// wakeCall is the key under which concurrent callers of WakeJobAt with the same hint share one remote call.
type wakeCall struct {
	leader uint64
	hint   Wake
}

// WakeJobAt tells the leader of a shard that a client is waiting for the results of the query id. The leader passes id
// and watch to the function that it has set with OnWake. WakeJobAt does nothing if this node is the leader.
//
// It returns when the leader has received the hint, or when ctx ends; the remote call continues even then. Concurrent
// callers with equal hints share one remote call.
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
