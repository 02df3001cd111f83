// Package membership keeps the list of the members of a cluster and of the data directory of each,
// and decides how a new or a lost directory becomes that of a member. Package cluster changes the
// raft groups accordingly.
package membership

import (
	"encoding/json"
	"slices"
	"strings"

	"leat/cluster/peer"
	"leat/internal/fault"
)

// DocumentKey is the document of the metadata shard that has the List, in JSON (docs/internals/formats/members.md).
// Until the first change there is none, and the nodes that the cluster was started with are its members.
const DocumentKey = "cluster/members"

// Older versions refuse a list with grownFormat, which has the shards that were added to the running cluster, and with
// placedFormat, which has shards that not every member keeps.
const (
	listFormat   = 1
	grownFormat  = 2
	placedFormat = 3
)

// The states of a member.
const (
	Voting  = "voting"  // it votes in every shard
	Joining = "joining" // it is being added to the shards
	Leaving = "leaving" // it is being removed from them
	Removed = "removed" // it is in no shard and not in the list
)

// Node is a node in the configuration.
type Node struct {
	ID          string // its name, which never changes
	RaftAddress string // host:port where other nodes reach it; may change between starts
	URL         string // address for clients, until the node has sent another one
	Priority    int    // the nodes with the highest priority lead the shards
}

// Replica is a node with one data directory: its replicas have this number in every shard.
type Replica struct {
	ID        string `json:"id"`
	ReplicaID uint64 `json:"replica_id"`
}

// Member is a member of a cluster. If a node has lost its data directory, a new member with the same name replaces it.
// Until that is complete, the list has both.
type Member struct {
	ID          string `json:"id"`
	ReplicaID   uint64 `json:"replica_id"`
	RaftAddress string `json:"raft_address"`
	URL         string `json:"url,omitempty"`
	Priority    int    `json:"priority"`
	State       string `json:"state"`
	Reachable   bool   `json:"reachable,omitempty"` // in an Invitation, from the node that gave it
}

// List has the members that a cluster should have.
type List struct {
	Format        int       `json:"format"`
	NextReplicaID uint64    `json:"next_replica_id"` // numbers are never used again
	Members       []Member  `json:"members"`         // by number
	Removed       []Replica `json:"removed,omitempty"`
	Shards        []Shard   `json:"shards,omitempty"` // added to the running cluster, by number
	// Placements has the members that keep each data shard, by number, the first data shard first. There are none while
	// every member keeps all.
	Placements []Placement `json:"placements,omitempty"`
	// Generation counts the replicas that members got after the shard had begun.
	Generation uint64 `json:"generation,omitempty"`
}

// Placement is the members that keep a replica of a shard, with the numbers of these replicas in raft. The first
// one should lead it.
type Placement []Replica

// Shard is a data shard that was added to a running cluster.
type Shard struct {
	// Replicas began it. There are none if its contents come from a backup, or if this node has joined later.
	Replicas []Replica `json:"replicas,omitempty"`
	// Filling means that existing data is moving to it. It accepts no new partitions or queries until then.
	Filling bool `json:"filling,omitempty"`
}

// AddShard adds a data shard that begins with the given replicas.
func (l *List) AddShard(first []Replica) {
	l.Shards = append(l.Shards, Shard{Replicas: first, Filling: true})
	if l.Placements != nil {
		l.Placements = append(l.Placements, first)
	}
	l.Format = max(l.Format, grownFormat)
}

// ReplicaOf returns the number of a member's replica in a data shard, the first data shard being 0; ok is false if the
// member keeps none.
func (l *List) ReplicaOf(member uint64, shard int) (replica uint64, ok bool) {
	if shard < 0 || l.Placements == nil {
		return member, true
	}
	rank := l.Rank(member, shard)
	if rank < 0 {
		return 0, false
	}
	return l.Placements[shard][rank].ReplicaID, true
}

// Place begins to place data shards: until then, every member keeps all of them.
func (l *List) Place(shards int) {
	var all Placement
	for _, m := range l.Voting() {
		all = append(all, Replica{ID: m.ID, ReplicaID: m.ReplicaID})
	}
	l.Placements, l.Format = nil, placedFormat
	for shard := range shards {
		first := (1 + shard) % len(all) // its leader so far, if the priorities are equal
		l.Placements = append(l.Placements, slices.Concat(all[first:], all[:first]))
	}
}

// Rank returns the position of a member in the Placement of a data shard, -1 if it has none.
func (l *List) Rank(member uint64, shard int) int {
	if shard >= len(l.Placements) {
		return -1 // the list is from before the shard was added
	}
	return slices.IndexFunc(l.Placements[shard], func(r Replica) bool { return peer.MemberOf(r.ReplicaID) == member })
}

// Keep adds a replica of a data shard on a member, with a number that no replica of the shard has had.
func (l *List) Keep(m *Member, shard int) {
	l.Generation++
	added := Replica{ID: m.ID, ReplicaID: l.Generation<<peer.GenerationBits | m.ReplicaID}
	l.Placements[shard] = append(slices.Clip(l.Placements[shard]), added)
}

