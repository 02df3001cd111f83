// Package crashfs is a file system in memory that can lose power. It distinguishes written from synced data, so that a
// test can get the possible contents of the disk after a power cut at any moment.
//
// The model: a file's bytes are durable after its Sync, a name after SyncDir of its directory, and neither implies the
// other. Of the writes and truncations that are not yet synced, a power cut keeps none, all, the first few, or any
// subset. A write may be kept in part: up to any byte, or any subset of its 512-byte sectors. Lost bytes before a kept
// one read as zeros. The same applies to names that are not yet synced, but a rename is kept or lost as a whole.
package crashfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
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

// Disk is the file system. It may be used by many goroutines.
type Disk struct {
	seed uint64

	mu         sync.Mutex
	entries    map[string]*node // all existing names; the root always exists
	durable    map[string]*node // the names that survive every power cut
	pending    []nameOp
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
	dir     bool
	data    []byte   // as a reader sees it
	durable []byte   // as it was at the last sync
	pending []dataOp // operations since then
}

// dataOp is a write, or where data is nil, a truncation to off.
type dataOp struct {
	off  int64
	data []byte
}

// nameOp links node to name, or removes the name if node is nil. A rename also removes the old name, gone.
type nameOp struct {
	name string
	node *node
	gone string // the old name of a rename
}

// New returns an empty disk. Two disks with the same seed and the same calls have the same contents after a power cut.
func New(seed uint64) *Disk {
	root := map[string]*node{"/": {dir: true}, ".": {dir: true}}
	return &Disk{seed: seed, entries: root, durable: maps.Clone(root), room: -1}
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
func (d *Disk) UsedBytes() (used int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	counted := make(map[*node]bool, len(d.entries))
	for _, n := range d.entries {
		if !counted[n] {
			counted[n] = true
			used += int64(len(n.data))
		}
	}
	return used
}

// Before sets a function that is called before each Op. f may block, and may call Crash or Clone.
func (d *Disk) Before(f func(Op)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.before = f
}

// step calls the function set by Before, and then locks the disk for the operation.
func (d *Disk) step(kind, name string) {
	d.mu.Lock()
	before := d.before
	d.mu.Unlock()
	if before != nil {
		before(Op{kind, name})
	}
	d.mu.Lock()
}

// countdown reports whether this call has to fail.
func countdown(n *int) bool {
	if *n == 0 {
		return false
	}
	*n--
	return *n == 0
}

func missing(op, name string) error { return &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist} }

// Create implements log.FS.
func (d *Disk) Create(name string) (log.File, error) {
	name = filepath.Clean(name)
	d.step("create", name)
	defer d.mu.Unlock()
	if parent := d.entries[filepath.Dir(name)]; parent == nil || !parent.dir {
		return nil, missing("create", name)
	}
	n := d.entries[name]
	switch {
	case n == nil:
		n = &node{}
		d.entries[name] = n
		d.pending = append(d.pending, nameOp{name: name, node: n})
	case n.dir:
		return nil, &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
	default:
		n.truncate(0)
	}
	return &file{disk: d, node: n, name: name}, nil
}

// Open implements log.FS.
func (d *Disk) Open(name string) (log.File, error) {
	name = filepath.Clean(name)
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.entries[name]
	if n == nil || n.dir {
		return nil, missing("open", name)
	}
	return &file{disk: d, node: n, name: name}, nil
}

// Rename implements log.FS, for files within a directory.
func (d *Disk) Rename(oldName, newName string) error {
	oldName, newName = filepath.Clean(oldName), filepath.Clean(newName)
	d.step("rename", newName)
	defer d.mu.Unlock()
	n := d.entries[oldName]
	if n == nil {
		return missing("rename", oldName)
	}
	if n.dir || filepath.Dir(oldName) != filepath.Dir(newName) {
		return &fs.PathError{Op: "rename", Path: oldName, Err: errors.ErrUnsupported}
	}
	delete(d.entries, oldName)
	d.entries[newName] = n
	d.pending = append(d.pending, nameOp{name: newName, node: n, gone: oldName})
	return nil
}

// Link implements log.FS.
func (d *Disk) Link(oldName, newName string) error {
	oldName, newName = filepath.Clean(oldName), filepath.Clean(newName)
	d.step("link", newName)
	defer d.mu.Unlock()
	n, parent := d.entries[oldName], d.entries[filepath.Dir(newName)]
	switch {
	case n == nil || n.dir || parent == nil || !parent.dir:
		return missing("link", oldName)
	case d.entries[newName] != nil:
		return &fs.PathError{Op: "link", Path: newName, Err: fs.ErrExist}
	}
	d.entries[newName] = n
	d.pending = append(d.pending, nameOp{name: newName, node: n})
	return nil
}

