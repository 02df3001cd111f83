package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/cluster/proposal"
	"leat/internal/bus"
	"leat/internal/fault"
)

// members is the member list that a node uses, with the status of the other nodes. Only their status changes; the rest
// is immutable.
type members struct {
	membership.List
	version uint64             // version of the document with the list
	others  map[uint64]*remote // by replica ID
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
	for _, s := range p.shards.here() {
		now.addLag(all, s.id)
	}
	return all
}

func (p *peers) describe(m *membership.Member) bus.Member {
	out := bus.Member{
		ReplicaID: m.ReplicaID, ID: m.ID, URL: p.url(m.ReplicaID),
		RaftAddress: m.RaftAddress, Priority: m.Priority, State: m.State,
	}
	other := p.members().others[m.ReplicaID]
	if other == nil {
		out.Disk, out.Services = p.disk.State(), p.config.Services
		return out
	}
	out.Diverged = other.divergedShards()
	if status := other.status.Load(); status != nil {
		out.Disk, out.Services = status.Disk, status.Services
	}
	return out
}

// addLag sets the number of entries that each member lacks in a shard, compared with the most advanced one. The members
// reported their raft indexes at different times, so each index is first related to that of this node at the same time.
func (m *members) addLag(all []bus.Member, shard uint64) {
	ahead, most := make([]int64, len(all)), int64(0)
	for i := range all {
		member := &all[i]
		if other := m.others[member.ReplicaID]; other == nil {
			member.Reachable = true
		} else if status := other.status.Load(); status != nil {
			if member.Reachable = true; !m.keeps(member.ReplicaID, shard) {
				continue
			}
			ahead[i] = int64(status.Applied[shard]) - int64(status.own[shard])
			most = max(most, ahead[i])
		}
	}
	for i := range all {
		if all[i].Lag == nil {
			all[i].Lag = make(map[uint64]int64)
		}
		if all[i].Reachable && m.keeps(all[i].ReplicaID, shard) {
			all[i].Lag[shard] = most - ahead[i]
		}
	}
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

// everywhere returns nil if all nodes of the cluster are known to support a kind of command that version 9c1b0f3 does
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
	_, err := documents.Transact(ctx, bus.Txn{
		Shard: bus.MetaShard, Puts: []bus.Doc{{Key: commandsKey, Value: []byte{byte(lowest)}}},
	})
	return err
}
