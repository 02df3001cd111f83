package cluster

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftio"

	"leat/cluster/internal/raftfault"
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/cluster/placement"
	"leat/internal/fault"
	"leat/log/bus"
)

const (
	// handOverTimeout is how long a node that shuts down waits until other nodes are the leaders of its shards, if
	// HandOver was not called before.
	handOverTimeout = 1500 * time.Millisecond
	// rebalanceEvery is the minimum time between two transfers of a shard's leadership.
	rebalanceEvery = 10 * time.Second
	// leaderless is the number of consecutive polls, one every pollEvery, that find a shard without a leader before a
	// warning is logged. A normal election is over by then.
	leaderless = 5
	// successionPause is the time between the campaigns of two nodes after a leader has ended.
	successionPause = 200 * time.Millisecond
)

// Leaders tracks the leader of each shard, and transfers the leadership of shards from this node to others.
type Leaders struct {
	config *Config
	shards *shards
	peers  *peers
	life   *lifecycle
	host   *dragonboat.NodeHost          // set once raft runs
	moved  atomic.Pointer[chan struct{}] // closed at the next change of a leader
}

// leaderEvents receives changes of leaders from raft.
type leaderEvents struct{ leaders *Leaders }

// LeaderUpdated records the leader of a shard.
func (e leaderEvents) LeaderUpdated(info raftio.LeaderInfo) {
	s := e.leaders.shards.find(info.ShardID)
	if s == nil || s.replica != info.ReplicaID {
		return
	}
	if info.LeaderID == 0 && s.contents.IsLacking() && !s.leads() {
		return // a replica outside the group hears nothing of the leader, see hearOfLeader
	}
	if s.setLeader(peer.MemberOf(info.LeaderID), info.Term) {
		next := make(chan struct{})
		close(*e.leaders.moved.Swap(&next))
	}
}

// Leads reports whether this node is the leader of a shard.
func (l *Leaders) Leads(shard uint64) bool { return l.shards.leads(shard) }

// HasLeader reports whether this node knows a leader of a shard.
func (l *Leaders) HasLeader(shard uint64) bool { return l.shards.of(shard).leader.Load().id != 0 }

// LeadersChanged returns a channel that is closed at the next change of a shard's leader.
func (l *Leaders) LeadersChanged() <-chan struct{} { return *l.moved.Load() }

// watch logs changes of leaders, and shards without one, until ctx ends.
func (l *Leaders) watch(ctx context.Context) {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	logged, missed := make(map[uint64]uint64), make(map[uint64]int)
	for {
		for _, s := range l.shards.here() {
			id := s.id
			switch lead := s.leader.Load(); {
			case lead.id == 0:
				if missed[id]++; missed[id] == leaderless {
					logged[id] = 0
					l.config.Logger.Warn("a shard has no leader: writes to it wait"+l.peers.unreachable(), "shard", id)
				}
			case lead.id != logged[id]:
				l.config.Logger.Info("a shard has a leader", "shard", id, "node", l.peers.name(lead.id), "term", lead.term)
				fallthrough
			default:
				logged[id], missed[id] = lead.id, 0
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// succeed campaigns for the shards of a leader whose process has ended, without waiting for an election timeout, until
// ctx ends. The other nodes do so one after the other, because two that campaign at the same time may both fail, as may
// one that lacks the last entries.
func (l *Leaders) succeed(ctx context.Context) {
	var campaigns sync.WaitGroup
	defer campaigns.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case node := <-l.peers.network.Ended:
			for _, s := range l.shards.here() {
				if lead := s.leader.Load(); l.peers.name(lead.id) == node {
					campaigns.Go(func() { l.campaign(ctx, s.shard, lead.id) })
				}
			}
		}
	}
}

// campaign makes this node campaign for a shard whose leader has ended. The nodes that come before it in the list,
// which begins after that leader, go first. If one of them has become the leader, campaign does nothing.
func (l *Leaders) campaign(ctx context.Context, s *shard, ended uint64) {
	all := l.votersByPriority(s.id)
	at := func(replica uint64) int {
		return slices.IndexFunc(all, func(m membership.Member) bool { return m.ReplicaID == replica })
	}
	if at(s.self) < 0 {
		return
	}
	before := (at(s.self) - at(ended) + len(all) - 1) % len(all)
	select {
	case <-ctx.Done():
		return
	case <-time.After(time.Duration(before) * successionPause):
	}
	if now := s.leader.Load(); (now.id == 0 || now.id == ended) && !l.life.ending.Load() {
		if leader, keeps := l.peers.members().ReplicaOf(ended, int(s.id)-int(firstDataShard)); keeps {
			l.peers.network.Campaign(s.id, now.term, leader, s.replica)
		}
	}
}

// votersByPriority returns the members that vote in a shard, those with the highest priority first.
func (l *Leaders) votersByPriority(shard uint64) []membership.Member {
	m := l.peers.members()
	all := slices.DeleteFunc(m.Voting(), func(one membership.Member) bool { return !m.votes(one.ReplicaID, shard) })
	slices.SortFunc(all, func(a, b membership.Member) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), strings.Compare(a.ID, b.ID))
	})
	return all
}

