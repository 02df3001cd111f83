package fsm

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strconv"

	"leat/log"
)

// A backup can read a Snapshot for hours. Meanwhile the node may give up its replica, or fall behind and have raft
// replace the contents. Neither waits for the backup, and neither may remove the files that the backup still reads.

// AfterSnapshots calls do once no Snapshot is open: at once, or in the Release of the last one. Only call it after
// Close, when no new Snapshot can be made.
func (m *Machine) AfterSnapshots(do func()) {
	s := m.store
	s.mu.Lock()
	open := len(s.snapshots) > 0
	if open {
		s.afterSnapshots = do
	}
	s.mu.Unlock()
	if !open {
		do()
	}
}

// retireFiles moves the files that open snapshots read out of the way of restored partitions. The first checkpoint
// after their release removes them, or else the next start. The logs have to be closed. The caller holds
// checkpoints.mu and writer.
//
// If files cannot be moved, the snapshot fails when it reads them. That is no reason to stop the replica.
func (m *Machine) retireFiles() {
	s := m.store
	var parts []snapshotPart
	s.mu.Lock()
	for open := range s.snapshots {
		parts = append(parts, open.parts...)
		s.obsolete = true
	}
	s.mu.Unlock()
	if len(parts) > 0 {
		_ = m.dir.fs.MkdirAll(m.dir.retired())
	}
	for _, p := range parts {
		m.dir.retirements++
		_ = p.records.MoveFiles(filepath.Join(m.dir.retired(), strconv.Itoa(m.dir.retirements)))
	}
}

func (d *directory) retired() string { return filepath.Join(d.path, "retired") }

// removeRetired removes the files that retireFiles has kept.
func (d *directory) removeRetired() error {
	names, err := d.fs.List(d.retired())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := log.Remove(d.fs, filepath.Join(d.retired(), name)); err != nil {
			return err
		}
	}
	d.retirements = 0
	return d.fs.Remove(d.retired())
}
