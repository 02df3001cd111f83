package shards

import (
	"sync/atomic"
	"time"

	"leat/cluster/disk"
	"leat/log/bus"
)

// Health answers whether this node can serve a shard. It only loads atomic values, because a goroutine that waits for
// the disk may hold any lock of a store. What takes time to find out comes from the healthMonitor.
type Health struct {
	shards   *Set
	Watchdog disk.Watchdog
	started  time.Time
	changed  atomic.Pointer[chan struct{}] // closed when the monitor sees another reason for a shard
}

// shardHealth is what the healthMonitor has found out about a shard.
type shardHealth struct {
	isolated atomic.Bool                 // if no leader answers, the fault is on this node's side
	outage   atomic.Pointer[bus.Serving] // lasts until the leader confirms a read; nil = none
}

// unreachableReason returns the reason for a shard of which no leader answers.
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

func (h *Health) DiskHangs() bool { return h.Watchdog.Hang() != nil }

// Serving returns whether this node can serve a shard. An election is too short to count: requests wait for it.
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

// IsStarting reports whether the node has started with a replica of the shard, and has not caught up with it since.
func (s *Shard) IsStarting() bool { return s.IsLocal() && !s.AddedLive && !s.CaughtUp.Load() }

// IsLeaderUnreachable reports whether it is known that no leader of a shard answers this node, although raft may name one.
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

// Unserved returns the reasons of the outages.
func (h *Health) Unserved() map[uint64]bus.Reason {
	reasons := make(map[uint64]bus.Reason)
	for id, outage := range h.Outages() {
		reasons[id] = outage.Reason
	}
	return reasons
}

// Changed returns a channel that is closed soon after the reason that serving returns has changed for any shard.
func (h *Health) Changed() <-chan struct{} { return *h.changed.Load() }
