package fsm

import (
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus"
)

// checkProducer returns the answer to a batch that must not be appended. appends is true if the batch continues the
// records of its producer.
//
// All releases have to agree on appends. The answer changes no state, so it may differ between them.
func (a *applier) checkProducer(c *proposal.Append) (code proposal.Code, body []byte, appends bool) {
	p := c.Producer
	known, ok := a.store.state.Producers.Find(c.Partition, p.ID)
	if ok && p.Epoch < known.Epoch {
		return proposal.FencedProducer, nil, false
	}
	if code := a.checkTxn(c); code != proposal.OK {
		return code, nil, false
	}
	ok = ok && known.Batches[0].Count > 0 // opening a transaction tells the epoch, but not the sequence
	switch {
	case !ok && p.Sequence != 0 && !p.Resumes:
		return proposal.UnknownProducer, nil, false
	case !ok:
		return proposal.OK, nil, true
	case p.Epoch > known.Epoch: // its numbers begin again
		if p.Sequence != 0 {
			return proposal.OutOfOrder, nil, false
		}
		return proposal.OK, nil, true
	}
	for _, b := range known.Batches {
		if b.Count != int32(c.Block.Count) || b.Sequence != p.Sequence {
			continue
		}
		// A duplicate is acknowledged only if the outcome of its transaction also applies to the stored records.
		if !a.store.state.Partition(c.Partition).SharesOutcome(p.ID, b.Base) {
			return proposal.UnknownProducer, []byte(proposal.SequenceReused), false
		}
		return proposal.OK, a.appended(b.Base, true, c.Block.Count), false
	}
	switch next := known.Batches[0].NextSequence(); {
	case p.Sequence == next:
		return proposal.OK, nil, true
	case p.Transactional && bus.SequenceFollows(next, p.Sequence):
		return proposal.UnknownProducer, []byte(proposal.SequenceReused), false
	}
	return proposal.OutOfOrder, nil, false
}

// rememberBatch records that a batch of a producer was appended at base.
func (a *applier) rememberBatch(c *proposal.Append, base log.Offset) {
	s, p := a.store.state, c.Producer
	a.makeRoomForProducer(c.Partition, p.ID, !p.Legacy)
	if p.Transactional {
		a.do(state.AddToTxn(c.Partition, p.ID, base, c.Block.Count))
	}
	a.do(state.Produced{
		Partition: c.Partition, ID: p.ID, Epoch: p.Epoch, TimeMs: s.LogTimeMs(),
		Batch: state.ProducedBatch{Sequence: p.Sequence, Count: int32(c.Block.Count), Base: base},
	})
}

// makeRoomForProducer forgets other producers of a partition if this one is new, see state.State.ProducersToEvict.
func (a *applier) makeRoomForProducer(id state.PartitionID, producer int64, keepActive bool) {
	if _, known := a.store.state.Producers.Find(id, producer); !known {
		for _, old := range a.store.state.ProducersToEvict(id, keepActive) {
			a.do(old)
		}
	}
}
