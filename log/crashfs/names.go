package crashfs

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"leat/log"
)

// entry is a name in a directory. The name need not exist.
type entry struct {
	dir  *node // nil if there is no such directory
	name string
}

// node returns what the name refers to, or nil.
func (e entry) node() *node {
	if e.dir == nil {
		return nil
	}
	return e.dir.entries[e.name]
}

// nameOp moves node from one entry to another. A creation has no from, and a removal no to.
type nameOp struct {
	node     *node
	from, to entry
	seq      uint64 // see Disk.seq
}

// apply applies the operation to the maps that entries returns for its directories.
func (op nameOp) apply(entries func(dir *node) map[string]*node) {
	if op.from.dir != nil {
		delete(entries(op.from.dir), op.from.name)
	}
	if op.to.dir != nil {
		entries(op.to.dir)[op.to.name] = op.node
	}
}

// find returns the node with a clean path, or nil.
func (d *Disk) find(path string) *node {
	n := d.root
	for name := range strings.SplitSeq(path, "/") {
		if n != nil && name != "" && name != "." {
			n = n.entries[name]
		}
	}
	return n
}

// entry returns the entry for a clean path.
func (d *Disk) entry(path string) entry {
	parent, name := filepath.Split(path)
	if dir := d.find(parent); dir.isDir() {
		return entry{dir, name}
	}
	return entry{}
}

// change performs an operation, which is not durable yet.
func (d *Disk) change(op nameOp) {
	if op.to.dir != nil {
		d.addLink(op.node)
	}
	d.dropLink(op.to.node())
	d.dropLink(op.from.node())
	op.apply(func(dir *node) map[string]*node { return dir.entries })
	d.seq++
	op.seq = d.seq
	d.pending = append(d.pending, op)
}

func (d *Disk) addLink(n *node) {
	n.links++
	if n.links == 1 {
		d.used += n.data.size
	}
}

func (d *Disk) dropLink(n *node) {
	if n == nil {
		return
	}
	n.links--
	if n.links == 0 {
		d.used -= n.data.size
	}
}

func missing(op, name string) error { return &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist} }

func exists(op, name string) error { return &fs.PathError{Op: op, Path: name, Err: fs.ErrExist} }

// findOrCreate returns the file with a clean path.
func (d *Disk) findOrCreate(name string) (*node, error) {
	e := d.entry(name)
	switch {
	case e.dir == nil:
		return nil, missing("create", name)
	case e.node().isDir():
		return nil, exists("create", name)
	case e.node() == nil:
		d.change(nameOp{node: new(node), to: e})
	}
	return e.node(), nil
}

// Create implements log.FS.
func (d *Disk) Create(name string) (log.File, error) {
	name = filepath.Clean(name)
	d.step("create", name)
	defer d.mu.Unlock()
	existed := d.find(name) != nil
	n, err := d.findOrCreate(name)
	if err != nil {
		return nil, err
	}
	if existed {
		d.write(n, dataOp{off: 0})
	}
	return &file{disk: d, node: n, name: name}, nil
}

// Lock implements log.FS. The results of Crash and Clone have no locks.
func (d *Disk) Lock(name string) (io.Closer, error) {
	name = filepath.Clean(name)
	d.step("create", name)
	defer d.mu.Unlock()
	n, err := d.findOrCreate(name)
	if err != nil {
		return nil, err
	}
	if n.locked {
		return nil, &fs.PathError{Op: "lock", Path: name, Err: syscall.EWOULDBLOCK}
	}
	n.locked = true
	return lock{d, n}, nil
}

// Open implements log.FS.
func (d *Disk) Open(name string) (log.File, error) {
	name = filepath.Clean(name)
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.find(name)
	if n == nil || n.isDir() {
		return nil, missing("open", name)
	}
	return &file{disk: d, node: n, name: name}, nil
}

// Lstat implements log.FS.
func (d *Disk) Lstat(name string) (fs.FileInfo, error) {
	name = filepath.Clean(name)
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.find(name)
	if n == nil {
		return nil, missing("lstat", name)
	}
	info := fileInfo{name: filepath.Base(name), size: n.data.size, mode: 0o600}
	if n.isDir() {
		info.mode = fs.ModeDir | 0o700
	}
	return info, nil
}

