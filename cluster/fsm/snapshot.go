package fsm

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/internal/raftfault"
	"leat/cluster/internal/wire"
	"leat/cluster/state"
	"leat/internal/tick"
	"leat/log"
)

// A snapshot is a stream of sections, see section.go:
//
//	+-------+----------------------+-------+----------------------+-------+
//	| index | pieces of the state  | empty | runs of records      | empty |
//	+-------+----------------------+-------+----------------------+-------+
//
// The first body is the raft index as a uvarint. The state is the state at this index; each piece has complete
// operations. A run is a sequence of records of one partition with the same append time: topic, partition, base offset,
// time, count as uvarints, then the encoded block. The runs of a partition follow each other from its first local
// offset on, without a gap unless it is compacted.
const snapshotRead = 256 << 10 // bytes of a run, and of a write

// Snapshot has the state and the records of a shard at one raft index. No file of a partition is removed until Release.
type Snapshot struct {
	store     *Store
	index     uint64
	logTimeMs int64
	view      *state.View
	parts     []snapshotPart
}

type snapshotPart struct {
	id        state.PartitionID
	records   *log.Snapshot
	compacted bool
	importing bool
	arrivedMs int64 // see state.Partition
	// end excludes the records of later entries, which a log can have after a crash: see Store.replayed. The receiver
	// appends them when it applies these entries.
	end log.Offset
	err error // why end is not known
}

// PrepareSnapshot returns the Snapshot that SaveSnapshot will stream. Dragonboat calls it between two Updates.
func (m *Machine) PrepareSnapshot() (any, error) {
	now := m.store.cut()
	m.streamed.CompareAndSwap(0, now.index)
	return now, nil
}

// Streamed returns the raft index of the oldest snapshot that was streamed to another node since ForgetStreamed, 0 if
// there was none. The node needs the entries after it.
func (m *Machine) Streamed() uint64 { return m.streamed.Load() }

// ForgetStreamed resets Streamed if it is still index. It returns false while a snapshot is in progress.
func (m *Machine) ForgetStreamed(index uint64) bool {
	m.store.mu.RLock()
	defer m.store.mu.RUnlock()
	return len(m.store.snapshots) == 0 && m.streamed.CompareAndSwap(index, 0)
}

// Cut returns a Snapshot. It can be called concurrently with Update. The caller has to call Release.
func (m *Machine) Cut() (*Snapshot, error) {
	m.writer.Lock()
	defer m.writer.Unlock()
	if m.store.stateLog == nil {
		return nil, raftfault.ShuttingDown()
	}
	return m.store.cut(), nil
}

func (s *Store) cut() *Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := &Snapshot{store: s, index: s.Applied(), logTimeMs: s.state.LogTimeMs(), view: s.freezeState()}
	s.snapshots[now] = true
	for _, id := range s.state.Partitions() {
		p := s.state.Partition(id)
		part := snapshotPart{
			id: id, records: s.logs[id].Snapshot(p.Local()), compacted: p.Compaction.Began(), arrivedMs: p.ArrivedMs,
			importing: p.MoveState == state.Importing, end: s.logs[id].Next(),
		}
		if _, ahead := s.replayed[id]; ahead {
			part.end, part.err = s.logs[id].FindAfterRaftIndex(log.RaftIndex(now.index))
		}
		now.parts = append(now.parts, part)
	}
	return now
}

// SaveSnapshot streams the Snapshot from PrepareSnapshot. It is throttled, and stops once done is closed. Update can
// run meanwhile.
//
// If the Snapshot cannot be read, the stream ends, and raft tries again later, perhaps from another node. Dragonboat
// would end the process on any other error than those returned here.
func (m *Machine) SaveSnapshot(cut any, to io.Writer, done <-chan struct{}) error {
	c := cut.(*Snapshot)
	defer c.Release()
	err := c.save(m.throttled(to, done), done)
	if err == nil || errors.Is(err, sm.ErrSnapshotStopped) || errors.Is(err, sm.ErrSnapshotStreaming) {
		return err
	}
	if m.dir.repairer != nil {
		m.dir.repairer.NotSent(err)
	}
	return fmt.Errorf("%w: %w", sm.ErrSnapshotStreaming, err)
}

