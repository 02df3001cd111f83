package members

import (
	"slices"
	"sync"
	"time"

	"leat/cluster/batch"
)

const (
	// roundTripSamples is the number of polls over which a round trip is estimated.
	roundTripSamples = 120
	// If the last steadySamples round-trip times are within 25% of each other, the latency counts as stable, and all
	// earlier samples are discarded.
	steadySamples = 4
	// A node whose last poll took at least slowPoll never counts as being on the local network, whatever its estimated
	// round-trip time is. See roundTrip.isNear.
	slowPoll = 20 * time.Millisecond
)

// roundTrip estimates the round-trip time to a node as the minimum latency of recent polls. The minimum filters out
// jitter caused by load. A stable increase in latency indicates a longer network path, and raises the estimate quickly
// (see steadySamples). A roundTrip is safe for concurrent use.
type roundTrip struct {
	mu      sync.Mutex
	samples []time.Duration // the latencies of recent polls, oldest first
	minimum time.Duration
}

// add records the duration of a successful poll.
func (r *roundTrip) add(took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples[max(0, len(r.samples)+1-roundTripSamples):], took)
	if last := r.samples[max(0, len(r.samples)-steadySamples):]; 4*slices.Max(last) <= 5*slices.Min(last) {
		r.samples = last
	}
	r.minimum = slices.Min(r.samples)
}

// estimate returns the round-trip time, or 0 before the first poll.
func (r *roundTrip) estimate() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.minimum
}

// isNear reports whether the node is known to answer as quickly as one on the same local network.
func (r *roundTrip) isNear() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.samples) > 0 && r.minimum < batch.MinRoundTrip && r.samples[len(r.samples)-1] < slowPoll
}

// MajorityRoundTrip returns the time that this node needs to hear from a majority of a shard's replicas. others are the
// replicas on other nodes. The result is 0 if too few of them are reachable.
func MajorityRoundTrip(others []*Remote) time.Duration {
	times := []time.Duration{0} // this node's round-trip time to itself is 0
	for _, other := range others {
		if other.Status() != nil {
			times = append(times, other.roundTrip.estimate())
		}
	}
	slices.Sort(times)
	if needed := (len(others) + 1) / 2; needed < len(times) {
		return times[needed]
	}
	return 0
}

// AllNear reports whether all other members answer as quickly as nodes on the same local network.
func (m *View) AllNear() bool {
	return !slices.ContainsFunc(m.OtherList, func(other *Remote) bool { return !other.roundTrip.isNear() })
}
