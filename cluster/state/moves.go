package state

import "leat/cluster/internal/wire"

// MoveState is the state of a partition or slot that moves from one shard to another.
type MoveState uint8

const (
	Settled   MoveState = iota // it does not move
	Copying                    // in the old shard: it is being copied, and clients still use it here
	Fenced                     // in the old shard: it accepts no writes
	Importing                  // in the new shard: clients do not use it here yet
	Removed                    // in the old shard, of a slot: its documents have been deleted
)

// SetMoveState sets the MoveState of a partition. Only Settled can follow a later state.
type SetMoveState struct {
	ID PartitionID
	To MoveState
	// ArrivedMs is the log time of the last import of records from another shard. 0 leaves it as it is.
	ArrivedMs int64
}

// RemovePartition removes a partition from the shard, as Drop does with all of a topic.
type RemovePartition struct{ ID PartitionID }

// Append implements Op.
func (o SetMoveState) Append(dst []byte) []byte {
	return wire.AppendUint(append(AppendPartitionID(append(dst, tagMoveState), o.ID), byte(o.To)), o.ArrivedMs)
}

// Apply implements Op.
func (o SetMoveState) Apply(s *State) {
	p := s.partitions[o.ID]
	if p == nil || o.To != Settled && o.To < p.MoveState {
		return
	}
	s.fenced += countFenced(o.To) - countFenced(p.MoveState)
	p.MoveState, p.ArrivedMs = o.To, max(p.ArrivedMs, o.ArrivedMs)
}

func countFenced(m MoveState) int {
	if m == Fenced {
		return 1
	}
	return 0
}

// Append implements Op.
func (o RemovePartition) Append(dst []byte) []byte {
	return AppendPartitionID(append(dst, tagRemovePartition), o.ID)
}

// Apply implements Op.
func (o RemovePartition) Apply(s *State) {
	s.forget(o.ID.Topic, func(id PartitionID) bool { return id == o.ID })
}

// Export encodes the state of partitions, without their records, as operations for another shard. It passes them to
// emit in pieces, as Image does. The pieces can be applied more than once. They also advance the log time and the
// version of documents of that shard to those of this one, so that neither goes back for what moves.
func (v *View) Export(ids []PartitionID, pieceBytes int, emit func(piece []byte) error) error {
	wanted := make(map[PartitionID]bool)
	for _, id := range ids {
		wanted[id] = true
	}
	w := imageWriter{most: pieceBytes, emit: emit}
	w.piece = Delete{Version: v.docVersion}.Append(Clock{TimeMs: v.logTimeMs}.Append(nil))
	for i := range v.partitions {
		if p := &v.partitions[i]; wanted[p.id] {
			imageGaps(&w, p.id, p.gapsIn(v.gaps))
			p.image(&w)
		}
	}
	v.producers.all.Scan(func(p Producer) bool {
		if wanted[p.Partition] {
			w.piece = ForgetProducer{p.Partition, p.ID}.Append(w.piece)
			p.image(&w)
		}
		return w.full()
	})
	v.groups.Scan(func(g groupOffset) bool {
		if wanted[g.id.PartitionID] {
			w.piece = Commit{ID: g.id, Offset: g.offset, Note: g.note}.Append(w.piece)
		}
		return w.full()
	})
	v.queues.image(&w, func(id PartitionID) bool { return wanted[id] })
	return w.flush()
}

// Import applies operations that add what comes from another shard, or remove what has moved there. Clients use neither
// here, so these are no changes for watchers. CheckOps has to accept them.
type Import struct{ Ops []byte }

// Append implements Op.
func (o Import) Append(dst []byte) []byte { return wire.AppendBytes(append(dst, tagImport), o.Ops) }

// Apply implements Op.
func (o Import) Apply(s *State) {
	was := s.silent
	s.silent = true
	_ = s.Replay(o.Ops) // they have been checked
	s.silent = was
}

// CheckOps returns an error if Replay would not accept the operations.
func CheckOps(ops []byte) error {
	for len(ops) > 0 {
		if ops[0] == tagPut {
			r := wire.Reader{Rest: ops[1:]}
			skipPut(&r)
			if r.Err != nil {
				return r.Err
			}
			ops = r.Rest
			continue
		}
		_, rest, err := decodeOp(ops)
		if err != nil {
			return err
		}
		ops = rest
	}
	return nil
}
