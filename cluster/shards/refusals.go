package shards

import (
	"sync"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log/bus"
)

// A leader that refuses writes for lack of space has an outage too, but log time goes on during it. So the outage is
// recorded while it lasts: a proposal that could take log time past the recorded gap is preceded by an extension.

const (
	// refusalMs is for how long one refusal counts, because a producer pauses before it tries again.
	refusalMs = 1000
	// maxPauseMs is the longest pause between two refusals of one outage.
	maxPauseMs = 10_000
)

// refusals tracks the latest outage in which this node has refused writes to a shard. It is safe for concurrent use.
type refusals struct {
	mu         sync.Mutex
	outage     proposal.Outage
	recordedMs int64 // the end of the gap that the raft log is known to have
}

// gapEnd returns the end of the gap that an outage causes.
func gapEnd(c proposal.Outage) int64 { return state.Outage{FromMs: c.FromMs, ToMs: c.ToMs}.UntilMs() }

// note begins or extends the outage.
func (r *refusals) note(nowMs int64, cause proposal.OutageCause) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if nowMs >= min(gapEnd(r.outage), r.outage.ToMs+maxPauseMs) {
		r.outage = proposal.Outage{FromMs: nowMs}
	}
	r.outage.ToMs, r.outage.Cause = max(r.outage.ToMs, nowMs+refusalMs), max(r.outage.Cause, cause)
}

// due returns the outage if it has to be recorded now. That is so if it has ended, or if the recorded gap covers less
// than half of what is left of its gap. A long outage thus takes two entries a minute.
func (r *refusals) due(nowMs func() int64) (c proposal.Outage, isDue bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	untilMs := gapEnd(r.outage)
	if untilMs <= r.recordedMs {
		return c, false
	}
	now := nowMs()
	return r.outage, now >= r.outage.ToMs || r.recordedMs-now < (untilMs-now)/2
}

// recorded notes that the raft log has the command.
func (r *refusals) recorded(c proposal.Outage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recordedMs = max(r.recordedMs, gapEnd(c))
}

// NoteRefusal notes that this node, as the leader, refuses producers' writes now. It reports whether the shard's next
// proposal will record that.
func (s *Shard) NoteRefusal(cause proposal.OutageCause) (isDue bool) {
	if s.ID == bus.MetaShard {
		return false
	}
	s.refusals.note(s.Clock.NowMs(), cause)
	_, isDue = s.refusals.due(s.Clock.NowMs)
	return isDue
}
