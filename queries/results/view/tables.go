package view

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/node/localstore"
)

const (
	storeName   = "views"
	storeFormat = "views.1"
	// unusedFor is the time after which a table or an index that nobody uses is dropped.
	unusedFor = time.Hour
)

var errNoRoom = errors.New("the view is too large for the memory of this node, whose disk is full or cannot be written")

// tables are the tables of a node. It is safe for concurrent use.
type tables struct {
	folder localstore.Folder
	clock  bus.Clock
	memory int64 // limit of the tables in memory together, in bytes

	measured atomic.Int64 // the last result of memoryBytes
	spilled  sync.Map     // by tableName.ID: the time.Time at which memory pressure moved the view to disk

	mu     sync.Mutex
	all    map[tableName]*table
	disk   *diskStore // nil until it is needed
	number uint32     // the highest number of a table
	closed bool       // the store must not be opened again
}

// get returns a table, which is empty if it is new.
func (s *tables) get(name tableName) (*table, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if name.Disk {
		if err := s.openDisk(); err != nil {
			return nil, onDisk(err)
		}
	}
	t := s.all[name]
	if t == nil {
		t = s.add(name, s.number+1)
	}
	t.used = s.clock.Now()
	return t, nil
}

func (s *tables) add(name tableName, number uint32) *table {
	t := &table{name: name, number: number, store: s.disk, used: s.clock.Now(), lock: semaphore.NewWeighted(1)}
	if !name.Disk {
		t.store = newMemoryStore()
	}
	s.all[name], s.number = t, max(s.number, number)
	return t
}

// openDisk opens the store unless it is open and sound, and finds the tables in it.
func (s *tables) openDisk() error {
	if s.disk != nil && s.disk.Err() == nil {
		return nil
	}
	s.closeDisk()
	if s.closed {
		return fault.New(fault.Unavailable, "not_ready", "the node is shutting down")
	}
	opened, err := s.folder.Open(storeName, localstore.Options{Format: storeFormat})
	if err != nil {
		return err
	}
	s.disk = &diskStore{Store: opened}
	c, err := opened.NewCursor(nil, nil)
	if err != nil {
		return err
	}
	for ok := c.First(); ok; { // the first entry of each table is its header
		var h header
		if err := json.Unmarshal(c.Value(), &h); err != nil || !h.Name.Disk || len(c.Key()) != prefixLen {
			opened.Fail(errors.New("a table has no header"))
			break
		}
		t := s.add(h.Name, binary.BigEndian.Uint32(c.Key()))
		for i := range h.Indexes {
			h.Indexes[i].used = t.used
		}
		t.header = h
		_, end := t.bounds()
		ok = c.SeekGE(end)
	}
	return c.Close()
}

func (s *tables) closeDisk() {
	if s.disk == nil {
		return
	}
	maps.DeleteFunc(s.all, func(name tableName, _ *table) bool { return name.Disk })
	s.disk.Close()
	s.disk = nil
}

// drop deletes a table. The caller holds its lock.
func (s *tables) drop(ctx context.Context, t *table) error {
	from, to := t.bounds()
	if t.name.Disk && !t.dropped {
		if err := t.store.write(ctx, []change{{key: from, end: to}}); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	t.dropped = true
	if s.all[t.name] == t {
		delete(s.all, t.name)
	}
	return nil
}

// byUse returns the tables, beginning with the one that was used last. The caller holds mu.
func (s *tables) byUse() []*table {
	return slices.SortedFunc(maps.Values(s.all), func(a, b *table) int { return b.used.Compare(a.used) })
}

// dropIf drops the tables for which unused returns true, and reports whether there were any. It asks in the order of
// byUse. A table that is busy or cannot be deleted stays.
func (s *tables) dropIf(ctx context.Context, unused func(*table) bool) bool {
	s.mu.Lock()
	list := slices.DeleteFunc(s.byUse(), func(t *table) bool { return !unused(t) })
	s.mu.Unlock()
	for _, t := range list {
		if t.lock.TryAcquire(1) {
			_ = s.drop(ctx, t) // RunViews tries again
			t.lock.Release(1)
		}
	}
	return len(list) > 0
}

// fit keeps the tables in memory within their limit after one of them has grown. The caller holds the lock of that one.
func (s *tables) fit(grown *table) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	total := grown.store.(*memoryStore).bytes.Load()
	if total > s.memory {
		delete(s.all, grown.name)
		if len(grown.header.Indexes) > 1 {
			return nil // it may fit with only the index that is wanted now
		}
		return fault.New(fault.Unavailable, codeBehind, "%w; free disk space", errNoRoom)
	}
	for _, t := range s.byUse() {
		if memory, ok := t.store.(*memoryStore); ok && t != grown {
			if total += memory.bytes.Load(); total > s.memory {
				delete(s.all, t.name)
			}
		}
	}
	return nil
}

// flush makes the store survive a crash. It opens a store that an earlier run has left, so that its unused tables are
// dropped too.
func (s *tables) flush(ctx context.Context) (err error) {
	s.mu.Lock()
	if s.folder != nil && s.folder.Has(storeName) {
		err = s.openDisk()
	}
	disk := s.disk
	s.mu.Unlock()
	if err == nil && disk != nil && disk.dirty.Swap(false) {
		err = disk.Flush(ctx)
	}
	return onDisk(err)
}

// close closes the store for good.
func (s *tables) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeDisk()
	s.closed = true
}
