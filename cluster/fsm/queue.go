package fsm

import (
	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
)

// lease leases records: first those whose lease has expired or whose retry is due, then new ones within the queue's
// window. The result is n, followed by n × (offset, attempt).
func (a *applier) lease(c *proposal.Lease) (proposal.Code, []byte) {
	if code := a.store.writable(c.ID.PartitionID); code != proposal.OK {
		return code, nil
	}
	s := a.store.state
	a.finish(c.ID)
	now := s.LogTimeMs()
	var taken []state.Record
	for len(taken) < c.Limit {
		due, ok := s.Groups().FirstDue(c.ID)
		if !ok || due.UntilMs > now {
			break
		}
		taken = append(taken, a.take(c, due.Offset, due.Attempt+1))
	}
	_, next := s.Groups().Bounds(c.ID)
	v := s.Visibility(c.ID.PartitionID, c.End)
	for range min(c.Limit-len(taken), s.Groups().Fresh(c.ID, c.End)) {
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

// settle ends leases. It ignores settlements of an older attempt, and of records that are already acknowledged. The
// result is the number of records without those ignored. An acknowledgement also counts records that are already
// acknowledged, so that its result is the same if it is repeated.
func (a *applier) settle(c *proposal.Settle) (proposal.Code, []byte) {
	if code := a.store.writable(c.ID.PartitionID); code != proposal.OK {
		return code, nil
	}
	s, settled := a.store.state, 0
	unfinished, _ := s.Groups().Bounds(c.ID)
	for _, wanted := range c.Records {
		r, ok := s.Groups().Record(c.ID, wanted.Offset)
		if c.Outcome == proposal.Processed && (wanted.Offset < unfinished || ok && r.UntilMs == state.Acknowledged) {
			settled++
			continue
		}
		if !ok || r.UntilMs == state.Acknowledged || wanted.Attempt != 0 && wanted.Attempt != r.Attempt {
			continue
		}
		settled++
		switch c.Outcome {
		case proposal.Processed:
			r.UntilMs = state.Acknowledged
		case proposal.Returned:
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
	unfinished, next := s.Groups().Bounds(id)
	v := s.Visibility(id.PartitionID, next)
	done := v.SkipHidden(unfinished)
	for done < next {
		if r, ok := s.Groups().Record(id, done); !ok || r.UntilMs != state.Acknowledged {
			break
		}
		done = v.SkipHidden(done + 1)
	}
	if committed, ok := s.Groups().Committed(id); done > 0 && (!ok || done-1 > committed) {
		a.do(state.Commit{ID: id, Offset: done - 1})
	}
}
