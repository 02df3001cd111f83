package localstore

import "github.com/cockroachdb/pebble/v2/vfs"

// Watchdog times operations on the disk, to notice one that hangs.
type Watchdog interface {
	// Begin records the start of an operation that writes up to a number of bytes. Its result is passed to End.
	Begin(op, file string, bytes int64) int
	End(int)
}

// watchedFS reports the creation of files, their writes and their syncs to a Watchdog.
type watchedFS struct {
	vfs.FS
	dog Watchdog
}

func (w watchedFS) Unwrap() vfs.FS { return w.FS }

func (w watchedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	defer w.dog.End(w.dog.Begin("create", name, 0))
	file, err := w.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	return &watchedFile{File: file, name: name, dog: w.dog}, nil
}

type watchedFile struct {
	vfs.File
	name    string
	dog     Watchdog
	written int64 // bytes
}

func (f *watchedFile) Write(p []byte) (int, error) {
	defer f.dog.End(f.dog.Begin("write", f.name, int64(len(p))))
	f.written += int64(len(p))
	return f.File.Write(p)
}

func (f *watchedFile) Sync() error {
	defer f.dog.End(f.dog.Begin("sync", f.name, f.written))
	return f.File.Sync()
}

func (f *watchedFile) SyncData() error {
	defer f.dog.End(f.dog.Begin("sync", f.name, f.written))
	return f.File.SyncData()
}

func (f *watchedFile) SyncTo(length int64) (fullSync bool, _ error) {
	defer f.dog.End(f.dog.Begin("sync", f.name, length))
	return f.File.SyncTo(length)
}
