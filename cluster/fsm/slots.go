package fsm

import (
	"slices"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log/bus"
)

// setSlots applies a state transition to slots atomically: if one may not make it, none does. A slot that is already
// fenced stays so until it is removed.
func (a mover) setSlots(c state.SetSlots) proposal.Code {
	s := a.store.state
	if c.Count <= 0 || s.Slots.Count() != 0 && s.Slots.Count() != c.Count || len(c.Numbers) == 0 {
		return proposal.Unreadable
	}
	for _, number := range c.Numbers {
		have, known := s.Slots.Find(number)
		if !follows(c.To, have, known) {
			return proposal.NotOpen
		}
	}
	version := s.DocVersion()
	a.publish(func() {
		for _, number := range c.Numbers {
			next, _ := s.Slots.Find(number)
			if next.MoveState == state.Fenced && c.To.MoveState != state.Removed {
				continue
			}
			next.MoveState, next.Attempt = c.To.MoveState, 0
			switch next.MoveState {
			case state.Importing:
				next.Attempt = c.To.Attempt
			case state.Settled:
				next.Left, next.Arrived = c.To.Left, max(version, c.To.Left)
			case state.Fenced:
				next.Left = version + 1
			}
			a.doLocked(state.SetSlots{Count: c.Count, Numbers: []int{number}, To: next})
		}
	})
	return proposal.OK
}

// follows reports whether a state transition of a slot is allowed. It rejects delayed commands of earlier attempts.
func follows(next, have state.Slot, known bool) bool {
	switch next.MoveState {
	case state.Copying:
		return have.MoveState <= state.Fenced
	case state.Fenced:
		return have.MoveState == state.Copying || have.MoveState == state.Fenced
	case state.Removed:
		return have.MoveState == state.Fenced
	case state.Importing:
		return !known || have.MoveState == state.Importing
	}
	return next.MoveState == state.Settled && have.MoveState == state.Importing && have.Attempt == next.Attempt
}

// importDocs adds documents to a slot that is arriving, or removes those of one that has left.
func (a mover) importDocs(c *proposal.ImportDocs) proposal.Code {
	if slot, _ := a.store.state.Slots.Find(c.Slot); slot.Serves() || slot.Attempt != c.Attempt {
		return proposal.NotOpen
	}
	a.do(state.Import{Ops: c.Ops})
	return proposal.OK
}

// isMoving reports whether a transaction concerns a document of a slot or partition that does not accept writes here.
func (a mover) isMoving(c *proposal.Txn) bool {
	s := a.store.state
	if s.Slots.Count() == 0 && !s.HasFenced() {
		return false
	}
	refused := func(key string) bool {
		if topic, partition, ok := bus.PartitionOfDoc(key); ok {
			return a.store.writable(state.PartitionID{Topic: topic, Partition: partition}) == proposal.Moving
		}
		return s.Slots.Refuses(key)
	}
	return slices.ContainsFunc(c.Deletes, refused) ||
		slices.ContainsFunc(c.Puts, func(p proposal.Put) bool { return refused(p.Key) })
}

// Moves reads what moves from or to a shard. Its methods are safe for concurrent use.
type Moves struct{ store *Store }

// Moves returns what moves from or to the shard.
func (s *Store) Moves() Moves { return Moves{s} }

// State returns the state.MoveState of a partition.
func (m Moves) State(id state.PartitionID) state.MoveState { return m.Partition(id).MoveState }

// Partition returns the state of a partition, the zero value if it is not open.
func (m Moves) Partition(id state.PartitionID) (p state.Partition) {
	m.store.mu.logs.RLock()
	defer m.store.mu.logs.RUnlock()
	if have := m.store.state.Partition(id); have != nil {
		p.First, p.Compaction, p.MoveState, p.ArrivedMs = have.First, have.Compaction, have.MoveState, have.ArrivedMs
	}
	return p
}

// HasFenced reports whether partitions have moved to another shard, or are about to.
func (m Moves) HasFenced() bool {
	m.store.mu.logs.RLock()
	defer m.store.mu.logs.RUnlock()
	return m.store.state.HasFenced()
}

// SizeBytes returns about how much a copy of the shard takes.
func (m Moves) SizeBytes() int64 {
	m.store.mu.RLock()
	defer m.store.mu.RUnlock()
	bytes := m.store.state.DocBytes()
	for _, p := range m.store.logs {
		bytes += p.SizeBytes()
	}
	return bytes
}

// Slots returns the slots that move from or to the shard, or have moved, by number.
func (m Moves) Slots() map[int]state.Slot {
	return look(m.store, func(s *state.State) map[int]state.Slot { return s.Slots.All() })
}

// SlotOf is state.Slots.Of.
func (m Moves) SlotOf(key string) (slot state.Slot, ok bool) {
	m.store.mu.RLock()
	defer m.store.mu.RUnlock()
	return m.store.state.Slots.Of(key)
}

// Read calls read with the state, which does not change meanwhile. read must be quick and must not modify it.
func (m Moves) Read(read func(*state.State)) {
	m.store.mu.RLock()
	defer m.store.mu.RUnlock()
	read(m.store.state)
}

// Freeze returns a view of the state.
func (m Moves) Freeze() *state.View {
	m.store.mu.Lock()
	defer m.store.mu.Unlock()
	return m.store.state.Freeze()
}
