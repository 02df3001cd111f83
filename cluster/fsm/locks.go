package fsm

import (
	"fmt"

	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus"
)

// expect checks the expectations of a transaction.
func (a *applier) expect(index uint64, all []proposal.Expectation) proposal.Code {
	for _, e := range all {
		if code := a.store.writable(e.Partition); code != proposal.OK {
			return code
		}
		p := a.store.state.Partition(e.Partition)
		if _, locked := p.LockHolder(); locked {
			return proposal.Locked
		}
		if e.End != bus.AnyEnd && (p.HasUndecided() || a.end(index, e.Partition) != e.End) {
			return proposal.Changed
		}
	}
	return proposal.OK
}

// lock applies a proposal.Lock. A transaction that is no lock is opened regardless of locks.
func (a *applier) lock(index uint64, r *wire.Reader) (proposal.Code, []byte) {
	c := proposal.DecodeLock(r)
	if r.Err != nil {
		return proposal.Unreadable, nil
	}
	for _, id := range c.Partitions {
		if code := a.mayLock(id, c.Txn); code != proposal.OK {
			return code, nil
		}
	}
	a.body = a.body[:0]
	for _, id := range c.Partitions {
		a.openTxn(index, id, c.Txn) // mayLock has checked it
		a.body = wire.AppendUint(a.body, a.end(index, id))
	}
	return proposal.OK, a.body
}

func (a *applier) mayLock(id state.PartitionID, txn state.TxnRef) proposal.Code {
	if code := a.store.writable(id); code != proposal.OK {
		return code
	}
	if code := a.mayOpenTxn(id, txn); code != proposal.OK {
		return code
	}
	if holder, locked := a.store.state.Partition(id).LockHolder(); locked && holder != txn.Producer && txn.IsLock() {
		return proposal.Locked
	}
	return proposal.OK
}

// end returns the offset that the next record of an open partition gets in this entry. While entries are applied again
// after a crash, the log may have the records of this entry and of later ones. These do not count, so that a command
// has the same outcome as the first time.
//
// If the log cannot be read, end panics, which ends the process like an error of applier.entry. Any outcome could
// differ from that of the other replicas.
func (a *applier) end(index uint64, id state.PartitionID) log.Offset {
	p := a.store.logs[id]
	end := p.Next()
	if p.LastRaftIndex() >= log.RaftIndex(index) {
		var err error
		if end, err = p.FindAfterRaftIndex(log.RaftIndex(index - 1)); err != nil {
			panic(fmt.Errorf("apply raft entry %d of shard %d: find the end of partition %v: %w", index, a.dir.shard, id, err))
		}
	}
	if f := a.frames[id]; f != nil {
		end += f.next - f.base
	}
	return end
}

// IsLocked reports whether a statement has locked a partition.
func (s *Store) IsLocked(id state.PartitionID) bool {
	return look(s, func(s *state.State) (locked bool) {
		if p := s.Partition(id); p != nil {
			_, locked = p.LockHolder()
		}
		return locked
	})
}