// rebalance transfers the leadership of shards from this node to their preferred leaders, until ctx ends.
func (l *Leaders) rebalance(ctx context.Context) {
	moved := make(map[uint64]time.Time)
	for range every(ctx, pollEvery) {
		for _, s := range l.shards.here() {
			id, short := s.id, l.peers.disk.Short()
			damaged := s.repairs.IsDamaged()
			pinned := s.pinned.Load() != 0 && !short && !damaged
			if !l.life.isReady() || !s.leads() || pinned || time.Since(moved[id]) < rebalanceEvery {
				continue
			}
			to := l.preferred(s.id)
			if to == s.self || !l.stillPrefers(ctx, s.id, to) || !l.peers.hasCaughtUp(to, s.shard) {
				continue
			}
			if short {
				l.config.Logger.Warn("the disk is almost full: another node is to lead a shard",
					"shard", id, "node", l.peers.name(to))
			}
			if damaged {
				l.config.Logger.Warn("records are damaged here: another node is to lead the shard",
					"shard", id, "node", l.peers.name(to))
			}
			moved[id] = time.Now()
			l.request(s.shard, to)
		}
	}
}

// stillPrefers asks a node for its status and reports whether it is still the preferred leader of a shard. If its disk
// has become short of space, it would only transfer the leadership back.
func (l *Leaders) stillPrefers(ctx context.Context, shard, to uint64) bool {
	other := l.peers.members().others[to]
	return other != nil && l.peers.ask(ctx, other) == nil && l.preferred(shard) == to
}

// preferred returns the preferred leader of a shard: one of the nodes with the highest priority among those that can be
// the leader, so that each of these leads as many shards as the others. If no node can be the leader, preferred returns
// this node, so that nothing moves.
func (l *Leaders) preferred(shard uint64) uint64 {
	m := l.peers.members()
	if m.Placements != nil && shard != bus.MetaShard {
		candidates := make([][]uint64, len(l.shards.data()))
		for i, s := range l.shards.data() {
			candidates[i], _ = l.candidates(m, s.id)
			slices.SortFunc(candidates[i], func(a, b uint64) int { return m.Rank(a, i) - m.Rank(b, i) })
		}
		return cmp.Or(placement.Leaders(candidates)[shard-firstDataShard], l.peers.identity.ReplicaID)
	}
	able, all := l.candidates(m, shard)
	if len(able) == 0 {
		return l.peers.identity.ReplicaID // although this node may be leaving the cluster
	}
	// Round-robin, so that the other shards do not move while one of the nodes cannot be the leader. The first node
	// differs between the metadata shard and the first data shard.
	for i := int(shard - bus.MetaShard); ; i++ {
		if member := all[i%len(all)]; slices.Contains(able, member) {
			return member
		}
	}
}

// candidates returns the nodes that can be the leader of a shard and have the highest priority among these, and all
// nodes of that priority.
func (l *Leaders) candidates(m *members, shard uint64) (able, equal []uint64) {
	priority := 0
	for _, member := range l.votersByPriority(shard) {
		id := member.ReplicaID
		can := l.peers.reaches(m, id) && l.hasSpace(m, id) && !l.isDamaged(m, id, shard)
		if can && len(able) == 0 {
			priority = member.Priority
			equal = slices.DeleteFunc(equal, func(id uint64) bool { return m.Replica(id).Priority != priority })
		}
		if len(able) > 0 && member.Priority != priority {
			break
		}
		equal = append(equal, id)
		if can {
			able = append(able, id)
		}
	}
	return able, equal
}

// hasSpace reports whether a node accepts writes, by the last known state of its disk.
func (l *Leaders) hasSpace(m *members, replica uint64) bool {
	_, full, _ := l.peers.diskOf(m, replica)
	return !full
}

// isDamaged reports whether a node has damaged records in a shard, by its last known status, or is this one and has not
// opened the shard yet.
func (l *Leaders) isDamaged(m *members, replica, shard uint64) bool {
	if replica == l.peers.identity.ReplicaID {
		own := l.shards.findHere(shard)
		return l.shards.find(shard) != nil && (own == nil || own.repairs.IsDamaged())
	}
	other := m.others[replica]
	if other == nil {
		return false
	}
	status := other.status.Load()
	return status != nil && slices.Contains(status.Damaged, shard)
}

