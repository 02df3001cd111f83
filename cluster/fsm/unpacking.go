package fsm

import "sync"

// Unpacking is the progress of a Machine that replaces its contents with a snapshot from raft. It is the zero value at
// other times.
type Unpacking struct {
	Deleting bool   // the old contents are being deleted; the other fields are not set yet
	Index    uint64 // raft index of the snapshot
	Bytes    int64  // of the snapshot, that have been written to the partitions
}

// unpacking holds an Unpacking for concurrent use.
type unpacking struct {
	mu       sync.Mutex
	progress Unpacking
}

func (u *unpacking) set(progress Unpacking) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.progress = progress
}

func (u *unpacking) wrote(bytes int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.progress.Bytes += int64(bytes)
}

// Unpacking returns the progress of RecoverFromSnapshot.
func (m *Machine) Unpacking() Unpacking {
	m.unpacking.mu.Lock()
	defer m.unpacking.mu.Unlock()
	return m.unpacking.progress
}

// ReplaceableBytes returns how much disk space RecoverFromSnapshot would free before it writes anything. That is none
// while a Snapshot is open, because its files are kept.
func (m *Machine) ReplaceableBytes() int64 {
	m.store.mu.RLock()
	kept := len(m.store.snapshots) > 0
	m.store.mu.RUnlock()
	if kept {
		return 0
	}
	return m.store.Moves().SizeBytes()
}