// Remove implements log.FS.
func (d *Disk) Remove(name string) error {
	name = filepath.Clean(name)
	d.step("remove", name)
	defer d.mu.Unlock()
	if d.entries[name] == nil {
		return missing("remove", name)
	}
	for other := range d.entries {
		if other != name && filepath.Dir(other) == name {
			return &fs.PathError{Op: "remove", Path: name, Err: errors.New("directory not empty")}
		}
	}
	delete(d.entries, name)
	d.pending = append(d.pending, nameOp{name: name})
	return nil
}

// List implements log.FS.
func (d *Disk) List(dir string) ([]string, error) {
	dir = filepath.Clean(dir)
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := d.entries[dir]; n == nil || !n.dir {
		return nil, missing("list", dir)
	}
	names := []string{}
	for name := range d.entries {
		if name != dir && filepath.Dir(name) == dir {
			names = append(names, filepath.Base(name))
		}
	}
	slices.Sort(names)
	return names, nil
}

// MkdirAll implements log.FS.
func (d *Disk) MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	d.step("mkdir", dir)
	defer d.mu.Unlock()
	var made []string
	for ; d.entries[dir] == nil; dir = filepath.Dir(dir) {
		made = append(made, dir)
	}
	if !d.entries[dir].dir {
		return &fs.PathError{Op: "mkdir", Path: dir, Err: fs.ErrExist}
	}
	for _, name := range slices.Backward(made) {
		n := &node{dir: true}
		d.entries[name] = n
		d.pending = append(d.pending, nameOp{name: name, node: n})
	}
	return nil
}

// SyncDir implements log.FS.
func (d *Disk) SyncDir(dir string) error {
	dir = filepath.Clean(dir)
	d.step("syncdir", dir)
	defer d.mu.Unlock()
	if n := d.entries[dir]; n == nil || !n.dir {
		return missing("syncdir", dir)
	}
	if d.ignoreSync {
		return nil
	}
	failed := countdown(&d.failSync)
	rest := d.pending[:0]
	for _, op := range d.pending {
		switch {
		case filepath.Dir(op.name) != dir:
			rest = append(rest, op)
		case !failed:
			op.apply(d.durable)
		}
	}
	d.pending = rest
	if failed {
		return fmt.Errorf("sync %s: %w", dir, ErrInjected)
	}
	return nil
}

func (op nameOp) apply(names map[string]*node) {
	if op.gone != "" {
		delete(names, op.gone)
	}
	if op.node == nil {
		delete(names, op.name)
		return
	}
	names[op.name] = op.node
}

// file is an open file. It outlives its name.
type file struct {
	disk *Disk
	node *node
	name string
}

func (f *file) ReadAt(b []byte, off int64) (int, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if off >= int64(len(f.node.data)) {
		return 0, io.EOF
	}
	n := copy(b, f.node.data[off:])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (f *file) WriteAt(b []byte, off int64) (int, error) {
	f.disk.step("write", f.name)
	defer f.disk.mu.Unlock()
	n, err := len(b), error(nil)
	if countdown(&f.disk.failWrite) {
		n, err = n/2, ErrInjected
	}
	if room := f.disk.room; room >= 0 {
		if int64(n) > room {
			n, err = int(room), noSpace
		}
		f.disk.room -= int64(n)
	}
	if n > 0 {
		f.node.write(dataOp{off, slices.Clone(b[:n])})
	}
	if err != nil {
		err = &fs.PathError{Op: "write", Path: f.name, Err: err}
	}
	return n, err
}

func (f *file) Truncate(size int64) error {
	f.disk.step("truncate", f.name)
	defer f.disk.mu.Unlock()
	f.node.truncate(size)
	return nil
}

func (f *file) Sync() error {
	f.disk.step("sync", f.name)
	defer f.disk.mu.Unlock()
	if f.disk.ignoreSync {
		return nil
	}
	failed := countdown(&f.disk.failSync)
	for _, op := range f.node.pending {
		if !failed {
			f.node.durable = op.apply(f.node.durable)
		}
	}
	f.node.pending = nil
	if failed {
		return &fs.PathError{Op: "sync", Path: f.name, Err: ErrInjected}
	}
	return nil
}

func (f *file) Size() (int64, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	return int64(len(f.node.data)), nil
}

func (f *file) Close() error { return nil }

func (n *node) write(op dataOp) {
	n.data = op.apply(n.data)
	n.pending = append(n.pending, op)
}

func (n *node) truncate(size int64) {
	n.write(dataOp{off: size})
}

// apply applies the operation to data and returns the result, which reuses the memory of data if possible.
func (op dataOp) apply(data []byte) []byte {
	end := op.off + int64(len(op.data))
	if op.data == nil && end < int64(len(data)) {
		return data[:end:end]
	}
	if grow := end - int64(len(data)); grow > 0 {
		data = append(data, make([]byte, grow)...)
	}
	copy(data[op.off:], op.data)
	return data
}
