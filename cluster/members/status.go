package members

import (
	"sync/atomic"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/state"
	"leat/internal/feature"
	"leat/internal/links"
	"leat/log/bus"
)

// Status is the status that a node reports to the others.
type Status struct {
	Applied map[uint64]uint64 // raft index by shard
	Digests map[uint64][]fsm.Digest
	WallMs  int64 // wall clock, in ms since the Unix epoch
	Short   bool  // the disk is almost full, so the node refuses writes to the shards whose leader it is
	Lack    int64 // bytes that should be freed on the disk, 0 = none
	// ContinuesSinks is always true. Without it, release 0.5 takes the node for one of release 0.1.
	ContinuesSinks bool
	Disk           bus.Disk
	Commands       feature.Version // the highest that the node supports; the name is part of the protocol
	ClusterVersion feature.Version // as far as the node knows it; 0 for nodes of release 0.6 and earlier
	Damaged        []uint64        // shards with damaged records
	Services       map[string]string
	// Leads has the raft term of each shard whose leader the node is, and Settled the version of the member list that the
	// replicas of the shard match.
	Leads, Settled map[uint64]uint64
	Replicas       int                 // Config.Replicas
	Numbers        map[uint64]uint64   // the numbers of the node's replicas in raft, by shard
	Sizes          map[uint64]int64    // in bytes, of the shards whose leader the node is
	Arriving       bus.Arriving        // what is moving to the new shard that the node leads
	Follows        map[uint64]Leader   // the leaders of the shards that the node keeps and does not lead
	Led            map[uint64]LedShard // the shards whose leader the node is
	Obstacles      []bus.Obstacle
	Refusing       bool // the node takes no more entries or snapshots for lack of disk space, see intake
	Backups        int  // see backups.inProgress
	// ProposesID is true if the node has a membership.Identity.PublicID. Directories from 0.4 or earlier have none.
	ProposesID bool
	Links      links.Report  // empty for nodes of release 0.6 and earlier
	Memory     *MemoryReport // nil for nodes of release 0.6 and earlier
	// Unserved has the shards that the node cannot serve. Nodes of release 0.6 and earlier report none.
	Unserved map[uint64]bus.Reason

	localApplied map[uint64]uint64 // Applied of the polling node at the same time
	arrived      time.Time         // when the status arrived, by the clock of the polling node
	admitted     atomic.Int64      // bytes that the polling node has admitted for that disk since then
}

// RefusesEntries reports whether the node refuses entries for lack of disk space or memory.
func (s *Status) RefusesEntries() bool { return s.Refusing || s.Memory != nil && s.Memory.Refusing }

// AddAdmitted counts bytes that this node has admitted for the member's disk. It returns their total since the status
// arrived.
func (s *Status) AddAdmitted(bytes int64) int64 { return s.admitted.Add(bytes) }

// Leader is the leader of a shard in a raft term. Member is 0 if there is none.
type Leader struct{ Member, Term uint64 }

// LedShard is what the leader of a shard tells the nodes without a replica about it.
type LedShard struct {
	Checkpointed uint64
	DocBytes     int64
	Lag          map[uint64]int64 // the raft entries that each reachable replica lacks, by member
}

// MemoryReport is what a node tells the others about its memory. Sizes are in bytes.
type MemoryReport struct {
	Total          int64
	Limits, Maxima state.Usage           // of the pools, see memory.Pool
	Shards         map[uint64]fsm.Memory // of its replicas
	Refusing       bool                  // it lets a replica fall behind, see checkReplicaFits

	arrived  time.Time    // at the polling node
	admitted atomic.Int64 // bytes that the polling node has admitted since then
}

// Age returns the time since the report arrived.
func (r *MemoryReport) Age() time.Duration { return time.Since(r.arrived) }

// AdmittedBytes returns the memory that this node has admitted for the member since the report arrived.
func (r *MemoryReport) AdmittedBytes() int64 { return r.admitted.Load() }

// AddAdmitted adds to AdmittedBytes.
func (r *MemoryReport) AddAdmitted(bytes int64) { r.admitted.Add(bytes) }
