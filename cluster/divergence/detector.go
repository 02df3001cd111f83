// Package divergence compares digests of the replicas of each shard, and stops a node whose state differs from that of
// the majority.
package divergence

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/cluster/proposal"
	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/tick"
)

// Detector detects replicas whose state has diverged. The replicas of a shard are equal by construction, but a bug or
// faulty memory could change that, and nothing else would notice. So the leader of a shard periodically proposes a raft
// entry that makes every replica compute a digest of its state. The nodes exchange these digests when they poll each
// other. A node stops permanently if a majority agrees on a digest that differs from its own.
type Detector struct {
	settings *membership.Settings
	shards   *shards.Set
	peers    *members.Peers
	life     Lifecycle
	logger   *slog.Logger

	stopping atomic.Bool
}

// Lifecycle stops a node that has diverged.
type Lifecycle interface {
	// SetUnready makes the node report that it is not ready for clients.
	SetUnready()
	// Fail shuts the node down.
	Fail(reason error)
}

// NewDetector returns the Detector of a node. If the node diverges, the data directory in settings is marked as
// unusable.
func NewDetector(
	settings *membership.Settings, set *shards.Set, peers *members.Peers, life Lifecycle, logger *slog.Logger,
) *Detector {
	return &Detector{settings: settings, shards: set, peers: peers, life: life, logger: logger}
}

// Run periodically proposes a comparison of the replicas' digests, until ctx ends. It covers the shards that this node
// leads and that have changed since their last comparison.
func (c *Detector) Run(ctx context.Context, every time.Duration) {
	compared := make(map[uint64]uint64)
	for range tick.Every(ctx, every) {
		for _, s := range c.shards.Locals() {
			if !s.Leads() || s.Store.Applied() == compared[s.ID] {
				continue
			}
			r, err := s.Call(ctx, proposal.CommandHeaderBytes, proposal.EncodeCompare)
			switch {
			case err == nil:
				compared[s.ID] = r.Outcome.Index
			case ctx.Err() == nil:
				c.logger.Warn("replicas not compared", "shard", s.ID, "error", err)
			}
		}
	}
}

// Check looks for nodes whose state differs from that of the majority. For each shard, it compares the replicas at the
// latest raft index for which a majority has reported the same digest.
func (c *Detector) Check(ctx context.Context) {
	for _, s := range c.shards.Locals() {
		for _, d := range slices.Backward(s.Machine.Digests()) {
			if c.checkAt(ctx, s.Shard, d) {
				break
			}
		}
	}
}

// checkAt compares the digests at one raft index. It returns false if no majority has the same digest.
func (c *Detector) checkAt(ctx context.Context, s *shards.Shard, own fsm.Digest) bool {
	m := c.peers.Members()
	votes := map[uint64]int{own.Sum: 1}
	others := make(map[*members.Remote]uint64)
	for _, other := range m.Others {
		status := other.Status()
		if status == nil {
			continue
		}
		for _, d := range status.Digests[s.ID] {
			if d.Index == own.Index {
				others[other] = d.Sum
				votes[d.Sum]++
			}
		}
	}
	for sum, count := range votes {
		if count <= len(m.Keepers(s.ID))/2 {
			continue
		}
		if sum != own.Sum {
			// Check runs after each poll of another node, so calls can be concurrent. Only the first caller stops this
			// node. The others return without waiting, because stop makes network calls.
			if !c.stopping.Swap(true) {
				c.stop(ctx, s.ID, own.Index)
			}
			return true
		}
		s.ComparedIndex.Store(own.Index)
		for other, theirs := range others {
			if theirs == sum {
				other.Diverged.Delete(s.ID)
			} else {
				c.NoteDiverged(other, s.ID, own.Index)
			}
		}
		return true
	}
	return false
}

// stop shuts this node down permanently after it has diverged. The node cannot recover, because it is unknown which
// parts of its state are wrong, and since when.
func (c *Detector) stop(ctx context.Context, shard, index uint64) {
	reason := fault.New(fault.Corrupt, "diverged",
		"the state of shard %d differs from that of the majority at raft index %d: do not use this data directory any more",
		shard, index)
	c.life.SetUnready()
	err := membership.MarkDiverged(c.settings, reason.Message)
	var telling sync.WaitGroup
	for _, other := range c.peers.Members().Others {
		telling.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, members.PollEvery)
			defer cancel()
			d := &Notice{c.peers.Identity.ReplicaID, shard, index}
			if err := c.peers.Network.Call(ctx, other.ID, "Diverged", d, new(int)); err != nil {
				c.logger.Warn("a node was not told why this one stops", "node", other.ID, "error", err)
			}
		})
	}
	telling.Wait()
	if err != nil {
		c.logger.Error("the directory could not be marked as unusable", "error", err)
	}
	c.life.Fail(reason)
}

// NoteDiverged logs, once, that the state of another node differs from that of the majority.
func (c *Detector) NoteDiverged(other *members.Remote, shard, index uint64) {
	if _, known := other.Diverged.LoadOrStore(shard, index); !known {
		c.logger.Error("a node has another state than the majority and stops",
			"node", other.ID, "shard", shard, "index", index)
	}
}

// Notice is sent by a node that stops because its state differs from that of the majority.
type Notice struct{ Replica, Shard, Index uint64 }
