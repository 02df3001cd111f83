package fsm

import (
	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
)

// groupCommand applies a command that changes the committed offsets of a group.
func (a *applier) groupCommand(kind proposal.Kind, r *wire.Reader) (proposal.Code, []byte) {
	var fence *proposal.Fence
	if kind == proposal.KindFencedCommit || kind == proposal.KindFencedReset {
		fence = new(proposal.DecodeFence(r))
	}
	var apply func() (proposal.Code, []byte)
	switch kind {
	case proposal.KindCommit, proposal.KindFencedCommit:
		id, offset := proposal.DecodeCommit(r)
		apply = func() (proposal.Code, []byte) { return a.commit(id, offset) }
	case proposal.KindResetGroup, proposal.KindFencedReset:
		id, offset := proposal.DecodeResetGroup(r)
		apply = func() (proposal.Code, []byte) { return a.resetGroup(state.Commit{ID: id, Offset: offset}) }
	case proposal.KindNotedReset:
		c := proposal.DecodeNotedReset(r)
		fence, apply = c.Fence, func() (proposal.Code, []byte) { return a.resetGroup(c.Commit) }
	case proposal.KindDeleteGroup:
		topic, group := r.Uint(), r.String()
		apply = func() (proposal.Code, []byte) { return a.deleteGroup(topic, group) }
	case proposal.KindDeleteCommit:
		id := state.ReadGroupID(r)
		apply = func() (proposal.Code, []byte) { return a.deleteCommit(id), nil }
	}
	if r.Err != nil {
		return proposal.Unreadable, nil
	}
	if fence != nil {
		if code, body := a.check(fence); code != proposal.OK {
			return code, body
		}
	}
	return apply()
}

// commit moves the committed offset of a group forward, never back, and returns the current one.
func (a *applier) commit(id state.GroupID, offset log.Offset) (proposal.Code, []byte) {
	if code := a.store.writable(id.PartitionID); code != proposal.OK {
		return code, nil
	}
	have, ok := a.store.state.Groups().Committed(id)
	if !ok || offset > have {
		a.do(state.Commit{ID: id, Offset: offset})
		have = offset
	}
	return proposal.OK, wire.AppendUint(nil, have)
}

// resetGroup sets the committed offset of a group and returns it. Its queue hands out all records after that again.
func (a *applier) resetGroup(c state.Commit) (proposal.Code, []byte) {
	if code := a.store.writable(c.ID.PartitionID); code != proposal.OK {
		return code, nil
	}
	a.publish(func() {
		a.doLocked(state.Commit{ID: c.ID, Offset: -1})
		a.doLocked(c)
		if a.store.state.Groups().IsPending(c.ID) { // as in Kafka, the offset that was stored last wins
			a.doLocked(state.DropPending{ID: c.ID})
		}
	})
	return proposal.OK, wire.AppendUint(nil, c.Offset)
}

// deleteGroup deletes the committed offsets of a group in this shard. The result tells if there were any.
func (a *applier) deleteGroup(topic uint64, group string) (proposal.Code, []byte) {
	for _, id := range a.store.state.Partitions() {
		if id.Topic == topic && a.store.writable(id) == proposal.Moving {
			return proposal.Moving, nil
		}
	}
	known := a.store.state.Groups().Has(topic, group)
	if known {
		a.do(state.DeleteGroup{Topic: topic, Group: group})
	}
	return proposal.OK, wire.AppendBool(nil, known)
}

// deleteCommit deletes the committed offset of a group in one partition.
func (a *applier) deleteCommit(id state.GroupID) proposal.Code {
	code := a.store.writable(id.PartitionID)
	if code == proposal.OK {
		a.do(state.DeleteCommit{ID: id})
	}
	return code
}
