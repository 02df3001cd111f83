// Package localstore has the sorted key-value stores that a node keeps on its own disk. They are copies of what the
// replicated log has, so they are neither replicated nor part of a backup, and any of them may be deleted at any time.
//
// A store is written in atomic batches, each with a position that says how far it has followed its source. There is no
// write-ahead log: after a crash a store has the batches up to some earlier one, and the position of that batch.
//
// A store that is damaged, or whose disk reports an error, has failed for good. Its files are deleted and all of its
// methods return an error. The owner then closes it, opens it again, which gives an empty store, and fills that. A full
// disk does not make a store fail: writes return an error, and succeed again once there is space.
//
// All errors are faults that can be retried. This is the only package that imports Pebble.
package localstore

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
)

// Config configures a Folder.
type Config struct {
	// Dir is created with the first store. If it is "", the stores are in memory, for tests.
	Dir string
	// FS has Dir. The default is log.OS.
	FS log.FS
	// Watchdog may be nil.
	Watchdog Watchdog
	// MemoryBytes is the memory for the block cache and the memtables of all stores together.
	MemoryBytes int64
	// Memory counts that memory, and shrinks the cache when the node is short of it. It may be nil.
	Memory *memory.Budget
	// OpenFiles is the number of tables that all stores together keep open.
	OpenFiles int
	// Admit is called before bytes are written, and returns an error if the disk has no space for them. It may be nil.
	Admit func(bytes int) error
	// OnFull is called if a write that Admit has accepted fails for lack of space. It may be nil.
	OnFull func()
	// Logger may be nil.
	Logger *slog.Logger

	files vfs.FS        // replaces the file system in tests
	pause time.Duration // replaces retryPause in tests
}

const (
	// retryPause is the time between two attempts of background work that fails.
	retryPause   = 200 * time.Millisecond
	minOpenFiles = 16
	// minMemory is the least memory that a folder works with.
	minMemory = 2 << 20
	// A store has at most memtableCopies memtables: one that is written, and two that are being flushed or reused.
	memtableCopies  = 3
	minMemtable     = 256 << 10
	crowdedMemtable = 64 << 10 // with Options.FewBatches, once the memtables have used up the memory
	maxMemtable     = 8 << 20
)

// pebbleFolder implements Folder.
type pebbleFolder struct {
	config Config

	mu        sync.Mutex
	open      map[string]*pebbleStore
	users     int // stores that use the caches
	cache     *pebble.Cache
	tables    *pebble.FileCache
	memtables int64  // bytes that the memtables of these stores may take
	withheld  int64  // see withhold
	giveBack  func() // undoes that

	cached atomic.Int64 // the last result of fitCache
}

// NewFolder returns a folder. It does not touch the disk.
//
// Inlining it would make the types of Pebble reachable from the caller.
//
//go:noinline
func NewFolder(config Config) Folder { return newFolder(config) }

func newFolder(config Config) *pebbleFolder {
	if config.files == nil {
		config.files = pebbleFS(config.FS)
		if config.Dir == "" {
			config.files, config.Dir = vfs.NewMem(), "stores"
		}
	}
	if config.Watchdog != nil {
		config.files = watchedFS{config.files, config.Watchdog}
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	if config.Admit == nil {
		config.Admit = func(int) error { return nil }
	}
	config.MemoryBytes, config.OpenFiles = max(config.MemoryBytes, minMemory), max(config.OpenFiles, minOpenFiles)
	config.pause = cmp.Or(config.pause, retryPause)
	f := &pebbleFolder{config: config, open: map[string]*pebbleStore{}}
	config.Memory.Pool(memory.Caches).Track(f.fitCache)
	return f
}

func (f *pebbleFolder) path(name string) string { return f.config.files.PathJoin(f.config.Dir, name) }

func (f *pebbleFolder) Open(name string, options Options) (Store, error) {
	s, err := f.openStore(name, options)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (f *pebbleFolder) openStore(name string, options Options) (*pebbleStore, error) {
	existed := f.Has(name)
	s, err := f.openOnce(name, options)
	if err != nil && existed && !f.Has(name) {
		s, err = f.openOnce(name, options)
	}
	return s, err
}

func (f *pebbleFolder) openOnce(name string, options Options) (*pebbleStore, error) {
	s := newStore(f, name)
	if err := f.add(s, options); err != nil {
		return nil, err
	}
	if err := s.open(options); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// add gives a store its share of the memory. Pebble subtracts memtables from the cache. They get at most half of it,
// except that each store has memtables of the minimum size.
func (f *pebbleFolder) add(s *pebbleStore, options Options) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open[s.name] != nil {
		return fault.New(fault.Unavailable, "not_ready", "the local store %s is in use", s.name)
	}
	if f.users++; f.users == 1 {
		f.cache, f.tables = pebble.NewCache(f.config.MemoryBytes), pebble.NewFileCache(1, f.config.OpenFiles)
	}
	s.memtable = minMemtable
	if !options.FewBatches {
		left := f.config.MemoryBytes/2 - f.memtables
		s.memtable = min(max(left/2/memtableCopies, minMemtable), maxMemtable)
	} else if f.memtables >= f.config.MemoryBytes {
		s.memtable = crowdedMemtable
	}
	f.open[s.name], f.memtables = s, f.memtables+memtableCopies*s.memtable
	f.countStore(s, 1)
	return nil
}

// forget makes the name of a store available.
func (f *pebbleFolder) forget(s *pebbleStore) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open[s.name] == s {
		delete(f.open, s.name)
	}
}

// release takes back what add has given to a store.
func (f *pebbleFolder) release(s *pebbleStore) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.memtables -= memtableCopies * s.memtable
	f.countStore(s, -1)
	if f.users--; f.users == 0 {
		f.cache.Unref()
		f.tables.Unref()
		f.cache, f.tables, f.withheld, f.giveBack = nil, nil, 0, nil
	}
}

func (f *pebbleFolder) Has(name string) bool {
	_, err := f.config.files.Stat(f.path(name))
	return err == nil
}

func (f *pebbleFolder) Names() ([]string, error) {
	names, err := f.config.files.List(f.config.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.Unavailable, "not_ready", "list the local stores: %w", err)
	}
	return names, nil
}

func (f *pebbleFolder) DiskBytes(name string) (bytes int64) {
	files := f.config.files
	names, _ := files.List(f.path(name))
	for _, file := range names {
		if info, err := files.Stat(files.PathJoin(f.path(name), file)); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

func (f *pebbleFolder) Delete(name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := f.open[name]; s != nil {
		s.end(errDeleted)
		s.files.disconnect(false)
	}
	if err := f.config.files.RemoveAll(f.path(name)); err != nil {
		return fault.New(fault.Unavailable, "not_ready", "delete the local store %s: %w", name, err)
	}
	return nil
}

// HasPanicked reports whether the output of a crashed process shows a panic in one of Pebble's own goroutines. Nothing
// can recover such a panic. The next process should call DeleteAll, so that the same files do not cause it again.
func HasPanicked(output string) bool {
	_, stacks, _ := strings.Cut(output, "\ngoroutine ")
	first, _, _ := strings.Cut(stacks, "\n\n")
	return strings.HasPrefix(output, "panic: ") && strings.Contains(first, "github.com/cockroachdb/pebble/v2")
}

func (f *pebbleFolder) DeleteAll() {
	names, err := f.Names()
	for _, name := range names {
		err = errors.Join(err, f.Delete(name))
	}
	f.config.Logger.Warn("the local stores were deleted and will be rebuilt from the log", "error", err)
}
