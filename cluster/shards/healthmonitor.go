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
	// observeEvery is the interval between the checks of the healthMonitor. The monitor measures time by counting its
	// checks, so a node that was suspended or starved of CPU does not blame the other nodes for the delay.
	observeEvery = 250 * time.Millisecond
	// BehindAfter is how long a replica may lack an entry that its leader has applied, before its health is reported as
	// bus.CatchingUp.
	BehindAfter = 15 * time.Second
	// pollAge is the maximum age of a node's last status at the time when a poll of that node fails.
	pollAge = 3 * members.PollEvery
)

// healthMonitor updates the shardHealth of all shards. It announces and logs each change of Health.Serving.
//
// A failed poll is not proof of an outage, because polls are late on a busy machine. So after a failed poll, the
// monitor asks the leader to confirm a read. That succeeds only if messages pass in both directions and the replica
// applies entries. While polls succeed and there is no outage, it sends nothing.
type healthMonitor struct {
	health *Health
	peers  *members.Peers
	logger *slog.Logger
	probes sync.WaitGroup
}

// observation is the monitor's state for one shard. Each time.Duration field says for how long the condition in its
// comment has been true.
type observation struct {
	shard     *Shard
	announced bus.Serving
	warned    bool

	unanswered   time.Duration // the leader has answered neither polls nor ReadIndex requests
	ledElsewhere time.Duration // another member has been able to serve the shard
	lacking      time.Duration // the replica has not applied the entry at target
	target       uint64        // a raft index that the leader has applied

	probing, confirmed atomic.Bool
}

// heldFor updates the time for which a condition has been true, after one more check of the monitor. It returns 0 if
// the condition no longer holds.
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

// observeOthers decides from the other members' statuses whether this node is cut off from the cluster. If the shard's
// leader does not answer, that decides which reason is reported: bus.CutOff or bus.NoLeader.
func (m *healthMonitor) observeOthers(o *observation) {
	s, members := o.shard, m.peers.Members()
	served := false
	for _, other := range members.OthersIn(s.ID) {
		if status := other.Status(); status != nil && status.Unserved[s.ID] == "" {
			served = served || status.Leads[s.ID] != 0 || status.Follows[s.ID].Member != 0
		}
	}
	o.ledElsewhere = heldFor(o.ledElsewhere, served)    // others may see a new leader one poll before this node
	voters, unknown := members.Voters(bus.MetaShard), 0 // voters that may be up but unreachable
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
	if s.Reader.IsLacking() { // without a usable replica, reads go to the leader, whose health the polls track
		s.health.outage.Store(nil)
		return
	}
	leader, confirmed := s.Leader().ID, o.confirmed.Swap(false)
	status := m.peers.Status(leader)
	silent := leader != 0 && leader != s.Self && status == nil
	o.unanswered = heldFor(o.unanswered, silent && !confirmed)
	o.lacking = heldFor(o.lacking, s.Store.Applied() < o.target && leader != 0)
	if o.lacking == 0 && status != nil {
		o.target = status.Applied[s.ID]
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
		begin(bus.CatchingUp, 0) // shown after the failure ends, since the other replicas may be ahead by then
		return
	case o.unanswered > DownAfter:
		begin(s.health.unreachableReason(), o.unanswered+pollAge)
	case s.Store.Restoring(), o.lacking > BehindAfter:
		begin(bus.CatchingUp, o.lacking+pollAge)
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

// announce closes the channel of Health.Changed and writes a log message if the result of Health.Serving has a new
// Reason for the shard. It logs neither a normal start nor a hanging disk, which the watchdog logs once for all shards.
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
