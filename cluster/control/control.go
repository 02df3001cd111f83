// Package control brings the raft groups of a cluster in line with its member list.
//
// An operator's request, such as adding a node, only changes the list (members.go, growth.go). Every node runs the
// same loops, and each loop acts only for the shards that its node leads:
//
//   - The leader of a shard adds and removes replicas until they match the list (reconfigure.go).
//   - The leader of the metadata shard assigns the data shards to members (distribute.go), and records in the list
//     that a member has joined or left (finish.go).
//   - The leader of a new shard moves a share of the existing data to it (fill.go).
//   - The leader of a shard passes the leadership to the preferred node (leaders.go).
//
// The loops keep no state that a new leader needs: it continues from the list and from the membership in raft. A loop
// that cannot proceed records the reason in Obstacles.
//
// The package sees and changes the cluster only through View, Raft, Store and Mover, so its tests need no cluster.
package control

import (
	"context"
	"log/slog"
	"sync/atomic"

	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/internal/links"
	"leat/log/bus"
)

// View is what a node knows about its cluster. It knows the other nodes from the last poll of their status, so only
// Poll waits.
type View interface {
	List() List
	// Ready reports whether this node serves clients and is not shutting down.
	Ready() bool
	// DataShards returns the IDs of the data shards that this node knows. It may not know the newest ones of the list.
	DataShards() []uint64
	Shard(id uint64) Shard
	// SizeBytes returns the size of one replica of a shard, 0 if it is unknown.
	SizeBytes(shard uint64) int64
	// Member and Replica also describe this node. They return the zero value for a node that is not a member.
	Member(id uint64) Member
	Replica(member, shard uint64) Replica
	// Poll asks another member for its status now, and reports whether it has answered. It logs why it has not.
	Poll(ctx context.Context, member uint64) bool
	// Unreachable returns a suffix for messages that names the unreachable members, "" if there are none.
	Unreachable() string
	// BrokenLinks returns the links between live members that are down or not steady yet.
	BrokenLinks() []links.Broken
}

// Raft changes the raft groups of the shards that this node leads.
type Raft interface {
	// Replicas returns the replicas of a shard, and for each whether it is a voter.
	Replicas(ctx context.Context, shard uint64) (votes map[uint64]bool, err error)
	// Add adds a non-voting replica, and Promote makes it a voter. node is the name of its member.
	Add(ctx context.Context, shard, replica uint64, node string) error
	Promote(ctx context.Context, shard, replica uint64, node string) error
	Remove(ctx context.Context, shard, replica uint64) error
	// Resume makes raft send a non-voting replica what it lacks. It does not wait.
	Resume(shard, replica uint64)
	// Transfer starts a transfer of the leadership. Raft gives up after an election timeout.
	Transfer(shard, replica uint64) error
}

// Store keeps the member list. After Read or Write has succeeded, View.List is at least as new as their list.
type Store interface {
	// Read returns a copy of the list with all changes that were acknowledged before the call.
	Read(ctx context.Context) (list membership.List, version uint64, err error)
	// Write replaces the list. The error is a Conflict if the stored list no longer has the given version.
	Write(ctx context.Context, list *membership.List, version uint64) error
}

// List is a version of the member list. The list of a View is shared, and must be cloned before it is changed.
type List struct {
	*membership.List
	Version uint64 // 0 while the members have never changed
	Copies  int    // how many members should keep a data shard
}

// Shard is the state of a shard.
type Shard struct {
	Leader, Term uint64 // Leader is the number of a member, 0 if none is known
	Own          uint64 // the number of this node's replica in raft, 0 if it has none
	Down         bool   // it has had no leader for longer than an election takes
	Open         bool   // clients can use it; an added shard needs a leader and all its reachable replicas for that
	Pinned       bool   // an operator has chosen its present leader
}

// Member is the state of a node. If it is not reachable, only Lost can be set.
type Member struct {
	Reachable bool
	Lost      bool  // it has not answered for so long that other members take over its shards
	Full      bool  // it refuses writes for lack of disk space
	Tight     bool  // it has no disk space to spare
	RoomBytes int64 // how much it can store before it is full
	InBackup  bool  // a backup would fail if the node stopped now
}

// Replica is the state of a shard on one member. It is the zero value if the member is not reachable.
type Replica struct {
	Open     bool   // the member runs a replica of the shard
	Applied  uint64 // raft index
	CaughtUp bool   // it is another node's replica, and close enough to this node's to vote or lead
	Damaged  bool   // it cannot serve all records
	Settled  uint64 // see Controller.Settled; only set for another node that leads the shard
}

// Controller is one node's part in controlling the cluster. It is safe for concurrent use once its fields are set.
type Controller struct {
	Self          uint64 // the number of this node among the members
	InitialShards int    // the number of data shards that the cluster began with
	View          View
	Raft          Raft
	Obstacles     *Obstacles
	Logger        *slog.Logger

	settled [membership.FirstDataShard + membership.MaxDataShards]atomic.Uint64 // by shard
}

// Settled returns the version of the list that the replicas of a shard match. It is only valid while this node leads
// the shard.
func (c *Controller) Settled(shard uint64) uint64 { return c.settled[shard].Load() }

// shards returns the IDs of all shards, the metadata shard first.
func (c *Controller) shards() []uint64 {
	return append([]uint64{bus.MetaShard}, c.View.DataShards()...)
}

func (c *Controller) leads(shard uint64) bool { return c.View.Shard(shard).Leader == c.Self }

func (c *Controller) reaches(member uint64) bool { return c.View.Member(member).Reachable }

// name returns the name of the member that a replica belongs to, "" if there is no such member.
func (c *Controller) name(replica uint64) string {
	if m := c.View.List().Replica(peer.MemberOf(replica)); m != nil {
		return m.ID
	}
	return ""
}
