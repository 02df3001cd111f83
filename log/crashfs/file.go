package crashfs

import (
	"io"
	"io/fs"
	"slices"
	"time"
)

// file is an open file. It outlives its name.
type file struct {
	disk *Disk
	node *node
	name string
}

func (f *file) ReadAt(b []byte, off int64) (int, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	n := f.node.data.readAt(b, off)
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
		f.disk.write(f.node, newWrite(off, b[:n]))
	}
	if err != nil {
		err = &fs.PathError{Op: "write", Path: f.name, Err: err}
	}
	return n, err
}

func (f *file) Truncate(size int64) error {
	f.disk.step("truncate", f.name)
	defer f.disk.mu.Unlock()
	f.disk.write(f.node, dataOp{off: size})
	return nil
}

func (f *file) Sync() error {
	seq := f.disk.step("sync", f.name)
	defer f.disk.mu.Unlock()
	if f.disk.ignoreSync {
		return nil
	}
	failed := countdown(&f.disk.failSync)
	covered := 0
	for _, op := range f.node.pending {
		if op.seq > seq {
			break
		}
		if !failed {
			f.node.durable.apply(op)
		}
		covered++
	}
	f.node.pending = slices.Delete(f.node.pending, 0, covered)
	if failed {
		return &fs.PathError{Op: "sync", Path: f.name, Err: ErrInjected}
	}
	return nil
}

func (f *file) Size() (int64, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	return f.node.data.size, nil
}

func (f *file) Close() error { return nil }

// write changes the bytes of a file. The caller must hold mu.
func (d *Disk) write(n *node, op dataOp) {
	d.seq++
	op.seq = d.seq
	before := n.data.size
	n.data.apply(op)
	n.pending = append(n.pending, op)
	if n.links > 0 {
		d.used += n.data.size - before
	}
}

// lock is the lock of a file.
type lock struct {
	disk *Disk
	node *node
}

func (l lock) Close() error {
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	l.node.locked = false
	return nil
}

// fileInfo implements fs.FileInfo.
type fileInfo struct {
	name string
	size int64
	mode fs.FileMode
}

func (i fileInfo) Name() string      { return i.name }
func (i fileInfo) Size() int64       { return i.size }
func (i fileInfo) Mode() fs.FileMode { return i.mode }
func (i fileInfo) IsDir() bool       { return i.mode.IsDir() }
func (fileInfo) ModTime() time.Time  { return time.Time{} }
func (fileInfo) Sys() any            { return nil }
