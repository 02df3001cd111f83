package fsm

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/internal/wire"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
)

// RecoverFromSnapshot replaces all contents with those of a snapshot stream. It marks the directory first, so that
// after a crash the Machine is empty and not partly restored. Dragonboat then recovers it again.
func (m *Machine) RecoverFromSnapshot(from io.Reader, done <-chan struct{}) error {
	from = bufio.NewReaderSize(from, snapshotRead)
	r := &Restoration{machine: m, progress: &m.unpacking}
	defer m.unpacking.set(Unpacking{})
	err := r.begin(from, done)
	if err == nil {
		err = r.records(from, true, done)
	}
	if err == nil {
		err = r.Finish()
	}
	if err != nil {
		return fmt.Errorf("restore shard %d from a snapshot: %w", m.dir.shard, errors.Join(err, r.Close()))
	}
	return nil
}

// Restoration replaces all contents of a Machine with the state of a snapshot and the records that are added to it.
type Restoration struct {
	machine  *Machine
	progress *unpacking
	index    uint64
	state    *state.State
	stateLog *log.Partition
	logs     map[state.PartitionID]*log.Partition
}

// Restore removes the old contents and reads the half of a snapshot stream that SaveState wrote. It calls adapt to
// modify the state. The Machine must not be used until Finish returns.
func (m *Machine) Restore(from io.Reader, adapt func(*state.State)) (*Restoration, error) {
	r := &Restoration{machine: m, progress: new(unpacking)}
	if err := r.begin(from, nil); err != nil {
		return nil, fmt.Errorf("restore the state of shard %d: %w", m.dir.shard, errors.Join(err, r.Close()))
	}
	adapt(r.state)
	markRestored(r.state)
	for id, p := range r.logs {
		if r.state.Partition(id) == nil { // adapt has removed it
			if err := p.Close(); err != nil {
				return nil, errors.Join(err, r.Close())
			}
			delete(r.logs, id)
		}
	}
	return r, nil
}

// markRestored writes the document bus.RestoredKey without a time.
func markRestored(s *state.State) {
	state.Put{Key: bus.RestoredKey, Doc: state.Doc{Version: s.DocVersion() + 1}}.Apply(s)
	s.TakeChanges()
}

// beginVersions makes the versions of documents continue from the log time, in microseconds, at the first entry after
// a restore. So they differ from all versions that were assigned after the backup was made. The time comes from the
// entry, because each replica is restored at another one.
func (a *applier) beginVersions() {
	s := a.store.state
	if d := s.Doc(bus.RestoredKey); d.Version == 0 || d.UpdatedMs != 0 {
		return
	}
	now := s.LogTimeMs()
	a.do(state.Put{Key: bus.RestoredKey, Doc: state.Doc{
		Version: max(s.DocVersion()+1, uint64(now)*1000), CreatedMs: now, UpdatedMs: now,
	}})
}

// SkipState skips the half of a snapshot stream that SaveState wrote.
func SkipState(from io.Reader) error {
	for sections := (&sectionReader{from: from}); ; {
		if body, err := sections.next(); err != nil || len(body) == 0 {
			return err
		}
	}
}

// Records reads the half of a snapshot stream that SaveRecords wrote. It can be called for several snapshots of the
// shard, from the oldest to the newest. The state must be that of the newest one. Records are skipped if this state no
// longer has them, or if an earlier call has already added them. Compacted partitions are restored from the newest one.
func (r *Restoration) Records(from io.Reader, newest bool) error {
	if err := r.records(from, newest, nil); err != nil {
		return fmt.Errorf("restore the records of shard %d: %w", r.machine.dir.shard, err)
	}
	return nil
}

// begin reads the first half of a snapshot stream, and creates the partitions.
func (r *Restoration) begin(from io.Reader, done <-chan struct{}) error {
	m := r.machine
	discard := func() error {
		r.progress.set(Unpacking{Deleting: true})
		return m.discard()
	}
	if err := m.exclusively(discard); err != nil {
		return err
	}
	m.digests.reset()
	sections := &sectionReader{from: from}
	head, err := sections.next()
	if err != nil {
		return err
	}
	w := &wire.Reader{Rest: head}
	r.index = w.Uint()
	if w.Err != nil {
		return fault.New(fault.Corrupt, "corrupt", "the head of the snapshot does not decode")
	}
	r.progress.set(Unpacking{Index: r.index})
	if r.state, err = readState(sections, done); err != nil {
		return err
	}
	m.store.meter.set(Memory{Applied: r.index, Usage: r.state.Usage()}, 0)
	if r.stateLog, err = m.dir.openStateLog(&log.SyncPoint{RaftIndex: log.RaftIndex(r.index)}); err != nil {
		return err
	}
	r.logs = make(map[state.PartitionID]*log.Partition)
	for _, id := range r.state.Partitions() {
		first := r.state.Partition(id).Local()
		p, err := m.dir.openPartition(id, &log.SyncPoint{Segment: first, Next: first})
		if err != nil {
			return err
		}
		r.logs[id] = p
	}
	return nil
}

