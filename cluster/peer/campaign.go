package peer

import (
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/internal/tick"
)

const (
	// campaignPause is the time between two requests to a replica to campaign.
	campaignPause = 2 * time.Millisecond
	// campaignTries is the maximum number of requests. They end before the old leader continues.
	campaignTries = 200
)

// campaigns makes sure that a replica takes over a shard when the leader asks it to. Dragonboat ignores the
// request (TimeoutNow) while the replica has committed entries to apply, as is usual under load. The
// shard then accepts no writes for an election timeout. So the request is repeated until the replica
// campaigns. This is safe: to raft, a repeated TimeoutNow looks like a fast clock, and after the term it has
// no effect.
type campaigns struct {
	mu    sync.Mutex
	terms map[uint64]uint64 // by shard: the term of the last vote that this node requested
}

// insist repeats the requests to campaign in a batch until the replicas have campaigned.
func (n *Network) insist(batch *pb.MessageBatch) {
	for _, m := range batch.Requests {
		if m.Type == pb.TimeoutNow {
			again := *batch
			again.Requests = []pb.Message{m}
			n.tasks.Go(func() { n.repeat(again, func() bool { return n.campaigns.begun(m.ShardID, m.Term) }) })
		}
	}
}

// repeat passes a batch to raft repeatedly until done returns true.
func (n *Network) repeat(batch pb.MessageBatch, done func() bool) {
	tries := 0
	for range tick.Every(n.life, campaignPause) {
		if tries++; tries > campaignTries || done() {
			return
		}
		n.messages(batch)
	}
}

// note records the votes that this node requests.
func (c *campaigns) note(m *pb.Message) {
	if m.Type != pb.RequestVote {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.terms == nil {
		c.terms = make(map[uint64]uint64)
	}
	c.terms[m.ShardID] = max(c.terms[m.ShardID], m.Term)
}

// begun reports whether this node has campaigned after a term.
func (c *campaigns) begun(shard, term uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.terms[shard] > term
}

// Campaign makes a replica of this node campaign for a shard at once, as if the leader of the term had asked for it.
func (n *Network) Campaign(shard, term, leader, replica uint64) {
	batch := n.localBatch(pb.Message{Type: pb.TimeoutNow, ShardID: shard, Term: term, From: leader, To: replica})
	n.messages(batch)
	n.insist(&batch)
}

// localBatch wraps a message that this node passes to one of its own replicas.
func (n *Network) localBatch(m pb.Message) pb.MessageBatch {
	return pb.MessageBatch{DeploymentId: n.deployment, BinVer: raftio.TransportBinVersion, Requests: []pb.Message{m}}
}
