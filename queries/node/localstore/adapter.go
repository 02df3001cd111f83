package localstore

import (
	"errors"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"leat/log"
	"leat/log/streamfs"
)

// pebbleFS returns files as a file system for Pebble. For log.OS, that is Pebble's own, which also reads ahead and
// paces its writes.
func pebbleFS(files log.FS) vfs.FS {
	if files == nil || files == log.OS() {
		return vfs.Default
	}
	return adapter{streamfs.FS{FS: files}}
}

type adapter struct{ streamfs.FS }

// Create replaces an existing file instead of truncating it, because it may be a link to an ingested table.
func (a adapter) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	if err := a.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return adaptFile(a.FS.Create(name))
}

func (a adapter) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	return adaptFile(a.FS.Open(name))
}

func (a adapter) OpenDir(name string) (vfs.File, error)  { return a.Open(name) }
func (a adapter) Stat(name string) (vfs.FileInfo, error) { return adaptInfo(a.Lstat(name)) }
func (adapter) Unwrap() vfs.FS                           { return nil }

// GetDiskUsage is optional for Pebble.
func (adapter) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{}, vfs.ErrUnsupported
}

// OpenReadWrite is for remote storage, which stores do not have.
func (adapter) OpenReadWrite(string, vfs.DiskWriteCategory, ...vfs.OpenOption) (vfs.File, error) {
	return nil, vfs.ErrUnsupported
}

// ReuseForWrite is for the write-ahead log, which stores do not have.
func (adapter) ReuseForWrite(_, _ string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, vfs.ErrUnsupported
}

type adaptedFile struct{ *streamfs.File }

func adaptFile(f *streamfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return adaptedFile{f}, nil
}

func (f adaptedFile) Stat() (vfs.FileInfo, error)         { return adaptInfo(f.File.Stat()) }
func (f adaptedFile) SyncData() error                     { return f.Sync() }
func (adaptedFile) SyncTo(int64) (fullSync bool, _ error) { return false, nil }
func (adaptedFile) Preallocate(_, _ int64) error          { return nil }
func (adaptedFile) Prefetch(_, _ int64) error             { return nil }
func (adaptedFile) Fd() uintptr                           { return vfs.InvalidFd }

type adaptedInfo struct{ fs.FileInfo }

func adaptInfo(info fs.FileInfo, err error) (vfs.FileInfo, error) { return adaptedInfo{info}, err }

func (adaptedInfo) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }
