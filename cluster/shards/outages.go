package shards

import (
	"context"
	"time"

	"leat/cluster/host"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log/bus"
)

// An outage lasts from a shard's last entry to its next election. But a shard without writes has no entries, so its
// outage would seem to have begun long before. The nodes therefore add what they know about the previous leader.

// failsUnnoticed is how long a leader may have failed before it is replaced. The worst case is a disk that hangs.
const failsUnnoticed = 15 * time.Second

// servedAtEnd returns Leadership.served for the leadership that follows l. A short leadership does not count, because
// it may not have recorded the outage before it, whose gap may still last.
func (l *Leadership) servedAtEnd() time.Time {
	if l.ID == 0 || time.Since(l.Began) < state.MaxGraceMs*time.Millisecond+failsUnnoticed {
		return l.served
	}
	return time.Now().Add(-failsUnnoticed)
}

// announce proposes the outages that are not known to be applied: the one before the election of this node, and the one
// in which it refuses writes. The caller's proposal follows in raft's queue, so announce does not wait. If that
// proposal succeeds, the caller has to call done.
func (s *Shard) announce(lead *Leadership) (done func(), err error) {
	refused, isDue := s.refusals.due(s.Clock.NowMs)
	isNew := s.announced.Load() != lead
	if !isNew && !isDue || s.ID == bus.MetaShard {
		return func() {}, nil
	}
	p := proposal.Begin(nil)
	if isNew {
		p = s.election(lead).Encode(p)
	}
	if isDue {
		p = refused.Encode(p)
	}
	if _, err := s.host.Propose(s.sessions.next(s.ID), p, ProposeTimeout); err != nil {
		return nil, host.RequestError(err)
	}
	return func() {
		s.announced.Store(lead)
		if isDue {
			s.refusals.recorded(refused)
		}
	}, nil
}

// election returns the outage that has ended with a leadership of this node.
func (s *Shard) election(lead *Leadership) proposal.Outage {
	nowMs := s.Clock.ProposalMs()
	c := proposal.Outage{ToMs: max(0, nowMs-time.Since(lead.Began).Milliseconds()), Cause: proposal.NoLeader}
	if !lead.served.IsZero() {
		c.FromMs = max(0, nowMs-time.Since(lead.served).Milliseconds())
	}
	return c
}

// MarkStop advances the log time of the idle shards with partitions that this node leads, so that their outage begins
// now. A lone node calls it when it stops. If that fails, the outage only seems longer.
func (set *Set) MarkStop(ctx context.Context) {
	for _, s := range set.Locals() {
		isIdle := s.Clock.NowMs()-s.Store.LogTimeMs() > failsUnnoticed.Milliseconds()
		if isIdle && s.Leads() && len(s.Store.Partitions()) > 0 {
			_, _ = s.Mark(ctx, 0)
		}
	}
}