func (c *Snapshot) save(to io.Writer, done <-chan struct{}) error {
	w := bufio.NewWriterSize(to, snapshotRead)
	if err := c.SaveState(w); err != nil {
		return err
	}
	if err := c.SaveRecords(w, done); err != nil {
		return err
	}
	return w.Flush()
}

// Index returns the raft index of the last entry in the snapshot.
func (c *Snapshot) Index() uint64 { return c.index }

// LogTimeMs returns the log time of the snapshot. Every record that is appended later has this time or a later one.
func (c *Snapshot) LogTimeMs() int64 { return c.logTimeMs }

// Skip excludes the records that were appended before a log time. It excludes nothing from compacted partitions, whose
// older records may have been removed since then, and from partitions that have moved here since then or are still
// moving: their records keep the times of the old shard.
func (c *Snapshot) Skip(timeMs int64) error {
	for i := range c.parts {
		if c.parts[i].compacted || c.parts[i].importing || c.parts[i].arrivedMs >= timeMs {
			continue
		}
		if err := c.parts[i].records.Skip(timeMs); err != nil {
			return fmt.Errorf("find the new records of partition %v: %w", c.parts[i].id, err)
		}
	}
	return nil
}

// HasBefore reports whether the Snapshot has records of a partition below an offset.
func (c *Snapshot) HasBefore(id state.PartitionID, offset log.Offset) bool {
	i := slices.IndexFunc(c.parts, func(p snapshotPart) bool { return p.id == id })
	return i >= 0 && c.parts[i].records.HasBefore(offset)
}

// SizeBytes returns the approximate size of the records.
func (c *Snapshot) SizeBytes() (n int64) {
	for i := range c.parts {
		n += c.parts[i].records.SizeBytes()
	}
	return n
}

// Release allows the files of the partitions to be removed again. Further calls have no effect.
func (c *Snapshot) Release() {
	s := c.store
	var then func()
	s.mu.Lock()
	s.state.Untrack(c.view)
	s.account()
	delete(s.snapshots, c)
	if len(s.snapshots) == 0 {
		then, s.afterSnapshots = s.afterSnapshots, nil
	}
	s.mu.Unlock()
	if then != nil {
		then()
	}
}

// SaveState writes the first half of a snapshot stream. It can be called once.
func (c *Snapshot) SaveState(w io.Writer) error {
	if err := writeSection(w, wire.AppendUint(nil, c.index)); err != nil {
		return err
	}
	err := writeState(w, c.view)
	c.store.releaseView(&c.view) // free the values that have been replaced since the cut
	return err
}

// SaveRecords writes the second half of a snapshot stream. It stops with an error once done is closed.
func (c *Snapshot) SaveRecords(w io.Writer, done <-chan struct{}) error {
	for i := range c.parts {
		if err := c.parts[i].save(w, done); err != nil {
			return fmt.Errorf("stream partition %v: %w", c.parts[i].id, err)
		}
	}
	return writeSection(w, nil)
}

func (p *snapshotPart) save(w io.Writer, done <-chan struct{}) error {
	if p.err != nil {
		return p.err
	}
	var run log.Block
	var first log.Offset
	var runMs int64
	err := p.records.Read(func(base log.Offset, timeMs int64, b log.Block) error {
		if tick.IsClosed(done) {
			return sm.ErrSnapshotStopped
		}
		if base >= p.end {
			return nil
		}
		if timeMs != runMs || len(run.Bytes)+len(b.Bytes) > snapshotRead || base != first+log.Offset(run.Count) {
			if err := p.saveRun(w, first, runMs, &run); err != nil {
				return err
			}
		}
		if run.Count == 0 {
			first, runMs = base, timeMs
		}
		run.Append(&b)
		return nil
	})
	if err != nil {
		return err
	}
	return p.saveRun(w, first, runMs, &run)
}

// saveRun writes a run of records that starts at the offset first, and empties run.
func (p *snapshotPart) saveRun(w io.Writer, first log.Offset, timeMs int64, run *log.Block) error {
	if run.Count == 0 {
		return nil
	}
	body := state.AppendPartitionID(nil, p.id)
	body = wire.AppendUint(body, first)
	body = wire.AppendUint(body, timeMs)
	body = wire.AppendUint(body, run.Count)
	err := writeSection(w, body, run.Bytes)
	run.Reset()
	return err
}
