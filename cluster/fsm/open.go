package fsm

import (
	"errors"
	"fmt"
	"io/fs"

	"leat/cluster/internal/durable"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
)

// Load restores the state of the checkpoint, so that the Store can be read. It returns the raft index of the last entry
// of which the files have a trace. All entries up to that index are committed, and the raft log has to have them.
//
// Load keeps these traces, so every start that is refused for the lack of such an entry is refused again.
func (m *Machine) Load() (reached uint64, err error) {
	err = m.opening(func() error {
		reached, err = m.load()
		return err
	})
	return reached, err
}

// Open makes the Machine writable, and returns the raft index of the last applied entry. It begins with Load if that
// has not been called. The node calls Open before dragonboat does, because dragonboat would panic on an error. The
// second call has no effect.
func (m *Machine) Open(<-chan struct{}) (uint64, error) {
	err := m.opening(func() error {
		if _, err := m.load(); err != nil {
			return err
		}
		return m.rewind()
	})
	return m.store.Applied(), err
}

// opening calls step under the locks that exclude updates and checkpoints, unless the Machine is open.
func (m *Machine) opening(step func() error) error {
	m.checkpoints.mu.Lock()
	defer m.checkpoints.mu.Unlock()
	m.writer.Lock()
	defer m.writer.Unlock()
	if m.store.stateLog != nil {
		return nil
	}
	if err := step(); err != nil {
		return fmt.Errorf("open shard %d: %w", m.dir.shard, err)
	}
	return nil
}

// loaded is what Load leaves for Open.
type loaded struct {
	checkpoint *checkpoint
	stateLog   *log.Partition // may extend beyond the checkpoint
	reached    uint64
}

func (m *Machine) load() (reached uint64, err error) {
	if m.loaded != nil {
		return m.loaded.reached, nil
	}
	if err := durable.MkdirAll(m.dir.fs, m.dir.partitions()); err != nil {
		return 0, err
	}
	if err := errors.Join(m.dir.clearInterrupted(), m.dir.removeRetired()); err != nil {
		return 0, err
	}
	c, err := m.dir.readCheckpoint()
	if errors.Is(err, fs.ErrNotExist) {
		c, err = m.dir.firstCheckpoint()
	}
	if err != nil {
		return 0, err
	}
	stateLog, err := m.dir.openStateLog(&c.stateSync)
	if err != nil {
		return 0, err
	}
	if err := m.restoreCheckpoint(c, stateLog); err != nil {
		return 0, errors.Join(err, stateLog.Close())
	}
	reached = max(c.index, uint64(stateLog.LastRaftIndex()))
	for _, p := range m.store.logs {
		reached = max(reached, uint64(p.LastRaftIndex()))
	}
	m.loaded = &loaded{checkpoint: c, stateLog: stateLog, reached: reached}
	return reached, nil
}

// restoreCheckpoint fills the Store with the state and the partitions of a checkpoint.
func (m *Machine) restoreCheckpoint(c *checkpoint, stateLog *log.Partition) error {
	s, err := m.images.open(c.image)
	if err != nil {
		return err
	}
	m.store.state = s
	m.store.applied.Store(c.index)
	m.store.account()
	end := c.stateSync.Next
	if index := log.RaftIndex(c.index); c.stateSync.RaftIndex > index { // earlier releases synced it further
		if end, err = stateLog.FindAfterRaftIndex(index); err != nil {
			return err
		}
	}
	if err := m.replayStateLog(stateLog, c.image.next, end); err != nil {
		return err
	}
	if err := m.dir.findFormer(c.index); err != nil {
		return err
	}
	if err := m.openPartitions(c); err != nil {
		return err
	}
	m.store.account()
	m.store.findReplays()
	m.store.history = newHistory(s.LogTimeMs())
	return m.findOrphans(c)
}

// replayStateLog applies the operations in a range of the state log.
func (m *Machine) replayStateLog(p *log.Partition, from, end log.Offset) (err error) {
	s := m.store
	s.changes.reset(s.state.DocVersion())
	s.state.SetReplaying(true)
	s.state.LimitReplay(s.meter.spare())
	defer s.state.SetReplaying(false)
	var frames log.Frames
	for ; from < end; from = frames.Next() {
		frames, err = p.Read(from, 1<<20, frames.Bytes())
		if err != nil {
			return err
		}
		records := frames.Records(from)
		for r, ok := records.Next(); ok && r.Offset < end; r, ok = records.Next() {
			if err := s.state.Replay(r.Value); err != nil {
				return fault.New(fault.Corrupt, "corrupt", "state log %s, record %d: %w", m.dir.stateLog(), r.Offset, err)
			}
			s.changes.add(s.state.TakeChanges())
			m.images.logged.Add(int64(len(r.Value)))
		}
		if err := records.Err(); err != nil {
			return err
		}
	}
	return nil
}

// rewind truncates the state log at the checkpoint, and hands it to the Store.
//
// It writes a checkpoint only if it has to, because that syncs every partition with newer records: to remove orphans,
// whose space the replay may need, or to replace a sync point that is behind the truncation.
func (m *Machine) rewind() error {
	c, stateLog := m.loaded.checkpoint, m.loaded.stateLog
	if err := stateLog.CutAfter(log.RaftIndex(c.index)); err != nil {
		return err
	}
	s := m.store
	s.mu.Lock()
	s.stateLog, m.loaded = stateLog, nil
	s.mu.Unlock()
	if len(s.dropped) == 0 && c.stateSync.Next <= stateLog.Next() {
		return nil
	}
	return m.checkpoints.save(m.checkpoints.cut())
}

func (m *Machine) openPartitions(c *checkpoint) error {
	synced := make(map[state.PartitionID]log.SyncPoint, len(c.partitions))
	for _, p := range c.partitions {
		synced[p.id] = p.point
	}
	for _, f := range m.dir.former {
		if f.index > c.index {
			delete(synced, f.id) // the point is in the files that were set aside
		}
	}
	for _, id := range m.store.state.Partitions() {
		point := synced[id]
		p, err := m.dir.openPartition(id, &point)
		if err != nil {
			return err
		}
		have := m.store.state.Partition(id)
		p.Trim(have.Local())
		if have.ArrivedMs > 0 {
			p.Continue(have.Local())
		}
		m.store.logs[id] = p
	}
	return nil
}

// findOrphans finds files of partitions that are not in the state: partitions that were dropped, or opened after the
// checkpoint. The next checkpoint removes these files.
func (m *Machine) findOrphans(c *checkpoint) error {
	stored, err := m.dir.stored()
	if err != nil {
		return err
	}
	for _, p := range c.partitions { // setAside also has to know those without files
		stored = append(stored, p.id)
	}
	for _, id := range stored {
		if m.store.state.Partition(id) == nil {
			m.store.dropped = append(m.store.dropped, id)
		}
	}
	return nil
}
