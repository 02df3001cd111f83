// Package crashfs is a file system in memory that can lose power. It distinguishes written from synced data, so that a
// test can get the possible contents of the disk after a power cut at any moment.
//
// The model: a file's bytes are durable after its Sync, a name after SyncDir of its directory, and neither implies the
// other. A sync covers only what was written before it was called, however long it takes.
//
// Of the writes and truncations that are not yet synced, a power cut keeps none, all, the first few, or any subset. A
// write may be kept in part: up to any byte, or any subset of its 512-byte sectors. Lost bytes before a kept one read
// as zeros. The same applies to names that are not yet synced, but a rename is kept or lost as a whole. So a rename
// between two directories is durable after SyncDir of either.
package crashfs

import (
	"errors"
	"path/filepath"
	"sync"

	"leat/log"
)

// ErrInjected is the error of injected failures.
var ErrInjected = errors.New("injected failure")

// Op is an operation that changes the possible contents of the disk after a power cut.
type Op struct {
	Kind string // "create", "write", "truncate", "sync", "rename", "link", "remove", "mkdir" or "syncdir"
	Name string
}

// Disk is the file system. Its working directory is the root. It may be used by many goroutines.
type Disk struct {
	seed uint64

	mu         sync.Mutex
	root       *node
	used       int64 // see UsedBytes
	pending    []nameOp
	seq        uint64 // the sequence number of the last dataOp or nameOp
	crashes    uint64
	ignoreSync bool
	failSync   int // countdown, 0: off
	failWrite  int
	room       int64 // bytes left to write, -1: no limit
	before     func(Op)
}

var _ log.FS = (*Disk)(nil)

// node is a directory or the bytes of a file.
type node struct {
	entries map[string]*node // nil for a file
	synced  map[string]*node // the entries that survive a power cut that keeps nothing of Disk.pending

	data    content  // as a reader sees it
	durable content  // as it was at the last sync
	pending []dataOp // operations since then
	links   int      // number of names
	locked  bool
}

func newDir() *node { return &node{entries: map[string]*node{}, synced: map[string]*node{}} }

func (n *node) isDir() bool { return n != nil && n.entries != nil }

// New returns an empty disk. Two disks with the same seed and the same calls have the same contents after a power cut.
func New(seed uint64) *Disk {
	return &Disk{seed: seed, root: newDir(), room: -1}
}

// FS returns the disk as a file system.
func (d *Disk) FS() log.FS { return d }

// IgnoreSyncs makes Sync and SyncDir do nothing and report success.
func (d *Disk) IgnoreSyncs() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ignoreSync = true
}

// FailSync makes the nth Sync or SyncDir from now fail, 1 being the next. The
// bytes or names it should have made durable are not, whatever is synced later.
func (d *Disk) FailSync(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failSync = n
}

// FailWrite makes the nth write from now fail, 1 being the next, when half of
// its bytes are written.
func (d *Disk) FailWrite(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failWrite = n
}

// Limit sets how many more bytes can be written. Further writes fail. A negative number removes the limit.
func (d *Disk) Limit(sizeBytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.room = sizeBytes
}

// UsedBytes returns the size of all files that have a name.
func (d *Disk) UsedBytes() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.used
}

// LargestUnsynced returns the size of the largest write that is not synced, among the files directly in dir.
func (d *Disk) LargestUnsynced(dir string) (sizeBytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := d.find(filepath.Clean(dir)); n != nil {
		for _, file := range n.entries {
			for _, op := range file.pending {
				sizeBytes = max(sizeBytes, len(op.data))
			}
		}
	}
	return sizeBytes
}

// Before sets a function that is called before each Op. f may block, and may call Crash, Synced or Clone.
func (d *Disk) Before(f func(Op)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.before = f
}

// step calls the function set by Before, and then locks the disk for the operation. It returns the value that d.seq had
// when it was called.
func (d *Disk) step(kind, name string) (seq uint64) {
	d.mu.Lock()
	before, seq := d.before, d.seq
	d.mu.Unlock()
	if before != nil {
		before(Op{kind, name})
	}
	d.mu.Lock()
	return seq
}

// countdown reports whether this call has to fail.
func countdown(n *int) bool {
	if *n == 0 {
		return false
	}
	*n--
	return *n == 0
}
