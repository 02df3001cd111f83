package cluster

import (
	"errors"
	"net/rpc"
	"sync/atomic"
	"time"

	"leat/cluster/disk"
	"leat/log/bus"
)

// electionTimeout is the longest time for which raft keeps a leader that it does not hear from.
const electionTimeout = 2 * electionTicks * tickMs * time.Millisecond

// health answers whether this node can serve a shard. It only loads atomic values, because a goroutine that waits for
// the disk may hold any lock of a store. What takes time to find out comes from the healthMonitor.
type health struct {
	shards   *shards
	watchdog disk.Watchdog
	started  time.Time
	changed  atomic.Pointer[chan struct{}] // closed when the monitor sees another reason for a shard
}

// shardHealth is what the healthMonitor has found out about a shard.
type shardHealth struct {
	isolated atomic.Bool                 // if no leader answers, the fault is on this node's side
	outage   atomic.Pointer[bus.Serving] // lasts until the leader confirms a read; nil = none
}

// unreached returns the reason for a shard of which no leader answers.
func (h *shardHealth) unreached() bus.Reason {
	if h.isolated.Load() {
		return bus.CutOff
	}
	return bus.NoLeader
}

func newHealth(all *shards) *health {
	h := &health{shards: all, started: time.Now()}
	h.changed.Store(new(make(chan struct{})))
	return h
}

func (h *health) diskHangs() bool { return h.watchdog.Hang() != nil }

// serving returns whether this node can serve a shard. An election is too short to count: requests wait for it.
func (h *health) serving(s *shard) bus.Serving {
	var now bus.Serving
	hang, outage, lead := h.watchdog.Hang(), s.health.outage.Load(), s.leader.Load()
	starting := s.isStarting()
	switch {
	case hang != nil:
		now = bus.Serving{Reason: bus.DiskHangs, Since: hang.Since}
	case s.isDown():
		now = bus.Serving{Reason: s.health.unreached(), Since: lead.since.Add(-electionTimeout)}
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

// isStarting reports whether the node has started with a replica of the shard, and has not caught up with it since.
func (s *shard) isStarting() bool { return s.isHere() && !s.addedLive && !s.caughtUp.Load() }

// isUnreached reports whether it is known that no leader of a shard answers this node, although raft may name one.
func (h *health) isUnreached(s *shard) bool {
	reason := h.serving(s).Reason
	return reason == bus.CutOff || reason == bus.NoLeader
}

// outages returns the shards that this node cannot serve. On a healthy node it allocates nothing.
func (h *health) outages() (outages map[uint64]bus.Serving) {
	for _, s := range h.shards.all() {
		if now := h.serving(s); !now.OK() {
			if outages == nil {
				outages = make(map[uint64]bus.Serving)
			}
			outages[s.id] = now
		}
	}
	return outages
}

// unserved returns the reasons of the outages.
func (h *health) unserved() map[uint64]bus.Reason {
	reasons := make(map[uint64]bus.Reason)
	for id, outage := range h.outages() {
		reasons[id] = outage.Reason
	}
	return reasons
}

// errDiskHangs is the answer of a node with a hanging disk to a poll. So nodes of any release treat it as absent: they
// give it no leadership and do not wait for it. The text is part of the protocol.
var errDiskHangs = errors.New("its disk does not respond")

// reportsHangingDisk reports whether a poll was answered with errDiskHangs.
func reportsHangingDisk(err error) bool { return errors.Is(err, rpc.ServerError(errDiskHangs.Error())) }

// unservedBy returns the reasons that another member has reported. The caller must not change the result.
func (p *peers) unservedBy(other *remote) map[uint64]bus.Reason {
	if status := other.status.Load(); status != nil {
		return status.Unserved
	}
	if !other.diskHangs.Load() {
		return nil
	}
	reasons := make(map[uint64]bus.Reason)
	for _, s := range p.shards.all() {
		reasons[s.id] = bus.DiskHangs
	}
	return reasons
}

// Serving returns whether this node can serve a shard, of which it need not keep a replica. It never blocks, and is
// cheap enough for each request.
func (a *Admin) Serving(shard uint64) bus.Serving { return a.peers.health.serving(a.shards.of(shard)) }

// Outages returns Serving for the shards that this node cannot serve.
func (a *Admin) Outages() map[uint64]bus.Serving { return a.peers.health.outages() }

// ServingChanged returns a channel that is closed soon after the reason of Serving has changed for any shard.
func (a *Admin) ServingChanged() <-chan struct{} { return *a.peers.health.changed.Load() }

// Watchdog returns the watchdog of the disk, for other parts of the process that write to the data directory.
func (n *Node) Watchdog() *disk.Watchdog { return &n.peers.health.watchdog }
