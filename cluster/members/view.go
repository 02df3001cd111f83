package members

import (
	"slices"

	"leat/cluster/control"
	"leat/cluster/membership"
)

// View is one version of the member list, with a Remote for each other node. It is immutable, except for the state of
// the Remotes.
type View struct {
	membership.List
	Version uint64             // version of the document that stores the list in the metadata shard
	Others  map[uint64]*Remote // the other nodes of the cluster, by replica ID
	// OtherList has the values of Others as a slice. placed[i] is the subset of OtherList that has a replica of the
	// i-th data shard, according to Placements[i].
	OtherList []*Remote
	placed    [][]*Remote
}

// OthersIn returns the other nodes that keep a replica of a shard. The caller must not change the result.
func (m *View) OthersIn(shard uint64) []*Remote {
	switch at := int(shard) - int(membership.FirstDataShard); {
	case at < 0 || m.Placements == nil:
		return m.OtherList
	case at < len(m.placed):
		return m.placed[at]
	}
	return nil
}

// Members returns the member list that this node currently uses.
func (p *Peers) Members() *View { return p.current.Load() }

// minReplicas is the minimum number of replicas of a data shard, if the cluster has that many members.
const minReplicas = 3

// List returns the member list in the form that package control uses.
func (p *Peers) List() control.List {
	m := p.Members()
	return control.List{List: &m.List, Version: m.Version, Copies: p.Replicas()}
}

// Replicas returns how many replicas a data shard should have: the highest Config.Replicas of any node. Using the
// highest value keeps shards from losing replicas when a node with a lower value becomes the leader of the metadata
// shard.
func (p *Peers) Replicas() int {
	most := max(minReplicas, p.config.Replicas)
	for _, other := range p.Members().Others {
		most = max(most, int(other.replicas.Load()))
	}
	return most
}

// Use replaces the member list of this node if the given one is newer.
//
// A node starts with a bootstrap list of version 0, received on joining or loaded from its identity file. Replaying the
// metadata shard can yield stale lists that lack some members of the bootstrap list. Use ignores stale lists. Otherwise
// the node could refuse connections from the current leader, and would never receive the next list.
func (p *Peers) Use(list membership.List, version uint64) {
	p.useMu.Lock()
	defer p.useMu.Unlock()
	old := p.Members()
	if old != nil && (version <= old.Version || old.Version == 0 && list.Predates(&old.List)) {
		return
	}
	next := &View{List: list.Clone(), Version: version, Others: make(map[uint64]*Remote)}
	next.Configure(p.config.Settings.Nodes)
	for _, m := range next.Members {
		if m.ReplicaID == p.Identity.ReplicaID {
			continue
		}
		next.Others[m.ReplicaID] = &Remote{Replica: membership.Replica{ID: m.ID, ReplicaID: m.ReplicaID}}
		if old != nil && old.Others[m.ReplicaID] != nil {
			next.Others[m.ReplicaID] = old.Others[m.ReplicaID]
		}
		next.OtherList = append(next.OtherList, next.Others[m.ReplicaID])
	}
	for at := range next.Placements {
		next.placed = append(next.placed, slices.DeleteFunc(slices.Clone(next.OtherList), func(other *Remote) bool {
			return next.Rank(other.ReplicaID, at) < 0
		}))
	}
	if p.Admission != nil {
		p.Admission.Use(&next.List)
	}
	p.current.Store(next)
	if old == nil || p.IsLone() {
		return
	}
	for replica, other := range old.Others {
		if next.Others[replica] == nil {
			p.Network.Drop(other.ID, replica) // if the removed node reconnects, it is refused and told why
		}
	}
}

// StoredList returns the member list from the metadata shard, as applied on this node, and its version.
func (p *Peers) StoredList() (membership.List, uint64, error) {
	d, ok := p.shards.MetaStore().Doc(membership.DocumentKey)
	if !ok {
		return p.Members().Clone(), 0, nil
	}
	l, err := membership.DecodeList(d.Value)
	return l, d.Version, err
}

// Refresh makes the node use the member list from the metadata shard, as applied on this node.
func (p *Peers) Refresh() {
	list, version, err := p.StoredList()
	if err != nil {
		p.config.Logger.Error("the list of members could not be read", "error", err)
		return
	}
	p.Use(list, version)
}

// save writes the member list from the metadata shard to the identity file, for the next start of the node. fileVersion
// is the version of the list that is already in the file; save is a no-op unless the shard's list is newer. save
// returns the file's new version, or fileVersion if nothing was written.
//
// Only one goroutine may call save, because all calls use the same temporary file.
func (p *Peers) save(fileVersion uint64) uint64 {
	list, version, err := p.StoredList()
	if err != nil || version <= fileVersion {
		return fileVersion
	}
	id := *p.Identity
	id.Last = &list
	if err := id.Save(p.config.Settings); err != nil {
		p.config.Logger.Warn("the list of members was not saved for the next start", "error", err)
		return fileVersion
	}
	return version
}

// Name returns the name of a member, "" if there is no such member.
func (p *Peers) Name(replica uint64) string {
	if m := p.Members().Replica(replica); m != nil {
		return m.ID
	}
	return ""
}

// URL returns the address at which clients reach a member, "" if it is not known.
func (p *Peers) URL(replica uint64) string {
	if replica == p.Identity.ReplicaID {
		return p.config.URL
	}
	if p.Admission == nil {
		return ""
	}
	return p.Admission.URL(p.Name(replica))
}
