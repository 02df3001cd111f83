package localstore

import (
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"leat/internal/fault"
)

// files is the file system as one store sees it. After disconnect it refuses all changes, so that another store can use
// the directory while Pebble is still finishing its work.
type files struct {
	vfs.FS
	store *pebbleStore

	mu           sync.RWMutex // held for reading during a change of the directory
	disconnected bool
}

// disconnect ends the access to the directory, and deletes it if it is asked to.
func (f *files) disconnect(remove bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if remove && !f.disconnected {
		_ = f.FS.RemoveAll(f.store.folder.path(f.store.name)) // what is left fails again
	}
	f.disconnected = true
}

func (f *files) change(do func() error) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.disconnected || f.store.Err() != nil {
		return errClosed
	}
	return do()
}

func (f *files) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	var created vfs.File
	err := f.change(func() (err error) {
		created, err = f.FS.Create(name, category)
		return err
	})
	if err != nil {
		return nil, f.writeFailed(err)
	}
	if strings.HasSuffix(name, ".blob") {
		return &blobFile{file{File: created, files: f}}, nil
	}
	if strings.HasPrefix(f.PathBase(name), "MANIFEST-") {
		return &manifestFile{file{File: created, files: f}}, nil
	}
	return &file{File: created, files: f, isTable: strings.HasSuffix(name, ".sst")}, nil
}

// writeFailed returns the error of a write, as a fault if the disk is full. It backs off if a retry would fail
// too. Pebble releases its mutex for a write, so the pause blocks nobody else.
func (f *files) writeFailed(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		err = fault.New(fault.DiskFull, "disk_full", "the disk is full: %w", err)
		if report := f.store.folder.config.OnFull; report != nil {
			report()
		}
	}
	if fault.KindOf(err) == fault.DiskFull {
		f.store.pause()
		return noSpace{err}
	}
	if f.store.Err() != nil {
		f.store.pause()
	}
	return err
}

// noSpace wraps the error of a write that has found the disk full. Pebble takes it for a cancellation, and so asks for
// the compaction again at once. After any other error it excludes the tables from compactions for 30 seconds, and then
// looks for work only after the next write. That write would never come, because writes wait for the compaction.
type noSpace struct{ error }

func (e noSpace) Unwrap() error      { return e.error }
func (noSpace) Is(target error) bool { return target == pebble.ErrCancelledCompaction }

func (f *files) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	if strings.HasSuffix(name, ".blob") {
		return f.openBlob(name, options...)
	}
	if !strings.HasSuffix(name, ".sst") {
		return f.FS.Open(name, options...)
	}
	if err := f.backOffIfEnded(); err != nil {
		return nil, err
	}
	opened, err := f.FS.Open(name, options...)
	if err != nil {
		return nil, err
	}
	return &tableFile{File: opened, files: f}, nil
}

// backOffIfEnded pauses and returns an error if the store has failed or is closed. After a read error, Pebble retries
// its scan of table statistics in a busy loop. It does not hold its mutex while it reads a table, so the pause is safe.
func (f *files) backOffIfEnded() error {
	err := f.store.Err()
	if err != nil {
		f.store.pause()
	}
	return err
}

func (f *files) OpenDir(name string) (vfs.File, error) {
	dir, err := f.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &file{File: dir, files: f}, nil
}

func (f *files) Link(from, to string) error {
	return f.change(func() error { return f.FS.Link(from, to) })
}

func (f *files) Rename(from, to string) error {
	return f.change(func() error { return f.FS.Rename(from, to) })
}

func (f *files) Remove(name string) error {
	return f.change(func() error { return f.FS.Remove(name) })
}

func (f *files) MkdirAll(dir string, _ os.FileMode) error {
	return f.change(func() error { return f.FS.MkdirAll(dir, 0o700) })
}

// Lock does nothing. The node has locked its data directory, and the folder opens each store only once.
func (f *files) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// tableFile is a table that is being read.
type tableFile struct {
	vfs.File
	files *files
}

func (f *tableFile) ReadAt(p []byte, offset int64) (int, error) {
	if err := f.files.backOffIfEnded(); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, offset)
}

// file is a directory, or a file that is being written.
type file struct {
	vfs.File
	files   *files
	isTable bool // otherwise it is small, and Pebble cannot go on without it
}

func (f *file) Write(p []byte) (n int, err error) {
	s := f.files.store
	if err = s.Err(); err == nil && f.isTable {
		err = s.folder.config.Admit(len(p))
	}
	if err == nil {
		n, err = f.File.Write(p)
	}
	if err != nil {
		return n, f.files.writeFailed(err)
	}
	return n, nil
}

// synced makes the store fail after an error, and hides that error from Pebble, which would panic.
func (f *file) synced(err error) error {
	if err != nil {
		f.files.store.Fail(err)
	}
	return nil
}

func (f *file) Sync() error     { return f.synced(f.File.Sync()) }
func (f *file) SyncData() error { return f.synced(f.File.SyncData()) }

// manifestFile is a manifest that is being written. An error makes the store fail, and is hidden from Pebble. Pebble
// would remember it, and repeat a flush in a busy loop that never reaches the file system.
type manifestFile struct{ file }

func (f *manifestFile) Write(p []byte) (int, error) {
	_, err := f.file.Write(p)
	return len(p), f.synced(err)
}

// blobFile is a blob file that is being written. It returns no errors: after one, Pebble would leave the file behind,
// and may panic. So it is completed even if Config.Admit refuses that. The flush or compaction then fails at the table
// that belongs to it, and deletes both. If the disk is really full, a write waits. Other errors make the store fail.
type blobFile struct{ file }

func (f *blobFile) Write(p []byte) (int, error) {
	s := f.files.store
	_ = s.folder.config.Admit(len(p)) // it also counts the bytes
	// If the store has ended, the file stays incomplete. Pebble can no longer add it to the manifest.
	for rest := p; len(rest) > 0 && s.Err() == nil; {
		n, err := f.File.Write(rest)
		rest = rest[n:]
		if err != nil {
			s.backgroundError(f.files.writeFailed(err))
		}
	}
	return len(p), nil
}

func (f *blobFile) Close() error { return f.synced(f.File.Close()) }
