package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"leat/cluster/control"
	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/cluster/shards"
	"leat/internal/tick"
)

// campaignPause staggers the candidates in the election after a leader's process has exited: each voter waits this much
// longer than the previous one.
const campaignPause = 200 * time.Millisecond

// Leaders reports the leader of each shard, transfers leaderships (handover.go), and speeds up elections.
type Leaders struct {
	config  *Config
	shards  *shards.Set
	peers   *members.Peers
	life    *lifecycle
	control *control.Controller
	wake    func(id string, watch time.Duration) bool // handles wake-up hints for jobs, see OnWake; may be nil
}

// Leads reports whether this node is the leader of a shard.
func (l *Leaders) Leads(shard uint64) bool { return l.shards.Leads(shard) }

// HasLeader reports whether this node knows a leader of a shard, and reaches it. Unlike Admin.Serving, it is false
// during an election, and true while the node catches up.
func (l *Leaders) HasLeader(shard uint64) bool {
	s := l.shards.Get(shard)
	return s.Leader().ID != 0 && !l.shards.Health.IsLeaderUnreachable(s)
}

// LeaderName returns the name of the node that leads a shard. It is "" if no leader is known, and on a lone node.
func (l *Leaders) LeaderName(shard uint64) string {
	if s := l.shards.Find(shard); s != nil {
		return l.peers.Name(s.Leader().ID)
	}
	return ""
}

// UsualLeaderName returns the name of the node that leads a shard while all nodes are healthy. It is "" on a lone node.
func (l *Leaders) UsualLeaderName(shard uint64) string {
	if l.peers.IsLone() || l.shards.Find(shard) == nil {
		return ""
	}
	return l.peers.Name(l.control.UsualLeader(shard))
}

// TermBegan returns when this node learned of the present leader and raft term of a shard.
func (l *Leaders) TermBegan(shard uint64) time.Time { return l.shards.Get(shard).Leader().Began }

// LeadersChanged returns a channel that is closed at the next change of a shard's leader.
func (l *Leaders) LeadersChanged() <-chan struct{} { return l.shards.LeadersChanged() }

// logChanges logs changes of leaders until ctx ends.
func (l *Leaders) logChanges(ctx context.Context) {
	ticker := time.NewTicker(members.PollEvery)
	defer ticker.Stop()
	logged := make(map[uint64]uint64) // term by shard
	for {
		for _, s := range l.shards.Locals() {
			if lead := s.Leader(); lead.ID != 0 && lead.Term != logged[s.ID] {
				l.config.Logger.Info("a shard has a leader", "shard", s.ID, "node", l.peers.Name(lead.ID), "term", lead.Term)
				logged[s.ID] = lead.Term
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// replaceExitedLeaders starts elections in the shards of a leader whose process has exited, without waiting for an
// election timeout. It runs until ctx ends. The nodes campaign one after another: simultaneous campaigns may both lose,
// and a single campaign loses if its node lacks the last entries.
func (l *Leaders) replaceExitedLeaders(ctx context.Context) {
	var campaigns sync.WaitGroup
	defer campaigns.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case node := <-l.peers.Network.Ended:
			l.peers.NoteExited(node)
			for _, s := range l.shards.Locals() {
				if lead := s.Leader(); l.peers.Name(lead.ID) == node {
					campaigns.Go(func() { l.campaign(ctx, s.Shard, lead.ID) })
				}
			}
		}
	}
}

// campaign makes this node campaign for a shard whose leader has exited. The voters take turns in the order of their
// priority, starting after the old leader. If an earlier voter has won, campaign does nothing.
func (l *Leaders) campaign(ctx context.Context, s *shards.Shard, ended uint64) {
	all := l.peers.Members().VotersByPriority(s.ID)
	at := func(replica uint64) int {
		return slices.IndexFunc(all, func(m membership.Member) bool { return m.ReplicaID == replica })
	}
	if at(s.Self) < 0 {
		return
	}
	before := (at(s.Self) - at(ended) + len(all) - 1) % len(all)
	if tick.Sleep(ctx, time.Duration(before)*campaignPause) != nil {
		return
	}
	if now := s.Leader(); (now.ID == 0 || now.ID == ended) && !l.life.stopping.Load() {
		if leader, keeps := l.peers.Members().ReplicaIn(ended, s.ID); keeps {
			l.peers.Network.Campaign(s.ID, now.Term, leader, s.ReplicaID)
		}
	}
}
