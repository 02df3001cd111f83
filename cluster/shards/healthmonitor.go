package shards

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"leat/cluster/members"
	"leat/internal/tick"
	"leat/log/bus"
)

const (
	// observeEvery is the interval between the checks of the healthMonitor. The monitor measures durations by counting
	// checks instead of reading the clock, so that a suspension or CPU starvation of this node does not look like an
	// outage of the other nodes.
	observeEvery = 250 * time.Millisecond
	// BehindAfter is how long a replica may take to apply a raft entry that its leader has already applied. After that,
	// the replica's health is reported as bus.CatchingUp.
	BehindAfter = 15 * time.Second
	// pollAge is the maximum staleness of another node's polled status. Within this time, the next poll either refreshes
	// the status or fails.
	pollAge = 3 * members.PollEvery
)

// healthMonitor checks in the background whether this node can serve each shard. It signals and logs each change of
// Health.Serving.
//
// Nodes poll each other's status. Polls can time out on a busy machine, so a failed poll of the leader does not prove
// an outage. The monitor therefore probes the leader with a raft ReadIndex request. A probe succeeds only if messages
// pass in both directions and the local replica applies entries. The monitor probes only after a failed poll or during
// an outage.
type healthMonitor struct {
	health *Health
	peers  *members.Peers
	logger *slog.Logger
	probes sync.WaitGroup
}

// observation is the health monitor's state for one shard.
type observation struct {
	shard     *Shard
	announced bus.Serving
	warned    bool

	unanswered   time.Duration // how long the leader has answered neither status polls nor ReadIndex; 0 if it answers
	ledElsewhere time.Duration // how long another member has been serving the shard; 0 if none is
	lagging      time.Duration // how long the local applied index has been below leaderIndex; 0 if caught up
	leaderIndex  uint64        // the leader's applied raft index, sampled when the local replica was last caught up

	probing, confirmed atomic.Bool
}

// heldFor returns how long a condition has been true: the previous duration plus one check interval, or 0 if the
// condition is now false.
func heldFor(before time.Duration, holds bool) time.Duration {
	if !holds {
		return 0
	}
	return before + observeEvery
}

// Monitor keeps the health of the shards up to date until ctx ends.
func (h *Health) Monitor(ctx context.Context, logger *slog.Logger) {
	m := &healthMonitor{health: h, peers: h.shards.peers, logger: logger}
	m.run(ctx)
}

// run observes the shards until ctx ends.
func (m *healthMonitor) run(ctx context.Context) {
	defer m.probes.Wait()
	all := make(map[uint64]*observation)
	for range tick.Every(ctx, observeEvery) {
		clustered := !m.peers.IsLone()
		if clustered {
			m.health.shards.correctLeaders(m.health.DiskHangs())
		}
		for _, s := range m.health.shards.All() {
			o := all[s.ID]
			if o == nil {
				o = &observation{announced: bus.Serving{Reason: bus.CatchingUp}}
				all[s.ID] = o
			}
			o.shard = s
			if clustered {
				m.observeOthers(o)
				m.observeReplica(ctx, o)
			}
			m.announce(o)
		}
	}
}

// observeOthers uses the other members' statuses to detect whether this node is partitioned from the cluster. An
// unresponsive leader is reported as bus.CutOff if this node is partitioned, and as bus.NoLeader otherwise.
func (m *healthMonitor) observeOthers(o *observation) {
	s, members := o.shard, m.peers.Members()
	served := false
	for _, other := range members.OthersIn(s.ID) {
		if status := other.Status(); status != nil && status.Unserved[s.ID] == "" {
			served = served || status.Leads[s.ID] != 0 || status.Follows[s.ID].Member != 0
		}
	}
	// If other members serve the shard and this node cannot, this node is probably partitioned. Allow a grace period of
	// pollAge, because the others may learn of a new leader one status poll before this node does.
	o.ledElsewhere = heldFor(o.ledElsewhere, served)
	voters, unknown := members.Voters(bus.MetaShard), 0 // unknown counts the voters that are unreachable but may be up
	for _, member := range voters {
		if other := members.Others[member]; other != nil && other.Status() == nil && !other.HasExited() {
			unknown++
		}
	}
	inMinority := 2*unknown >= len(voters)
	s.health.isolated.Store(inMinority || o.ledElsewhere > pollAge || served && o.announced.Reason == bus.CutOff)
}

// observeReplica detects when this node's replica of a shard stops or resumes serving, and updates s.health.outage.
func (m *healthMonitor) observeReplica(ctx context.Context, o *observation) {
	s := o.shard
	// Without a usable local replica, reads go to the leader, and the status polls already track the leader's health.
	if s.Reader.IsLacking() {
		s.health.outage.Store(nil)
		return
	}
	leader, confirmed := s.Leader().ID, o.confirmed.Swap(false)
	status := m.peers.Status(leader)
	silent := leader != 0 && leader != s.Self && status == nil
	o.unanswered = heldFor(o.unanswered, silent && !confirmed)
	o.lagging = heldFor(o.lagging, s.Store.Applied() < o.leaderIndex && leader != 0)
	if o.lagging == 0 && status != nil {
		o.leaderIndex = status.Applied[s.ID]
	}
	now := m.health.Serving(s)
	begin := func(reason bus.Reason, ago time.Duration) {
		if now.OK() {
			now.Since = time.Now().Add(-ago)
		}
		s.health.outage.Store(&bus.Serving{Reason: reason, Since: now.Since})
	}
	switch {
	case now.Reason == bus.DiskHangs, now.Reason == bus.CutOff && s.IsDown():
		// The replica may be behind when the disk or network recovers, so record CatchingUp now. Until the recovery,
		// Health.Serving reports the disk or network failure instead.
		begin(bus.CatchingUp, 0)
		return
	case o.unanswered > DownAfter:
		begin(s.health.unreachableReason(), o.unanswered+pollAge)
	case s.Store.Restoring(), o.lagging > BehindAfter:
		begin(bus.CatchingUp, o.lagging+pollAge)
	case confirmed:
		s.health.outage.Store(nil)
	case s.health.outage.Load() != nil && status != nil:
		begin(bus.CatchingUp, 0)
	}
	if leader != 0 && (silent || s.health.outage.Load() != nil) && !o.probing.Swap(true) {
		m.probes.Go(func() {
			defer o.probing.Store(false)
			o.confirmed.Store(s.ReadGate.Wait(ctx) == nil)
		})
	}
}

// announce logs each change of the shard's health (the Reason from Health.Serving), and wakes the goroutines that wait
// on Health.Changed. It does not log a normal startup. It does not log a hanging disk either, because the disk watchdog
// does so once for all shards.
func (m *healthMonitor) announce(o *observation) {
	id, was, now := o.shard.ID, o.announced, m.health.Serving(o.shard)
	o.announced = now
	if now.Reason == was.Reason {
		return
	}
	close(*m.health.changed.Swap(new(make(chan struct{}))))
	switch {
	case now.OK() && o.warned:
		o.warned = false
		m.logger.Info("this node serves a shard again", "shard", id, "after", time.Since(was.Since).Round(time.Second))
	case !now.OK() && now.Reason != bus.DiskHangs:
		o.warned = true
		m.logger.Warn("this node cannot serve a shard"+m.peers.UnreachableSuffix(), "shard", id, "reason", string(now.Reason))
	}
}