// request asks raft to make another node the leader of a shard. It gives up after an election timeout.
func (l *Leaders) request(s *shard, to uint64) {
	replica, keeps := l.peers.members().ReplicaOf(to, int(s.id)-int(firstDataShard))
	if !keeps {
		return // the member list has changed meanwhile
	}
	if err := l.host.RequestLeaderTransfer(s.id, replica); err != nil {
		l.config.Logger.Warn("the leader of a shard could not be moved", "shard", s.id, "to", l.peers.name(to), "error", err)
	}
}

// transfer makes a node the leader of a shard and waits until it is. The node remains the leader until it stops or
// fails, regardless of the priorities.
func (l *Leaders) transfer(ctx context.Context, r *router, shard, replica uint64) error {
	s := l.shards.find(shard)
	if s == nil {
		return fault.New(fault.NotFound, "not_found", "There is no shard %d", shard)
	}
	if other := l.peers.members().others[replica]; other != nil && s.leads() {
		_ = l.peers.ask(ctx, other) // an error is ignored here: checkTarget refuses a node that does not answer
	}
	for ; ; s = l.shards.of(shard) {
		lead := s.leader.Load()
		switch {
		case lead.id == replica:
			if local, ok := s.local(); ok && lead.id == s.self {
				local.pin()
			}
			return nil
		case lead.id == s.self:
			if err := l.checkTarget(s, replica); err != nil {
				return err
			}
			if err := l.peers.network.Call(ctx, l.peers.name(replica), "Keep", shard, new(int)); err != nil {
				return fault.New(fault.Unavailable, "not_ready", "node %q does not answer: %w", l.peers.name(replica), err)
			}
			l.request(s, replica)
		case lead.id != 0 && !r.forwards:
			return r.notLeader(lead.id)
		case lead.id != 0:
			if err := r.forwardTransfer(ctx, lead.id, shard, replica); fault.KindOf(err) != fault.NotLeader {
				return err
			}
		}
		select {
		case <-lead.changed:
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return fault.New(fault.Unavailable, raftfault.CodeNoQuorum,
				"shard %d has not moved to %q in time", shard, l.peers.name(replica))
		}
	}
}

// checkTarget returns an error if a node cannot become the leader of a shard.
func (l *Leaders) checkTarget(s *shard, replica uint64) error {
	name := l.peers.name(replica)
	if !l.peers.hasCaughtUp(replica, s) || !l.mayLead(replica, s.id) {
		return fault.New(fault.Unavailable, "not_ready",
			"node %q is not reachable, or too far behind to lead shard %d", name, s.id)
	}
	if !l.hasSpace(l.peers.members(), replica) && !l.peers.disk.Short() {
		return fault.New(fault.Unavailable, "not_ready",
			"the disk of node %q is almost full: it would refuse writes to shard %d", name, s.id)
	}
	return nil
}

// handOver transfers the leadership of all shards from this node to others. It returns when this is done, when no other
// node can be the leader, or when ctx ends.
func (l *Leaders) handOver(ctx context.Context) {
	if l.peers.network == nil || !slices.ContainsFunc(l.shards.all(), (*shard).leads) {
		return
	}
	asked := make(chan struct{})
	go func() {
		defer close(asked)
		var asking sync.WaitGroup
		for _, other := range l.peers.members().others {
			asking.Go(func() { _ = l.peers.ask(ctx, other) })
		}
		asking.Wait()
	}()
	select {
	case <-asked:
	case <-time.After(pollEvery): // do not wait longer: the status from the last poll is recent enough
	}
	var leaving sync.WaitGroup
	for _, s := range l.shards.here() {
		leaving.Go(func() { l.giveUp(ctx, s.shard) })
	}
	leaving.Wait()
	<-asked
}

// giveUp transfers the leadership of one shard. It returns under the same conditions as handOver.
func (l *Leaders) giveUp(ctx context.Context, s *shard) {
	for ctx.Err() == nil {
		lead := s.leader.Load()
		if lead.id != 0 && lead.id != s.self {
			return
		}
		if lead.id == s.self {
			to := l.successor(s)
			if to == 0 {
				return
			}
			l.request(s, to)
		}
		select {
		case <-lead.changed:
		case <-time.After(pollEvery):
		case <-ctx.Done():
		}
	}
}

// mayLead reports whether a node votes in a shard and is neither joining nor leaving.
func (l *Leaders) mayLead(member, shard uint64) bool {
	all := l.peers.members()
	m := all.Replica(member)
	return m != nil && m.State == membership.Voting && all.votes(member, shard)
}

// successor returns the reachable node that is allowed to be the leader of a shard and has the highest applied index, 0
// if there is none.
func (l *Leaders) successor(s *shard) (replica uint64) {
	var most uint64
	for id, other := range l.peers.members().others {
		status := other.status.Load()
		if status == nil || !l.mayLead(id, s.id) {
			continue
		}
		if applied, keeps := status.Applied[s.id]; keeps && (replica == 0 || applied > most) {
			replica, most = id, applied
		}
	}
	return replica
}
