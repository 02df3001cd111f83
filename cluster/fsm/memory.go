package fsm

import (
	"io"
	"sync"

	"leat/cluster/state"
	"leat/internal/memory"
)

// spareShare is the node's budget divided by what a replica may keep besides its state for a while: replaced documents
// during a replay or an image, and its old state while it receives a snapshot.
const spareShare = 32

// PoolOf returns the pool in which a part of the state counts.
func PoolOf(b *memory.Budget, part state.Part) *memory.Pool {
	return b.Pool([state.Parts]memory.Use{memory.Keys, memory.IdempotencyKeys, memory.Metadata}[part])
}

// Memory is the memory of a replica. Nodes exchange it, so its fields must not be renamed.
type Memory struct {
	Applied  uint64 // the raft index at which it was measured
	Usage    state.Usage
	Retained int64 // see state.State.Retained
}

// meter counts the memory of a replica in the pools of its node. It has its own lock, so that its readers do not wait
// for an Update.
type meter struct {
	budget *memory.Budget

	mu      sync.Mutex
	now     Memory
	changes int64 // see changeLog.replaced
	peak    int64 // the largest size of the state since the last image was begun
}

// spare returns the node's budget divided by spareShare.
func (m *meter) spare() int64 { return m.budget.Total() / spareShare }

func (m *meter) set(now Memory, changes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for part := range state.Parts {
		PoolOf(m.budget, part).Add(now.Usage[part] - m.now.Usage[part])
	}
	m.budget.Pool(memory.Keys).Add(now.Retained - m.now.Retained)
	m.budget.Pool(memory.Replication).Add(changes - m.changes)
	m.now, m.changes, m.peak = now, changes, max(m.peak, now.Usage.Sum())
}

// hasShrunk reports whether a start would need much more memory than the state has now, because it passes through all
// states since the last image. Other shards may have taken that memory.
func (m *meter) hasShrunk() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peak-m.now.Usage.Sum() > 2*m.spare()
}

func (m *meter) resetPeak() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.peak = m.now.Usage.Sum()
}

// Memory returns the memory of the replica after the last Update.
func (s *Store) Memory() Memory {
	s.meter.mu.Lock()
	defer s.meter.mu.Unlock()
	return s.meter.now
}

// account updates the meter. The caller holds mu. During a restore, the Restoration does that instead.
func (s *Store) account() {
	switch {
	case s.closed:
		s.meter.set(Memory{}, 0)
	case !s.Restoring():
		s.meter.set(Memory{s.Applied(), s.state.Usage(), s.state.Retained()}, s.changes.replaced)
	}
}

// freezeState returns a view whose memory counts until releaseView. The caller holds mu.
func (s *Store) freezeState() *state.View {
	v := s.state.Freeze()
	s.state.Track(v)
	return v
}

// releaseView stops counting a view, and sets it to nil.
func (s *Store) releaseView(v **state.View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Untrack(*v)
	*v = nil
	s.account()
}

// evictIfLarge frees most of a large state before a snapshot is read, so that the node need not hold both. The caller
// holds mu.
func (s *Store) evictIfLarge() {
	u := s.state.Usage()
	if _, whole := s.Generation(); whole && u[state.Values]+u[state.Idempotency] > s.meter.spare() {
		s.generation.Add(1)
		s.state.Evict()
		s.changes.reset(s.state.DocVersion())
	}
}

// Generation tells whether namespaces can be read: whole is false while they have made room for a snapshot. A read is
// valid if whole was true before it, and the generation is still the same after it.
func (s *Store) Generation() (generation uint64, whole bool) {
	generation = s.generation.Load()
	return generation, generation%2 == 0
}

// hurryingWriter writes an image or a snapshot. It bypasses the throttle while views retain much memory, because
// clients would soon have to wait for that memory.
type hurryingWriter struct {
	store             *Store
	throttled, direct io.Writer
}

func (w hurryingWriter) Write(p []byte) (int, error) {
	if w.store.Memory().Retained > w.store.meter.spare()/4 {
		return w.direct.Write(p)
	}
	return w.throttled.Write(p)
}
