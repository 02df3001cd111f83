package cluster

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/cluster/proposal"
	"leat/internal/fault"
	"leat/log/bus"
)

// members is the member list that a node uses, with the status of the other nodes. Only their status changes; the rest
// is immutable.
type members struct {
	membership.List
	version uint64             // version of the document with the list
	others  map[uint64]*remote // by replica ID
	// everyOther has the values of others, and placed those that keep each data shard of the Placements.
	everyOther []*remote
	placed     [][]*remote
}

// remote is another node of the cluster.
type remote struct {
	membership.Replica
	status atomic.Pointer[Status] // nil = not reachable
	// continuesSinks is true once the node has reported this in a Status. It remains true while the node is not
	// reachable.
	continuesSinks atomic.Bool
	commands       atomic.Uint32 // the highest kind of command that the node has reported to support
	replicas       atomic.Int32  // its Config.Replicas at the last answer
	diverged       sync.Map      // shard → raft index at which its state differed from that of the majority
	// silent is the time since which the node has not answered this one, nil if it answers.
	silent atomic.Pointer[time.Time]
	asking singleflight.Group // requests for its status on behalf of writes
}

// isLost reports whether the node has not answered for so long that others take its place; 0 = never.
func (p *remote) isLost(after time.Duration) bool {
	since := p.silent.Load()
	return after > 0 && since != nil && time.Since(*since) > after
}

// divergedShards returns the shards in which the node's state differed from that of the majority.
func (p *remote) divergedShards() (shards []uint64) {
	p.diverged.Range(func(shard, _ any) bool {
		shards = append(shards, shard.(uint64))
		return true
	})
	slices.Sort(shards)
	return shards
}

// keeps reports whether a member keeps a replica of a shard, or is to keep one.
func (m *members) keeps(member, shard uint64) bool {
	_, ok := m.ReplicaOf(member, int(shard)-int(firstDataShard))
	return ok
}

// isReplaced reports whether a member has lost its data, and another one with its name takes its place. Raft refuses
// the new one in a shard until the old one has left it.
func (m *members) isReplaced(member uint64) bool {
	old := m.Replica(member)
	return old != nil && old.State == membership.Leaving && m.Node(old.ID) != old
}

// votes reports whether a member is, or will be, a voter in a shard.
func (m *members) votes(member, shard uint64) bool {
	return m.keeps(member, shard) && (shard != bus.MetaShard || m.VotesOnMetadata(member))
}

// keepers returns the numbers of the members that keep a replica of a shard.
func (m *members) keepers(shard uint64) (all []uint64) {
	for i := range m.Members {
		if m.keeps(m.Members[i].ReplicaID, shard) {
			all = append(all, m.Members[i].ReplicaID)
		}
	}
	return all
}

// voters returns those of the keepers of a shard that vote in it, or will.
func (m *members) voters(shard uint64) []uint64 {
	return slices.DeleteFunc(m.keepers(shard), func(member uint64) bool { return !m.votes(member, shard) })
}

// othersIn returns the other nodes that keep a replica of a shard. The caller must not change the result.
func (m *members) othersIn(shard uint64) []*remote {
	switch at := int(shard) - int(firstDataShard); {
	case at < 0 || m.Placements == nil:
		return m.everyOther
	case at < len(m.placed):
		return m.placed[at]
	}
	return nil
}

// copyingTo returns the member that gets a replica of a shard in place of another one, 0 if none does.
func (p *peers) copyingTo(shard uint64) uint64 {
	all, at := p.members().Placements, int(shard)-int(firstDataShard)
	if at < 0 || at >= len(all) || len(all[at]) <= p.replicas() {
		return 0
	}
	if last := all[at][len(all[at])-1].ReplicaID; last != peer.MemberOf(last) { // the first replicas are not copied
		return peer.MemberOf(last)
	}
	return 0
}

// members returns the member list that this node currently uses.
func (p *peers) members() *members { return p.current.Load() }

// replicas returns how many members should keep a data shard. It is the highest setting of any node, so that shards
// lose no replicas when a node that lacks the setting becomes the leader of the metadata shard.
func (p *peers) replicas() int {
	most := max(leastReplicas, p.config.Replicas)
	for _, other := range p.members().others {
		most = max(most, int(other.replicas.Load()))
	}
	return most
}

// use replaces the member list of this node if the given one is newer.
func (p *peers) use(list membership.List, version uint64) {
	p.using.Lock()
	defer p.using.Unlock()
	old := p.members()
	if old != nil && version <= old.version {
		return
	}
	next := &members{List: list.Clone(), version: version, others: make(map[uint64]*remote)}
	next.Configure(p.config.Members)
	for _, m := range next.Members {
		if m.ReplicaID == p.identity.ReplicaID {
			continue
		}
		next.others[m.ReplicaID] = &remote{Replica: membership.Replica{ID: m.ID, ReplicaID: m.ReplicaID}}
		if old != nil && old.others[m.ReplicaID] != nil {
			next.others[m.ReplicaID] = old.others[m.ReplicaID]
		}
		next.everyOther = append(next.everyOther, next.others[m.ReplicaID])
	}
	for at := range next.Placements {
		next.placed = append(next.placed, slices.DeleteFunc(slices.Clone(next.everyOther), func(other *remote) bool {
			return next.Rank(other.ReplicaID, at) < 0
		}))
	}
	if p.admission != nil {
		p.admission.Use(&next.List)
	}
	p.current.Store(next)
	if old == nil || p.network == nil {
		return
	}
	for replica, other := range old.others {
		if next.others[replica] == nil {
			p.network.Drop(other.ID) // when the node connects again, it receives the reason for the refusal
		}
	}
}

