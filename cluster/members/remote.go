package members

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"leat/cluster/membership"
)

// Remote is another node of the cluster.
type Remote struct {
	membership.Replica
	status    atomic.Pointer[Status]       // nil = not reachable
	memory    atomic.Pointer[MemoryReport] // of its last status, also while it is not reachable
	Supported atomic.Uint32                // the feature.Version in its last status
	replicas  atomic.Int32                 // its Config.Replicas at the last answer
	Diverged  sync.Map                     // shard → raft index at which its state differed from that of the majority
	diskHangs atomic.Bool                  // it has answered the last poll with ErrDiskHangs
	// exited is true if the node has closed its connection and then refused a new one, until it answers a poll or its
	// machine falls silent. A refusal alone may come from a firewall.
	exited atomic.Bool
	// silentSince is the time since which the node has not answered this one, nil if it answers.
	silentSince atomic.Pointer[time.Time]
	MissedIndex atomic.Uint64      // raft index of the metadata that the node has not applied in time, see AwaitMetadata
	polling     singleflight.Group // merges the status requests of concurrent writes, see PollNow

	roundTrip roundTrip
	// services is from its last status, also while it is not reachable.
	services atomic.Pointer[map[string]string]
}

// Status returns the node's last status, or nil if it is not reachable.
func (r *Remote) Status() *Status { return r.status.Load() }

// Memory returns the memory report of its last status, even if it is not reachable now. It is nil if there is none.
func (r *Remote) Memory() *MemoryReport { return r.memory.Load() }

// Services returns the service addresses of its last status, even if it is not reachable now.
func (r *Remote) Services() map[string]string {
	if services := r.services.Load(); services != nil {
		return *services
	}
	return nil
}

// SilentSince returns the time of the first poll in the current series of failed ones, or nil if the node answers.
func (r *Remote) SilentSince() *time.Time { return r.silentSince.Load() }

// HasExited reports whether the node's process is known to have exited.
func (r *Remote) HasExited() bool { return r.exited.Load() }

// HasHangingDisk reports whether the node answered the last poll with ErrDiskHangs.
func (r *Remote) HasHangingDisk() bool { return r.diskHangs.Load() }

// RoundTrip returns the estimated round-trip time to the node, or 0 before the first poll.
func (r *Remote) RoundTrip() time.Duration { return r.roundTrip.estimate() }

// DivergedShards returns the shards in which the node's state differed from that of the majority.
func (r *Remote) DivergedShards() (shards []uint64) {
	r.Diverged.Range(func(shard, _ any) bool {
		shards = append(shards, shard.(uint64))
		return true
	})
	slices.Sort(shards)
	return shards
}