// Finish makes all restored data durable and readable.
func (r *Restoration) Finish() error {
	m := r.machine
	return m.exclusively(func() error {
		m.store.replace(r)
		r.stateLog, r.logs = nil, nil
		if err := m.images.save(m.freeze(), func(w io.Writer) io.Writer { return w }); err != nil {
			return err
		}
		if err := m.checkpoints.save(m.checkpoints.cut()); err != nil {
			return err
		}
		return m.dir.endRestore()
	})
}

// Close closes the files, unless Finish was called.
func (r *Restoration) Close() error { return closeLogs(r.stateLog, r.logs) }

func (s *Store) replace(r *Restoration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state, s.stateLog, s.logs, s.dropped = r.state, r.stateLog, r.logs, nil
	s.applied.Store(r.index)
	s.restoring.Store(false)
	s.findReplays()
	s.history = newHistory(s.state.LogTimeMs())
	s.changes.reset(r.state.DocVersion())
	if _, whole := s.Generation(); !whole {
		s.generation.Add(1)
	}
	s.account()
	s.wakeWatchers()
	s.wakeAdvanced()
}

// exclusively calls change while no Update, checkpoint or image is in progress. A restore can take hours, so it does
// not hold the locks throughout: checkpoints of other shards and the shutdown of the node would wait for it.
func (m *Machine) exclusively(change func() error) error {
	m.images.making.Lock()
	defer m.images.making.Unlock()
	m.checkpoints.mu.Lock()
	defer m.checkpoints.mu.Unlock()
	m.writer.Lock()
	defer m.writer.Unlock()
	return change()
}

// discard marks the directory, then closes and removes all files that no Snapshot reads. Until the snapshot has been
// restored, readers cannot read records. They see the old state, unless it is large: see Store.Generation.
func (m *Machine) discard() error {
	if err := m.dir.beginRestore(); err != nil {
		return err
	}
	s := m.store
	s.mu.Lock()
	logs, stateLog := s.logs, s.stateLog
	s.logs, s.stateLog = make(map[state.PartitionID]*log.Partition), nil
	s.restoring.Store(true)
	s.checkpointed = 0 // the restored raft index may be lower
	m.images.reset()
	s.evictIfLarge()
	s.mu.Unlock()
	err := closeLogs(stateLog, logs)
	m.retireFiles()
	return errors.Join(err, m.dir.clear())
}

// records appends the runs of a snapshot to the partitions.
func (r *Restoration) records(from io.Reader, newest bool, done <-chan struct{}) error {
	for sections := (&sectionReader{from: from}); ; {
		if tick.IsClosed(done) {
			return sm.ErrSnapshotStopped
		}
		body, err := sections.next()
		if err != nil || len(body) == 0 {
			return err
		}
		if err := r.run(&wire.Reader{Rest: body}, newest); err != nil {
			return err
		}
		r.progress.wrote(sectionHeader + len(body))
	}
}

// run appends a run of records, without those that the partition already has.
func (r *Restoration) run(w *wire.Reader, newest bool) error {
	id, base, timeMs := state.ReadPartitionID(w), log.Offset(w.Uint()), int64(w.Uint())
	block := log.Block{Count: int(w.Uint()), Bytes: w.Rest}
	if w.Err != nil || block.Check() != nil {
		return fault.New(fault.Corrupt, "corrupt", "a section of the snapshot does not decode")
	}
	p := r.logs[id]
	if p == nil { // the topic was deleted after this snapshot
		return nil
	}
	next, compacted := p.Next(), r.state.Partition(id).Compaction.Began()
	if compacted && !newest {
		return nil
	}
	if base > next && !compacted {
		return fault.New(fault.Corrupt, "corrupt",
			"the snapshot continues partition %v at offset %d, expected %d", id, base, next)
	}
	if base+log.Offset(block.Count) <= next {
		return nil
	}
	block, err := block.After(int(max(0, next-base)))
	if err != nil {
		return err
	}
	_, err = p.Append(log.Batch{
		RaftIndex: log.RaftIndex(r.index), TimeMs: timeMs, Blocks: []log.Block{block}, Gap: max(0, base-next),
	})
	return err
}
