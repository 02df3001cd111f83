package membership

import (
	"leat/internal/fault"
	"leat/log"
)

// Invitation has what a node needs to join a running cluster. It is the answer to GET /cluster/members.
type Invitation struct {
	Cluster     string   `json:"cluster"`
	DataShards  int      `json:"data_shards"`
	AddedShards int      `json:"added_shards"`
	Placed      bool     `json:"placed"` // not every member keeps every data shard
	Members     []Member `json:"members"`
}

// Member finds the member that a node is or is to become. Errors: NotFound "not_a_member".
func (i *Invitation) Member(node string) (*Member, error) {
	l := List{Members: i.Members}
	if m := l.Node(node); m != nil && m.State != Leaving {
		return m, nil
	}
	return nil, fault.New(fault.NotFound, "not_a_member",
		"the cluster has no member %q: add it first, with \"leat cluster members add\"", node)
}

// accept sets the identity of a new directory to that of the member.
func (i *Invitation) accept(id *Identity, node string) error {
	m, err := i.Member(node)
	if err != nil {
		return err
	}
	if m.State != Joining {
		return fault.New(fault.Conflict, "identity_lost",
			`node %q is a member with a different data directory: restore that directory, or start over with "leat `+
				`cluster rejoin"`, node)
	}
	id.Format, id.ReplicaID, id.RaftAddress = joinedFormat, m.ReplicaID, m.ID
	id.Cluster, id.DataShards = i.Cluster, i.DataShards
	id.Last = &List{Format: listFormat, Members: i.Members, Shards: make([]Shard, i.AddedShards)}
	if i.Placed {
		id.Last.Placements = make([]Placement, i.DataShards+i.AddedShards)
	}
	return nil
}

// Owner reads which node of a cluster a data directory belongs to, "" for none yet, and the invitation with which it
// joined, nil if it did not.
func Owner(files log.FS, dir string) (node string, invitation *Invitation, err error) {
	s := Settings{Dir: dir, FS: files}
	id, err := Existing(&s)
	if err != nil || id == nil || id.Format == singleFormat {
		return "", nil, err
	}
	return id.RaftAddress, id.invitation(), nil
}

// Invite returns the invitation that a node starts with: that of the settings for a new directory, otherwise the one
// with which it joined, nil if it did not join.
func Invite(s *Settings) (*Invitation, error) {
	id, err := Existing(s)
	switch {
	case err != nil:
		return nil, err
	case id == nil:
		return s.Invitation, nil
	case id.Format == singleFormat && s.Invitation != nil:
		return nil, fault.New(fault.Conflict, "other_node",
			"%s belongs to a standalone node; a node that joins a cluster needs a new directory", s.Dir)
	}
	return id.invitation(), nil
}

func (id *Identity) invitation() *Invitation {
	if id.Format != joinedFormat || id.Last == nil {
		return nil
	}
	return &Invitation{
		Cluster: id.Cluster, DataShards: id.DataShards, AddedShards: len(id.Last.Shards), Members: id.Last.Members,
		Placed: id.Last.Placements != nil,
	}
}
