package host

import (
	"errors"
	"io"
	"io/fs"

	"github.com/lni/vfs"

	"leat/log"
	"leat/log/streamfs"
)

// FS returns files as a file system for dragonboat. For log.OS, that is dragonboat's own.
func FS(files log.FS) vfs.FS {
	if files == log.OS() {
		return vfs.Default
	}
	return adapter{streamfs.FS{FS: files}}
}

type adapter struct{ streamfs.FS }

func (a adapter) Create(name string) (vfs.File, error)                    { return a.FS.Create(name) }
func (a adapter) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) { return a.FS.Open(name) }
func (a adapter) OpenDir(name string) (vfs.File, error)                   { return a.FS.Open(name) }
func (a adapter) Stat(name string) (fs.FileInfo, error)                   { return a.Lstat(name) }

func (a adapter) OpenForAppend(name string) (vfs.File, error) {
	f, err := a.FS.Open(name)
	if err != nil {
		return nil, err
	}
	if _, err := f.Seek(0, io.SeekEnd); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Only dragonboat's own raft log, which RaftLog replaces, calls the remaining methods.

func (adapter) ReuseForWrite(_, _ string) (vfs.File, error) { return nil, errors.ErrUnsupported }

func (adapter) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{}, errors.ErrUnsupported
}
