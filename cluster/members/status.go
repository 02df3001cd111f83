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

// Status is a node's answer to a poll. The names of its exported fields are part of the protocol.
type Status struct {
	Applied map[uint64]uint64 // raft index by shard
	Digests map[uint64][]fsm.Digest
	WallMs  int64 // wall clock, in ms since the Unix epoch
	Short   bool  // the disk is almost full, so the node refuses writes to the shards that it leads
	Lack    int64 // bytes that should be freed on the disk, 0 = none
	// ContinuesSinks is always true. Otherwise release 0.5 would mistake the node for one of release 0.1.
	ContinuesSinks bool
	Disk           bus.Disk
	Commands       feature.Version // the highest cluster version that the node supports
	ClusterVersion feature.Version // as far as the node knows it; 0 for nodes of release 0.6 and earlier
	Damaged        []uint64        // shards with damaged records
	Services       map[string]string
	// Leads has the raft term of each shard that the node leads. Settled has, for the same shards, the version of the
	// member list that the shard's replicas match.
	Leads, Settled map[uint64]uint64
	Replicas       int                 // Config.Replicas
	Numbers        map[uint64]uint64   // the raft replica ID of each of the node's replicas, by shard
	Sizes          map[uint64]int64    // the size in bytes of each shard that the node leads
	Arriving       bus.Arriving        // what is still moving to a new shard that the node leads
	Follows        map[uint64]Leader   // the leader of each shard in which the node is a follower
	Led            map[uint64]LedShard // details of each shard that the node leads
	Obstacles      []bus.Obstacle
	Refusing       bool // the node refuses entries and snapshots for lack of disk space, see package followerlimits
	Backups        int  // the number of backups in progress that depend on the node
	// ProposesID is true if the node has a membership.Identity.PublicID. Directories from 0.4 or earlier have none.
	ProposesID bool
	Links      links.Report  // empty for nodes of release 0.6 and earlier
	Memory     *MemoryReport // nil for nodes of release 0.6 and earlier
	// Unserved has the shards that the node cannot serve. Nodes of release 0.6 and earlier report none.
	Unserved map[uint64]bus.Reason

	localApplied map[uint64]uint64 // the polling node's own raft indexes when the status arrived
	arrived      time.Time         // when the status arrived, by the clock of the polling node
	admitted     atomic.Int64      // bytes that the polling node has admitted for this node's disk since then
}

// RefusesEntries reports whether the node refuses entries for lack of disk space or memory.
func (s *Status) RefusesEntries() bool { return s.Refusing || s.Memory != nil && s.Memory.Refusing }

// AddAdmitted counts bytes that this node has admitted for the member's disk. It returns their total since the status
// arrived.
func (s *Status) AddAdmitted(bytes int64) int64 { return s.admitted.Add(bytes) }

// Leader is the leader of a shard in a raft term. Member is 0 if there is none.
type Leader struct{ Member, Term uint64 }

// LedShard has the figures that the leader of a shard reports for nodes without a replica of it.
type LedShard struct {
	Checkpointed uint64
	DocBytes     int64
	Lag          map[uint64]int64 // the raft entries that each reachable replica lacks, by member
}

// MemoryReport is what a node tells the others about its memory. Sizes are in bytes.
type MemoryReport struct {
	Total          int64
	Limits, Maxima state.Usage           // the current and the highest limit of each pool, see memory.Pool
	Shards         map[uint64]fsm.Memory // of its replicas
	Refusing       bool                  // it refuses entries for lack of memory, see package followerlimits

	arrived  time.Time    // when the polling node received it
	admitted atomic.Int64 // bytes that the polling node has admitted since then
}

// Age returns the time since the report arrived.
func (r *MemoryReport) Age() time.Duration { return time.Since(r.arrived) }

// AdmittedBytes returns the memory that this node has admitted for the member since the report arrived.
func (r *MemoryReport) AdmittedBytes() int64 { return r.admitted.Load() }

// AddAdmitted adds to AdmittedBytes.
func (r *MemoryReport) AddAdmitted(bytes int64) { r.admitted.Add(bytes) }
