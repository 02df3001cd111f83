package cluster

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"leat/cluster/membership"
)

// remote is another node of the cluster.
type remote struct {
	membership.Replica
	status    atomic.Pointer[Status]       // nil = not reachable
	memory    atomic.Pointer[MemoryReport] // of its last status, also while it is not reachable
	supported atomic.Uint32                // the feature.Version in its last status
	replicas  atomic.Int32                 // its Config.Replicas at the last answer
	diverged  sync.Map                     // shard → raft index at which its state differed from that of the majority
	diskHangs atomic.Bool                  // it has answered the last poll with errDiskHangs
	// ended is true if the node has closed its connection and then refused a new one, until it answers a poll or its
	// machine falls silent. A refusal alone may come from a firewall.
	ended atomic.Bool
	// silent is the time since which the node has not answered this one, nil if it answers.
	silent atomic.Pointer[time.Time]
	missed atomic.Uint64      // raft index of the metadata that the node has not applied in time, see awaitMetadata
	asking singleflight.Group // merges the status requests of concurrent writes, see askAgain

	roundTrip roundTrip
	// services is from its last status, also while it is not reachable.
	services atomic.Pointer[map[string]string]
}

// Status returns the node's last status, or nil if it is not reachable.
func (r *remote) Status() *Status { return r.status.Load() }

// Memory returns the memory report of its last status, even if it is not reachable now. It is nil if there is none.
func (r *remote) Memory() *MemoryReport { return r.memory.Load() }

// Services returns the service addresses of its last status, even if it is not reachable now.
func (r *remote) Services() map[string]string {
	if services := r.services.Load(); services != nil {
		return *services
	}
	return nil
}

// silentSince returns the time of the first poll in the current series of failed ones, or nil if the node answers.
func (r *remote) silentSince() *time.Time { return r.silent.Load() }

// hasEnded reports whether the node's process is known to have exited.
func (r *remote) hasEnded() bool { return r.ended.Load() }

// hasHangingDisk reports whether the node answered the last poll with errDiskHangs.
func (r *remote) hasHangingDisk() bool { return r.diskHangs.Load() }

// RoundTrip returns the estimated round-trip time to the node, or 0 before the first poll.
func (r *remote) RoundTrip() time.Duration { return r.roundTrip.estimate() }

// divergedShards returns the shards in which the node's state differed from that of the majority.
func (r *remote) divergedShards() (shards []uint64) {
	r.diverged.Range(func(shard, _ any) bool {
		shards = append(shards, shard.(uint64))
		return true
	})
	slices.Sort(shards)
	return shards
}
