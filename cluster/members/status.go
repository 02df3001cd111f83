package members

import (
	"sync/atomic"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/logtime"
	"leat/cluster/membership"
	"leat/cluster/state"
	"leat/internal/feature"
	"leat/internal/links"
	"leat/log/bus"
)

// Status is a node's answer to a poll. The names of its exported fields are part of the protocol.
type Status struct {
	Applied        map[uint64]uint64 // the applied raft index of each of the node's replicas, by shard
	Digests        map[uint64][]fsm.Digest
	WallMs         int64 // the node's time in Unix ms
	Short          bool  // the disk is almost full, so the node refuses writes to the shards that it leads
	Disk           bus.Disk
	Commands       feature.Version // the highest cluster version that the node supports
	ClusterVersion feature.Version // the cluster version known to the node
	Damaged        []uint64        // shards with damaged records
	Services       map[string]string
	// Leads maps each shard that the node leads to its raft term. Settled maps each of these shards to the newest version
	// of the cluster's member list that the shard's raft membership reflects.
	Leads, Settled map[uint64]uint64
	Replicas       int                 // the node's configured replication factor
	Numbers        map[uint64]uint64   // the raft replica ID of each of the node's replicas, by shard
	Sizes          map[uint64]int64    // the size in bytes of each shard that the node leads
	Arriving       bus.Arriving        // the progress of rebalancing into a newly added shard that the node leads
	Follows        map[uint64]Leader   // the leader of each shard in which the node is a follower
	Led            map[uint64]LedShard // details of each shard that the node leads
	Obstacles      []bus.Obstacle
	Refusing       bool // the node refuses entries and snapshots for lack of disk space, see package followeradmission
	Backups        int  // the number of backups that the node is writing or holds a snapshot for
	// ProposesID is true if the node has a random ID to propose as the cluster's public ID, see
	// membership.Identity.PublicID. Old data directories have none.
	ProposesID bool
	Links      links.Report  // the node's report on its network links
	Memory     *MemoryReport // the node's memory limits and usage
	// Unserved maps each shard that the node cannot serve to the reason.
	Unserved map[uint64]bus.Reason
	// Progress has an entry for each replica that has caught up since its start, by shard. Any other replica may have
	// forgotten more than it has, see package amnesia.
	Progress map[uint64]membership.Progress
	// ClockAheadMs is how far the wall clock is ahead of WallMs. ClockIsSet is logtime.Report.IsSet.
	ClockAheadMs int64
	ClockIsSet   bool
	// FullPeers has the replica IDs of the other members for whose disks the node has recently refused writes as a
	// leader.
	FullPeers []uint64
	// TierPrefix is the prefix whose marker the node has read in the object store, "" if there is none. TierPressure is
	// true while the node's topics exceed its free space.
	TierPrefix   string
	TierPressure bool
	// TierKeep is the node's --tier-keep, 0 if it has no object store.
	TierKeep time.Duration

	localApplied map[uint64]uint64 // the polling node's applied raft index when the status arrived, by shard
	asked        time.Duration     // the uptime of the polling node when it asked
	arrived      time.Duration     // the same when the status arrived
	admitted     atomic.Int64      // disk bytes that the polling node has reserved for writes since the status arrived
}

// SetClocks fills in the fields that describe the node's clocks.
func (s *Status) SetClocks(r logtime.Report) {
	s.WallMs, s.ClockAheadMs, s.ClockIsSet = r.NodeMs, r.WallMs-r.NodeMs, r.IsSet
}

// RefusesEntries reports whether the node refuses entries for lack of disk space or memory.
func (s *Status) RefusesEntries() bool { return s.Refusing || s.Memory != nil && s.Memory.Refusing }

// AddAdmitted reserves disk space on the member that sent the status, for a write that this node has admitted as
// leader. It returns the total bytes reserved since the status arrived.
func (s *Status) AddAdmitted(bytes int64) int64 { return s.admitted.Add(bytes) }

// Leader is the leader of a shard in a raft term. Member is 0 if there is none.
type Leader struct{ Member, Term uint64 }

// LedShard is what the leader of a shard reports about it. The statistics are for nodes that have no replica.
type LedShard struct {
	Checkpointed uint64
	DocBytes     int64
	Lag          map[uint64]int64 // the replication lag of each reachable replica in raft entries, by member
	Pinned       bool             // an operator has chosen this leader
}

// MemoryReport is what a node tells the others about its memory. Sizes are in bytes.
type MemoryReport struct {
	Total          int64
	Limits, Maxima state.Usage           // the current and the highest limit of each pool, see memory.Pool
	Shards         map[uint64]fsm.Memory // the memory usage of each replica, by shard
	Refusing       bool                  // the node refuses raft entries for lack of memory

	arrived  time.Time    // when the polling node received the report
	admitted atomic.Int64 // bytes of memory that the polling node has reserved for writes since the report arrived
}

// Age returns the time since the report arrived.
func (r *MemoryReport) Age() time.Duration { return time.Since(r.arrived) }

// AdmittedBytes returns how much of the member's memory this node has reserved for writes since the report arrived.
func (r *MemoryReport) AdmittedBytes() int64 { return r.admitted.Load() }

// AddAdmitted records that this node has reserved more of the member's memory for a write.
func (r *MemoryReport) AddAdmitted(bytes int64) { r.admitted.Add(bytes) }
