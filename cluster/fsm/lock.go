package fsm

import "sync"

// storeLock guards the fields of a Store. It is a sync.RWMutex with a second kind of reader: one that only needs the
// logs of partitions, and no documents. These readers are admitted while the records of a transaction are written,
// which can take milliseconds.
type storeLock struct {
	all  sync.RWMutex
	logs sync.RWMutex // taken after all
}

// Lock excludes both kinds of readers.
func (l *storeLock) Lock() {
	l.all.Lock()
	l.logs.Lock()
}

// Unlock undoes Lock.
func (l *storeLock) Unlock() {
	l.logs.Unlock()
	l.all.Unlock()
}

// RLock locks for reading any field.
func (l *storeLock) RLock() { l.all.RLock() }

// RUnlock undoes RLock.
func (l *storeLock) RUnlock() { l.all.RUnlock() }

// admitLogReaders calls write, which must not change a field of the Store, while only the readers of documents are
// excluded. The caller holds the lock.
func (l *storeLock) admitLogReaders(write func() error) error {
	l.logs.Unlock()
	defer l.logs.Lock()
	return write()
}