// Rename implements log.FS.
func (d *Disk) Rename(oldName, newName string) error {
	oldName, newName = filepath.Clean(oldName), filepath.Clean(newName)
	d.step("rename", newName)
	defer d.mu.Unlock()
	from, to := d.entry(oldName), d.entry(newName)
	n, replaced := from.node(), to.node()
	switch {
	case n == nil || to.dir == nil:
		return missing("rename", oldName)
	case replaced.isDir() || replaced != nil && n.isDir():
		return exists("rename", newName)
	case strings.HasPrefix(newName, oldName+"/"):
		return &fs.PathError{Op: "rename", Path: newName, Err: fs.ErrInvalid}
	case n != replaced:
		d.change(nameOp{node: n, from: from, to: to})
	}
	return nil
}

// Link implements log.FS.
func (d *Disk) Link(oldName, newName string) error {
	oldName, newName = filepath.Clean(oldName), filepath.Clean(newName)
	d.step("link", newName)
	defer d.mu.Unlock()
	n, to := d.find(oldName), d.entry(newName)
	switch {
	case n == nil || n.isDir() || to.dir == nil:
		return missing("link", oldName)
	case to.node() != nil:
		return exists("link", newName)
	}
	d.change(nameOp{node: n, to: to})
	return nil
}

// Remove implements log.FS.
func (d *Disk) Remove(name string) error {
	name = filepath.Clean(name)
	d.step("remove", name)
	defer d.mu.Unlock()
	from := d.entry(name)
	n := from.node()
	switch {
	case n == nil:
		return missing("remove", name)
	case len(n.entries) > 0:
		return &fs.PathError{Op: "remove", Path: name, Err: syscall.ENOTEMPTY}
	}
	d.change(nameOp{node: n, from: from})
	return nil
}

// List implements log.FS.
func (d *Disk) List(dir string) ([]string, error) {
	dir = filepath.Clean(dir)
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.find(dir)
	if !n.isDir() {
		return nil, missing("list", dir)
	}
	return slices.Sorted(maps.Keys(n.entries)), nil
}

// MkdirAll implements log.FS.
func (d *Disk) MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	d.step("mkdir", dir)
	defer d.mu.Unlock()
	var made []string
	for ; d.find(dir) == nil; dir = filepath.Dir(dir) {
		made = append(made, dir)
	}
	if !d.find(dir).isDir() {
		return exists("mkdir", dir)
	}
	for _, name := range slices.Backward(made) {
		d.change(nameOp{node: newDir(), to: d.entry(name)})
	}
	return nil
}

// SyncDir implements log.FS.
func (d *Disk) SyncDir(dir string) error {
	dir = filepath.Clean(dir)
	seq := d.step("syncdir", dir)
	defer d.mu.Unlock()
	n := d.find(dir)
	if !n.isDir() {
		return missing("syncdir", dir)
	}
	if d.ignoreSync {
		return nil
	}
	covered := d.takePending(n, seq)
	if countdown(&d.failSync) {
		return fmt.Errorf("sync %s: %w", dir, ErrInjected)
	}
	for _, op := range covered {
		op.apply(func(dir *node) map[string]*node { return dir.synced })
	}
	return nil
}

// takePending removes the operations that a sync of dir covers from d.pending, and returns them in order. Besides those
// in dir, they are the ones in its removed subdirectories, and the earlier ones on the other name of a rename, which
// would otherwise undo it. Operations after seq are not covered.
func (d *Disk) takePending(dir *node, seq uint64) (covered []nameOp) {
	dirs, renamed := map[*node]bool{dir: true}, map[entry]bool{}
	for i, op := range slices.Backward(d.pending) {
		if op.seq > seq || !dirs[op.from.dir] && !dirs[op.to.dir] && !renamed[op.from] && !renamed[op.to] {
			continue
		}
		switch {
		case op.to.dir == nil && op.node.isDir():
			dirs[op.node] = true
		case op.to.dir != nil && op.from.dir != nil:
			renamed[op.from], renamed[op.to] = true, true
		}
		covered = append(covered, op)
		d.pending[i] = nameOp{}
	}
	d.pending = slices.DeleteFunc(d.pending, func(op nameOp) bool { return op.node == nil })
	slices.Reverse(covered)
	return covered
}