// stored returns the member list from the metadata shard, as applied on this node, and its version.
func (p *peers) stored() (membership.List, uint64, error) {
	d, ok := p.shards.meta().store.Doc(membership.DocumentKey)
	if !ok {
		return p.members().Clone(), 0, nil
	}
	l, err := membership.DecodeList(d.Value)
	return l, d.Version, err
}

// refresh makes the node use the member list from the metadata shard, as applied on this node.
func (p *peers) refresh() {
	list, version, err := p.stored()
	if err != nil {
		p.config.Logger.Error("the list of members could not be read", "error", err)
		return
	}
	p.use(list, version)
}

// save stores the member list of the metadata shard in the identity file for the next start, unless its version has
// already been saved. It returns the saved version. After an error, the next call tries again. Only one goroutine may
// call it, because there is only one temporary file.
func (p *peers) save(saved uint64) uint64 {
	list, version, err := p.stored()
	if err != nil || version <= saved {
		return saved
	}
	id := *p.identity
	id.Last = &list
	if err := id.Save(p.config.settings()); err != nil {
		p.config.Logger.Warn("the list of members was not saved for the next start", "error", err)
		return saved
	}
	return version
}

// name returns the name of a member, "" if there is no such member.
func (p *peers) name(replica uint64) string {
	if m := p.members().Replica(replica); m != nil {
		return m.ID
	}
	return ""
}

// url returns the address at which clients reach a member, "" if it is not known.
func (p *peers) url(replica uint64) string {
	if replica == p.identity.ReplicaID {
		return p.config.URL
	}
	if p.admission == nil {
		return ""
	}
	return p.admission.URL(p.name(replica))
}

// report returns the members as this node sees them, sorted by replica ID. It omits a member that is being replaced by
// a new one with the same name.
func (p *peers) report() []bus.Member {
	now := p.members()
	var all []bus.Member
	for _, m := range now.Members {
		if now.Node(m.ID).ReplicaID == m.ReplicaID {
			all = append(all, p.describe(&m))
		}
	}
	for _, s := range p.shards.all() {
		lags := p.lags(now, s)
		for i := range all {
			if lag, known := lags[all[i].ReplicaID]; known && all[i].Reachable {
				all[i].Lag[s.id] = lag
			}
		}
	}
	return all
}

func (p *peers) describe(m *membership.Member) bus.Member {
	out := bus.Member{
		ReplicaID: m.ReplicaID, ID: m.ID, URL: p.url(m.ReplicaID),
		RaftAddress: m.RaftAddress, Priority: m.Priority, State: m.State, Lag: make(map[uint64]int64),
	}
	_, out.Full, _ = p.diskOf(p.members(), m.ReplicaID)
	other := p.members().others[m.ReplicaID]
	if other == nil {
		out.Reachable, out.Disk, out.Services, out.Obstacles = true, p.disk.State(), p.config.Services, p.obstacles.list()
		return out
	}
	out.Diverged = other.divergedShards()
	if status := other.status.Load(); status != nil {
		out.Reachable, out.Disk, out.Services, out.Obstacles = true, status.Disk, status.Services, status.Obstacles
	}
	return out
}

// lags returns how many entries each reachable replica of a shard lacks, compared with the most advanced one.
//
// The members reported their raft indexes at different times, so each index is first related to that of this node at
// the same time. A node without a replica cannot do that, and prefers the figures of the leader.
func (p *peers) lags(m *members, s *shard) map[uint64]int64 {
	ahead, most := make(map[uint64]int64), int64(math.MinInt64)
	if m.keeps(s.self, s.id) {
		ahead[s.self], most = 0, 0
	}
	for _, other := range m.othersIn(s.id) {
		if status := other.status.Load(); status != nil {
			ahead[other.ReplicaID] = int64(status.Applied[s.id]) - int64(status.own[s.id])
			most = max(most, ahead[other.ReplicaID])
		}
	}
	var told map[uint64]int64
	if status := p.leaderStatus(s); status != nil && !s.isHere() {
		told = status.Led[s.id].Lag
	}
	lags := make(map[uint64]int64, len(ahead))
	for member := range ahead {
		lag, known := told[member]
		if !known {
			lag = most - ahead[member]
		}
		lags[member] = lag
	}
	return lags
}

// commandsKey is the key of a document in the metadata shard with the highest kind of command that all nodes of the
// cluster support. Once it is written, everywhere succeeds even if a node is down.
const commandsKey = "commands"

// commands knows which kinds of commands all nodes of the cluster support.
type commands struct {
	shards *shards
	follow *router // forwards to the leader
}

// recorded reports whether the metadata marks a kind of command as supported by the whole cluster.
func (c *commands) recorded(kind proposal.Kind) bool {
	d, _ := c.shards.meta().store.Doc(commandsKey)
	return len(d.Value) == 1 && d.Value[0] >= byte(kind)
}

// everywhere returns nil if all nodes of the cluster are known to support a kind of command that release 0.1 does
// not have. The state of a node that cannot apply a command would diverge.
func (c *commands) everywhere(ctx context.Context, kind proposal.Kind) error {
	others := c.follow.peers.members().others
	if len(others) == 0 || c.recorded(kind) {
		return nil
	}
	lowest := proposal.LastKind
	for _, other := range others {
		lowest = min(lowest, proposal.Kind(other.commands.Load()))
	}
	if lowest < kind {
		return fault.New(fault.Unavailable, "not_ready",
			"A node of the cluster has not been reached since the start, or has a version that cannot do this")
	}
	documents := Documents{router: c.follow, shards: c.shards}
	// It is written on a full disk too, because adding a node depends on it.
	_, err := documents.transact(ctx, bus.Txn{
		Shard: bus.MetaShard, Puts: []bus.Doc{{Key: commandsKey, Value: []byte{byte(lowest)}}},
	}, false)
	return err
}
