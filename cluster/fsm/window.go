package fsm

import (
	"math"

	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus/work"
)

// The commands in this file change windows, see state.Record.

// leaseInWindow leases records: first those that are due, then new ones. The result is n, followed by
// n × (offset, attempt). A queue that has a cursor leases none.
func (a *applier) leaseInWindow(c *proposal.Lease) (proposal.Code, []byte) {
	if code := a.store.writable(c.ID.PartitionID); code != proposal.OK {
		return code, nil
	}
	s := a.store.state
	if s.Queue(c.ID).Begun {
		return proposal.OK, wire.AppendUint(nil, 0)
	}
	a.finish(c.ID)
	now := s.LogTimeMs()
	var taken []state.Record
	for len(taken) < c.Limit {
		q := s.Queue(c.ID)
		due, ok := q.FirstDue(now)
		if !ok {
			break
		}
		taken = append(taken, a.take(c, due.Offset, int(due.Attempt)+1))
	}
	_, next := s.Windows().Bounds(c.ID)
	v := s.Visibility(c.ID.PartitionID, c.End)
	for range min(c.Limit-len(taken), s.Windows().Fresh(c.ID, c.End)) {
		next = v.SkipHidden(next)
		taken = append(taken, a.take(c, next, 1))
		next++
	}
	body := wire.AppendUint(nil, len(taken))
	for _, r := range taken {
		body = wire.AppendUint(wire.AppendUint(body, r.Offset), r.Attempt)
	}
	return proposal.OK, body
}

// take leases one record.
func (a *applier) take(c *proposal.Lease, offset log.Offset, attempt int) state.Record {
	r := state.Record{Offset: offset, Attempt: attempt, UntilMs: a.store.state.LogTimeMs() + max(1, c.ForMs)}
	a.do(state.Lease{ID: c.ID, Record: r})
	return r
}

// settleInWindow ends leases. It ignores settlements of an older attempt, and of records that are already acknowledged.
// The result is as work.Exchanged.Settled.
func (a *applier) settleInWindow(c *proposal.Settle) (proposal.Code, []byte) {
	if code := a.store.writable(c.ID.PartitionID); code != proposal.OK {
		return code, nil
	}
	s, settled := a.store.state, 0
	if s.Queue(c.ID).Begun { // the proposer did not know the version of the cluster yet
		x := work.Exchange{Outcome: c.Outcome, DelaysMs: []int64{c.DelayMs}, MaxAttempts: math.MaxInt32}
		x.TopicID, x.Group = c.ID.Topic, c.ID.Group
		for _, r := range c.Records {
			x.Ended = append(x.Ended, work.Job{Partition: c.ID.Partition, Offset: r.Offset, Attempt: r.Attempt})
		}
		return proposal.OK, wire.AppendUint(nil, a.applyExchange(0, &proposal.Exchange{Exchange: x}).Settled)
	}
	unfinished, _ := s.Windows().Bounds(c.ID)
	for _, wanted := range c.Records {
		r, ok := s.Windows().Record(c.ID, wanted.Offset)
		if c.Outcome == work.Processed && (wanted.Offset < unfinished || ok && r.UntilMs == state.Acknowledged) {
			settled++
			continue
		}
		if !ok || r.UntilMs == state.Acknowledged || wanted.Attempt != 0 && wanted.Attempt != r.Attempt {
			continue
		}
		settled++
		switch c.Outcome {
		case work.Processed:
			r.UntilMs = state.Acknowledged
		case work.Returned:
			r.Attempt, r.UntilMs = max(0, r.Attempt-1), s.LogTimeMs()
		default:
			r.UntilMs = s.LogTimeMs() + c.DelayMs
		}
		a.do(state.Lease{ID: c.ID, Record: r})
	}
	a.finish(c.ID)
	return proposal.OK, wire.AppendUint(nil, settled)
}

// finish commits the offset of a queue up to the first record that is not acknowledged. Deleted and hidden records
// count as processed.
func (a *applier) finish(id state.GroupID) {
	s := a.store.state
	unfinished, next := s.Windows().Bounds(id)
	v := s.Visibility(id.PartitionID, next)
	done := v.SkipHidden(unfinished)
	for done < next {
		if r, ok := s.Windows().Record(id, done); !ok || r.UntilMs != state.Acknowledged {
			break
		}
		done = v.SkipHidden(done + 1)
	}
	if committed, ok := s.Groups().Committed(id); done > 0 && (!ok || done-1 > committed) {
		a.do(state.Commit{ID: id, Offset: done - 1})
	}
}
