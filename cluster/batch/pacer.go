package batch

import (
	"slices"
	"time"
)

const (
	// MinRoundTrip is the shortest network round trip for which small requests overlap.
	MinRoundTrip = time.Millisecond
	// perRoundTrip is the maximum number of overlapping requests that start within one round trip.
	perRoundTrip = 16
	// maxInFlight is the number of requests in flight at which no further one overlaps.
	maxInFlight = perRoundTrip + 4
	// A request that takes more than slowFactor round trips is not limited by the network.
	slowFactor = 3
)

// pacer decides when a raft request may start while others are in flight.
//
// A request takes a round trip plus a service time, which it spends on processors and disks. The pacer starts requests
// one service time apart, which is the rate of serial requests on a network without delay. So no request waits for the
// round trip of another, and batches still grow with the load.
//
// Its owner synchronizes the calls. The zero value lets no requests overlap.
type pacer struct {
	roundTrip time.Duration
	recent    [5]time.Duration // latencies of the last successful requests, oldest first
	latency   time.Duration    // their median
	started   time.Time        // of the last request
	advanced  time.Time        // when a request last succeeded, or started with none in flight
}

// start records that a request starts while inFlight others have not ended.
func (p *pacer) start(inFlight int) {
	p.started = time.Now()
	if inFlight == 0 {
		p.advanced = p.started
	}
}

// succeed records a successful request.
func (p *pacer) succeed(began, ended time.Time) {
	copy(p.recent[:], p.recent[1:])
	p.recent[len(p.recent)-1] = ended.Sub(began)
	sorted := p.recent
	slices.Sort(sorted[:])
	p.latency, p.advanced = sorted[len(sorted)/2], ended
}

// networkBound reports whether the round trip is a large part of the latency.
func (p *pacer) networkBound() bool {
	return p.roundTrip >= MinRoundTrip && p.latency <= slowFactor*p.roundTrip
}

// delay returns the time until the next request may overlap with those in flight. If ok is false, one of them has to
// end first. That includes a stalled shard, where a write in the queue can still be refused, whereas a proposed one
// would have an unknown outcome.
func (p *pacer) delay(inFlight int) (wait time.Duration, ok bool) {
	if !p.networkBound() || inFlight >= maxInFlight {
		return 0, false
	}
	now := time.Now()
	interval := max(p.latency-p.roundTrip, p.roundTrip/perRoundTrip)
	return max(0, interval-now.Sub(p.started)), now.Sub(p.advanced) <= slowFactor*p.roundTrip
}
