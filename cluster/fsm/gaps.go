package fsm

import (
	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log/bus"
)

// elected records the outage that an election has ended, and advances log time to the election. A repeated command
// therefore finds no outage. The gap is visible before any time that it has.
//
// The shard's first such command only begins the recording. The time before it belongs to an older release.
func (a *applier) elected(r *wire.Reader) proposal.Code {
	c := proposal.DecodeElected(r)
	if r.Err != nil {
		return proposal.Unreadable
	}
	s := a.store.state
	if !s.RecordsGaps() {
		a.do(state.SetGaps{})
	} else if outage := (state.Outage{FromMs: max(s.LogTimeMs(), c.ServedMs), ToMs: c.AtMs}); outage.Counts() {
		a.do(outage)
	}
	a.tick(c.AtMs)
	return proposal.OK
}

// Gaps returns the gaps of a partition.
func (s *Store) Gaps(id state.PartitionID) bus.Gaps {
	return look(s, func(s *state.State) bus.Gaps { return s.Gaps(id) })
}
