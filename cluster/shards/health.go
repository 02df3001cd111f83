package shards

import (
	"sync/atomic"
	"time"

	"leat/cluster/disk"
	"leat/log/bus"
)

// Health reports whether this node can serve a shard. Its methods take no locks, because a goroutine that is stuck in
// disk I/O may hold any lock of a shard's store. Monitor runs the slow checks in the background.
type Health struct {
	shards   *Set
	Watchdog disk.Watchdog
	started  time.Time
	changed  atomic.Pointer[chan struct{}] // closed when Monitor detects a change in any shard's health
}

// shardHealth holds the results of the background health checks of one shard, see healthMonitor.
type shardHealth struct {
	// isolated is true if this node is cut off from the other nodes. An unresponsive leader is then reported as
	// bus.CutOff instead of bus.NoLeader.
	isolated atomic.Bool
	// outage holds the cause and start time of the current outage, or nil if there is none. A successful raft ReadIndex
	// request clears it.
	outage atomic.Pointer[bus.Serving]
}

// unreachableReason returns the reason to report when no leader of the shard answers.
func (h *shardHealth) unreachableReason() bus.Reason {
	if h.isolated.Load() {
		return bus.CutOff
	}
	return bus.NoLeader
}

func newHealth(set *Set) *Health {
	h := &Health{shards: set, started: time.Now()}
	h.changed.Store(new(make(chan struct{})))
	return h
}

// DiskHangs reports whether an operation on the data directory is stuck.
func (h *Health) DiskHangs() bool { return h.Watchdog.Hang() != nil }

// Serving reports whether this node can serve a shard, and if not, why and since when. An election does not count as an
// outage, because it is short and requests wait for it.
func (h *Health) Serving(s *Shard) bus.Serving {
	var now bus.Serving
	hang, outage, lead := h.Watchdog.Hang(), s.health.outage.Load(), s.Leader()
	starting := s.IsStarting()
	switch {
	case hang != nil:
		now = bus.Serving{Reason: bus.DiskHangs, Since: hang.Since}
	case s.IsDown():
		now = bus.Serving{Reason: s.health.unreachableReason(), Since: lead.since.Add(-electionTimeout)}
	case outage != nil:
		now = *outage
	case starting:
		now.Reason = bus.CatchingUp
	default:
		return now
	}
	if outage != nil && outage.Since.Before(now.Since) {
		now.Since = outage.Since
	}
	if starting || now.Since.Before(h.started) {
		now.Since = h.started
	}
	return now
}

// IsStarting reports whether the local replica already existed when the node started, and has not yet caught up with
// the shard's leader.
func (s *Shard) IsStarting() bool { return s.IsLocal() && !s.AddedLive && !s.CaughtUp.Load() }

// IsLeaderUnreachable reports whether this node is known to be unable to reach a leader of the shard. That can be true
// even while raft still reports a leader.
func (h *Health) IsLeaderUnreachable(s *Shard) bool {
	reason := h.Serving(s).Reason
	return reason == bus.CutOff || reason == bus.NoLeader
}

// Outages returns the shards that this node cannot serve. On a healthy node it allocates nothing.
func (h *Health) Outages() (outages map[uint64]bus.Serving) {
	for _, s := range h.shards.All() {
		if now := h.Serving(s); !now.OK() {
			if outages == nil {
				outages = make(map[uint64]bus.Serving)
			}
			outages[s.ID] = now
		}
	}
	return outages
}

// Unserved returns the reason for each shard that this node cannot serve.
func (h *Health) Unserved() map[uint64]bus.Reason {
	reasons := make(map[uint64]bus.Reason)
	for id, outage := range h.Outages() {
		reasons[id] = outage.Reason
	}
	return reasons
}

// Changed returns a channel that is closed soon after the Reason that Serving returns has changed for any shard.
func (h *Health) Changed() <-chan struct{} { return *h.changed.Load() }