// GiveUp removes the replica of a data shard from a member.
func (l *List) GiveUp(member uint64, shard int) {
	l.Placements[shard] = slices.DeleteFunc(slices.Clone(l.Placements[shard]), func(r Replica) bool {
		return peer.MemberOf(r.ReplicaID) == member
	})
}

// DecodeList reads the document.
func DecodeList(value []byte) (List, error) {
	var l List
	if err := json.Unmarshal(value, &l); err != nil {
		return l, fault.New(fault.Corrupt, "corrupt", "the member list %s: %w", DocumentKey, err)
	}
	if l.Format < listFormat || l.Format > placedFormat {
		return l, fault.New(fault.Unsupported, "unknown_format",
			"the member list %s has format %d, this version reads %d to %d", DocumentKey, l.Format, listFormat, placedFormat)
	}
	return l, nil
}

// Number gives the nodes of a new cluster their replica numbers: the same on every node, whatever the order of its
// list.
func Number(nodes []Node) []Replica {
	all := make([]Replica, len(nodes))
	for i, n := range nodes {
		all[i].ID = n.ID
	}
	slices.SortFunc(all, func(a, b Replica) int { return strings.Compare(a.ID, b.ID) })
	for i := range all {
		all[i].ReplicaID = uint64(i + 1)
	}
	return all
}

// founding returns the list of a cluster whose members have never changed.
func founding(founders []Replica, nodes []Node) List {
	l := List{Format: listFormat}
	for _, r := range founders {
		l.NextReplicaID = max(l.NextReplicaID, r.ReplicaID+1)
		l.Members = append(l.Members, Member{ID: r.ID, ReplicaID: r.ReplicaID, State: Voting})
	}
	l.Configure(nodes)
	return l
}

// Configure sets the addresses of the members to those in the configuration of this node.
func (l *List) Configure(nodes []Node) {
	for i := range l.Members {
		m := &l.Members[i]
		at := slices.IndexFunc(nodes, func(n Node) bool { return n.ID == m.ID })
		if at >= 0 {
			m.RaftAddress, m.URL, m.Priority = nodes[at].RaftAddress, nodes[at].URL, nodes[at].Priority
		}
	}
}

// Replica finds a member by its number, nil for none.
func (l *List) Replica(replica uint64) *Member {
	for i := range l.Members {
		if l.Members[i].ReplicaID == replica {
			return &l.Members[i]
		}
	}
	return nil
}

// Node finds a member by its name, nil for none. Of a member that is being replaced it returns the new one.
func (l *List) Node(id string) *Member {
	var found *Member
	for i := range l.Members {
		if m := &l.Members[i]; m.ID == id && (found == nil || found.State == Leaving) {
			found = m
		}
	}
	return found
}

// wasRemoved reports whether a number belongs to a former member.
func (l *List) wasRemoved(replica uint64) bool {
	return slices.ContainsFunc(l.Removed, func(r Replica) bool { return r.ReplicaID == replica })
}

// Changing returns a member that is joining or leaving, or nil. It skips the members for which ignore is true; ignore
// may be nil.
func (l *List) Changing(ignore func(*Member) bool) *Member {
	for i := range l.Members {
		if m := &l.Members[i]; m.State != Voting && (ignore == nil || !ignore(m)) {
			return m
		}
	}
	return nil
}

// Voting lists the members that are neither joining nor leaving.
func (l *List) Voting() []Member {
	return slices.DeleteFunc(slices.Clone(l.Members), func(m Member) bool { return m.State != Voting })
}

// MaxVoters is how many members vote in the metadata shard. The others keep it too, but commits do not wait for them.
const MaxVoters = 7

// VotesOnMetadata reports whether a member is, or will be, a voter in the metadata shard: one of the first that do not
// leave. So nobody loses the vote when the list changes, which raft would not allow.
func (l *List) VotesOnMetadata(member uint64) bool {
	before := 0
	for _, m := range l.Members {
		if m.ReplicaID == member {
			return before < MaxVoters
		}
		if m.State != Leaving {
			before++
		}
	}
	return false
}

// Add adds a member that is joining, and returns its number.
func (l *List) Add(n Node) uint64 {
	replica := l.NextReplicaID
	l.NextReplicaID++
	l.Members = append(l.Members, Member{
		ID: n.ID, ReplicaID: replica, RaftAddress: n.RaftAddress, URL: n.URL, Priority: n.Priority, State: Joining,
	})
	return replica
}

// Clone returns a copy that shares nothing with the list.
func (l *List) Clone() List {
	out := *l
	out.Members, out.Removed, out.Shards = slices.Clone(l.Members), slices.Clone(l.Removed), slices.Clone(l.Shards)
	out.Placements = slices.Clone(l.Placements)
	return out
}

// Predates reports whether the list is from before one of the members of another list was added.
func (l *List) Predates(other *List) bool {
	return slices.ContainsFunc(other.Members, func(m Member) bool { return m.ReplicaID >= l.NextReplicaID })
}

// ever reports whether a node is or was a member.
func (l *List) ever(id string) bool {
	return l.Node(id) != nil || slices.ContainsFunc(l.Removed, func(r Replica) bool { return r.ID == id })
}

// knowsRemoved is false for a list that was made from an Invitation, which names only the present members.
func (l *List) knowsRemoved() bool { return l.NextReplicaID != 0 }
