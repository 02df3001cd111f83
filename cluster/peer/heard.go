package peer

import (
	"sync"
	"sync/atomic"
	"time"
)

// lastMessages records when a raft message last arrived from each node. It is safe for concurrent use.
type lastMessages struct {
	since  time.Time // the origin of the times, which keeps them monotonic
	byNode sync.Map  // name → *atomic.Int64, nanoseconds after since
}

func (l *lastMessages) note(node string) {
	at, ok := l.byNode.Load(node)
	if !ok {
		at, _ = l.byNode.LoadOrStore(node, new(atomic.Int64))
	}
	at.(*atomic.Int64).Store(int64(time.Since(l.since)))
}

// HeardWithin reports whether a raft message from a node has arrived within the last span.
func (n *Network) HeardWithin(node string, span time.Duration) bool {
	at, ok := n.heard.byNode.Load(node)
	return ok && time.Since(n.heard.since)-time.Duration(at.(*atomic.Int64).Load()) <= span
}
