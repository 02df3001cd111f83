package fsm

import (
	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
)

// The coordinator of a transaction decides its outcome, and a partition only follows. Commands may be repeated, and
// those of a former coordinator may arrive late. These rules make that safe:
//
//  1. A producer has at most one open transaction in a partition, and appends transactional batches only to that.
//  2. A partition remembers the end of a transaction even if it has not seen it begin. No command with that number or a
//     lower one opens or ends anything afterwards.
//  3. A coordinator ends a transaction in all partitions before it begins the next. So an older one that is still open
//     then was opened by a late command, after the partition had forgotten the producer. It is aborted. If
//     there is no next transaction, the leader of the shard finds the orphan by asking the coordinator.

// txnStep applies a proposal.TxnStep.
func (a *applier) txnStep(index uint64, kind proposal.Kind, r *wire.Reader) (proposal.Code, []byte) {
	c := proposal.DecodeTxnStep(r, kind)
	prepares := c.Action == proposal.TxnPrepare && kind == proposal.KindTimedStep
	if r.Err != nil || c.Action > proposal.TxnAbort && !prepares {
		return proposal.Unreadable, nil
	}
	if c.Action.Ends() {
		a.hold()
		a.tick(c.CommitMs)
	}
	a.body = a.body[:0]
	for _, target := range c.Targets {
		id := target.ID.PartitionID
		code := a.store.writable(id)
		switch {
		case code != proposal.OK:
		case c.Action == proposal.TxnOpen:
			code = a.openTxn(index, id, c.Txn)
		case c.Action == proposal.TxnOffsets:
			code = a.storeOffset(index, target, c.Txn)
		case prepares:
			a.do(state.PrepareTxn{
				Partition: id, Producer: c.Txn.Producer, Number: c.Txn.Number, TimeMs: a.store.state.LogTimeMs(),
			})
		default:
			a.endTxn(index, id, c.Txn, c.Action == proposal.TxnCommit, c.CommitMs)
		}
		a.body = append(a.body, byte(code))
	}
	if prepares {
		a.body = wire.AppendUint(a.body, a.store.state.LogTimeMs())
	}
	return proposal.OK, a.body
}

// mayOpenTxn returns the outcome of openTxn, and changes nothing.
func (a *applier) mayOpenTxn(id state.PartitionID, txn state.TxnRef) proposal.Code {
	p := a.store.state.Partition(id)
	known, _ := a.store.state.Producers.Find(id, txn.Producer)
	_, _, isOpen := p.OpenTxn(txn.Producer)
	switch {
	case txn.Epoch < known.Epoch:
		return proposal.FencedProducer
	case txn.Number < known.NextTxn:
		return proposal.TxnState
	case !isOpen && p.OpenTxns() >= state.MaxOpenTxns:
		return proposal.TxnLimit
	}
	return proposal.OK
}

func (a *applier) openTxn(index uint64, id state.PartitionID, txn state.TxnRef) proposal.Code {
	if code := a.mayOpenTxn(id, txn); code != proposal.OK {
		return code
	}
	switch open, _, isOpen := a.store.state.Partition(id).OpenTxn(txn.Producer); {
	case isOpen && open.Number == txn.Number:
		return proposal.OK
	case isOpen:
		a.endTxn(index, id, open, false, 0)
	}
	a.fenceProducer(id, txn, txn.Number)
	a.do(state.BeginTxn{Partition: id, Txn: txn})
	return proposal.OK
}

func (a *applier) storeOffset(index uint64, target proposal.TxnTarget, txn state.TxnRef) proposal.Code {
	if target.Fence != nil {
		if code, _ := a.check(target.Fence); code != proposal.OK {
			return code
		}
	}
	if !a.store.state.Partition(target.ID.PartitionID).HasRoomForOffset(txn.Producer, target.ID.Group) {
		return proposal.TxnLimit
	}
	code := a.openTxn(index, target.ID.PartitionID, txn)
	if code == proposal.OK {
		a.do(state.PendingCommit{Producer: txn.Producer, Commit: target.Commit})
	}
	return code
}

// endTxn ends a transaction. If it aborts records, it appends a marker: Kafka's consumers need an offset after these
// records at which they can be told to skip them. commitMs is proposal.TxnStep.CommitMs.
func (a *applier) endTxn(index uint64, id state.PartitionID, txn state.TxnRef, commit bool, commitMs int64) {
	open, first, isOpen := a.store.state.Partition(id).OpenTxn(txn.Producer)
	if isOpen && open.Number > txn.Number {
		return
	}
	a.fenceProducer(id, txn, txn.Number+1)
	if !isOpen {
		return
	}
	end := state.EndTxn{Partition: id, Producer: txn.Producer, Commit: commit && open.Number == txn.Number}
	if !end.Commit && first >= 0 {
		var marker log.Block
		marker.Add(nil, nil)
		end.Marker = a.frame(index, id).add(marker)
	}
	// A shard that was down has not been prepared, and may have decided moments after the commit time.
	if !end.Commit || !a.store.state.Partition(id).IsPrepared(txn.Producer) {
		commitMs = 0
	}
	a.publish(func() {
		a.doLocked(end)
		if first >= 0 {
			a.store.history.noteEnd(id, first, a.store.state.LogTimeMs(), commitMs)
		}
	})
	if first >= 0 {
		a.store.logs[id].Wake()
	}
}

// fenceProducer makes a partition refuse epochs before that of txn, and transactions before the number next.
func (a *applier) fenceProducer(id state.PartitionID, txn state.TxnRef, next uint64) {
	a.makeRoomForProducer(id, txn.Producer, true)
	a.do(state.FenceProducer{
		Partition: id, ID: txn.Producer, Epoch: txn.Epoch, TimeMs: a.store.state.LogTimeMs(), NextTxn: next,
	})
}

// checkTxn checks that a batch is transactional exactly if its producer has an open transaction in the partition.
func (a *applier) checkTxn(c *proposal.Append) proposal.Code {
	open, _, isOpen := a.store.state.Partition(c.Partition).OpenTxn(c.Producer.ID)
	switch {
	case isOpen != c.Producer.Transactional || isOpen && open.Epoch != c.Producer.Epoch:
		return proposal.TxnState
	case isOpen && a.store.state.TxnRanges() >= a.maxTxnRanges:
		return proposal.TxnLimit
	}
	return proposal.OK
}
