package disk

import (
	"sync/atomic"

	"leat/log"
)

// Watch returns a file system whose writing operations the Watchdog times. Reads are too frequent for that, and a disk
// that does not answer them fails the probe too.
func (w *Watchdog) Watch(files log.FS) log.FS { return watchedFS{files, w} }

type watchedFS struct {
	log.FS
	dog *Watchdog
}

func (f watchedFS) Create(name string) (log.File, error) { return f.open("create", name, f.FS.Create) }
func (f watchedFS) Open(name string) (log.File, error)   { return f.open("open", name, f.FS.Open) }

func (f watchedFS) open(op, name string, open func(string) (log.File, error)) (log.File, error) {
	defer f.dog.End(f.dog.Begin(op, name, 0))
	file, err := open(name)
	if err != nil {
		return nil, err
	}
	return &watchedFile{File: file, name: name, dog: f.dog}, nil
}

func (f watchedFS) Rename(oldName, newName string) error {
	defer f.dog.End(f.dog.Begin("rename", oldName, 0))
	return f.FS.Rename(oldName, newName)
}

func (f watchedFS) Link(oldName, newName string) error {
	defer f.dog.End(f.dog.Begin("link", oldName, 0))
	return f.FS.Link(oldName, newName)
}

func (f watchedFS) Remove(name string) error {
	defer f.dog.End(f.dog.Begin("remove", name, 0))
	return f.FS.Remove(name)
}

func (f watchedFS) MkdirAll(dir string) error {
	defer f.dog.End(f.dog.Begin("mkdir", dir, 0))
	return f.FS.MkdirAll(dir)
}

func (f watchedFS) SyncDir(dir string) error {
	defer f.dog.End(f.dog.Begin("sync", dir, 0))
	return f.FS.SyncDir(dir)
}

type watchedFile struct {
	log.File
	name     string
	dog      *Watchdog
	unsynced atomic.Int64 // bytes
}

func (f *watchedFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.dog.End(f.dog.Begin("write", f.name, int64(len(p))))
	f.unsynced.Add(int64(len(p)))
	return f.File.WriteAt(p, off)
}

func (f *watchedFile) Truncate(size int64) error {
	defer f.dog.End(f.dog.Begin("truncate", f.name, 0))
	return f.File.Truncate(size)
}

func (f *watchedFile) Sync() error {
	defer f.dog.End(f.dog.Begin("sync", f.name, f.unsynced.Swap(0)))
	defer f.dog.syncs.Add(1)
	return f.File.Sync()
}

// StartWriting implements log.Advised.
func (f *watchedFile) StartWriting(off, n int64) {
	if file, ok := f.File.(log.Advised); ok {
		defer f.dog.End(f.dog.Begin("write", f.name, n))
		file.StartWriting(off, n)
	}
}

// Uncache implements log.Advised.
func (f *watchedFile) Uncache(off, n int64) {
	if file, ok := f.File.(log.Advised); ok {
		file.Uncache(off, n)
	}
}
