package cluster

import (
	"slices"

	"leat/cluster/control"
	"leat/cluster/membership"
)

// members is the member list that a node uses, with the status of the other nodes. Only their status changes; the rest
// is immutable.
type members struct {
	membership.List
	version uint64             // version of the document with the list
	others  map[uint64]*remote // by replica ID
	// everyOther has the values of others. placed has, for each entry of Placements, those of them that keep the shard.
	everyOther []*remote
	placed     [][]*remote
}

// othersIn returns the other nodes that keep a replica of a shard. The caller must not change the result.
func (m *members) othersIn(shard uint64) []*remote {
	switch at := int(shard) - int(membership.FirstDataShard); {
	case at < 0 || m.Placements == nil:
		return m.everyOther
	case at < len(m.placed):
		return m.placed[at]
	}
	return nil
}

// members returns the member list that this node currently uses.
func (p *peers) members() *members { return p.current.Load() }

// leastReplicas is the minimum number of members that keep a data shard, if the cluster has as many.
const leastReplicas = 3

// list returns the member list in the form that package control uses.
func (p *peers) list() control.List {
	m := p.members()
	return control.List{List: &m.List, Version: m.version, Copies: p.replicas()}
}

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
//
// The list from the invitation or the identity file has no version. While the node replays the metadata shard, it finds
// lists that lack some of those members. With one of them it could refuse the leader, and so never get the next list.
func (p *peers) use(list membership.List, version uint64) {
	p.using.Lock()
	defer p.using.Unlock()
	old := p.members()
	if old != nil && (version <= old.version || old.version == 0 && list.Predates(&old.List)) {
		return
	}
	next := &members{List: list.Clone(), version: version, others: make(map[uint64]*remote)}
	next.Configure(p.config.Settings.Nodes)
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
	if old == nil || p.isLone() {
		return
	}
	for replica, other := range old.others {
		if next.others[replica] == nil {
			p.network.Drop(other.ID, replica) // when the node connects again, it receives the reason for the refusal
		}
	}
}

// stored returns the member list from the metadata shard, as applied on this node, and its version.
func (p *peers) stored() (membership.List, uint64, error) {
	d, ok := p.shards.MetaStore().Doc(membership.DocumentKey)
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
	if err := id.Save(p.config.Settings); err != nil {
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
