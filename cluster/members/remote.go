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
	status   atomic.Pointer[Status]       // the node's last status; nil while the node is unreachable
	memory   atomic.Pointer[MemoryReport] // the node's last memory report; retained while the node is unreachable
	replicas atomic.Int32                 // the node's configured replication factor, from its last status
	// Diverged maps a shard to the raft index at which the node's state differed from that of the majority.
	Diverged  sync.Map
	diskHangs atomic.Bool // true if the node answered the last poll with ErrDiskHangs
	// exited records that the node's process has exited. It is set when the node closes its connection and then refuses
	// a new one; a refused connection alone could be caused by a firewall. It is cleared when the node answers a poll,
	// or when a poll times out.
	exited atomic.Bool
	// silentSince is the time at which polls of the node began to fail. It is nil while the node answers.
	silentSince atomic.Pointer[time.Time]
	// MissedIndex is the raft index, in the metadata shard, at which routing.Router.AwaitMetadata last timed out waiting
	// for the node. AwaitMetadata skips the node until the node has applied that index.
	MissedIndex atomic.Uint64
	polling     singleflight.Group // deduplicates the polls that concurrent writes trigger, see PollNow

	roundTrip roundTrip
	// services has the service addresses from the node's last status. They are retained while the node is unreachable.
	services atomic.Pointer[map[string]string]
}

// Status returns the node's last status, or nil if it is not reachable.
func (r *Remote) Status() *Status { return r.status.Load() }

// Memory returns the node's last memory report, even if the node is unreachable now. It returns nil if there is none.
func (r *Remote) Memory() *MemoryReport { return r.memory.Load() }

// Services returns the service addresses that the node last reported, even if the node is unreachable now.
func (r *Remote) Services() map[string]string {
	if services := r.services.Load(); services != nil {
		return *services
	}
	return nil
}

// SilentSince returns the time at which polls of the node began to fail, or nil if the node answers.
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
