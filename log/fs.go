package log

import (
	"io"
	"io/fs"
)

// File is an open file. ReadAt may run concurrently with all other methods. The methods that write, except Sync, are
// called by one goroutine at a time.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Truncate sets the length; growing fills with zeros.
	Truncate(size int64) error
	// Sync returns once every byte written before the call, and the length
	// needed to read it back, is on stable storage. It says nothing about the
	// file's name: see FS.SyncDir. After an error the state of the unsynced
	// bytes is unknown, and a second Sync proves nothing.
	Sync() error
	// Size returns the current length in bytes.
	Size() (int64, error)
}

// Advised is a File that takes advice about its page cache. Advice changes neither its contents nor what is durable.
type Advised interface {
	// StartWriting begins to write a range to the disk, and does not wait for that.
	StartWriting(off, n int64)
	// Uncache frees the memory of a range that has been synced and will probably not be read.
	Uncache(off, n int64)
}

// FS has the file system operations that a node needs. Errors satisfy errors.Is with fs.ErrNotExist if a name is
// missing. Names are paths as the filepath package makes them.
//
// A name made, renamed or removed is durable only after SyncDir of the
// directory that holds it; the bytes of a file only after its Sync. The two are
// independent: a power cut may keep either without the other.
type FS interface {
	// Create makes an empty file open for reading and writing; a file of that
	// name loses its bytes.
	Create(name string) (File, error)
	// Open opens an existing file for reading and writing.
	Open(name string) (File, error)
	// Rename moves a file or a directory atomically. A file replaces the file newName.
	Rename(oldName, newName string) error
	// Link gives a file a further name. It fails with fs.ErrExist if that name exists. Not every file system can do it.
	Link(oldName, newName string) error
	// Remove removes a file or an empty directory.
	Remove(name string) error
	// List returns the names of the entries of dir, sorted and without the directory.
	List(dir string) ([]string, error)
	// MkdirAll makes a directory and the parents it lacks.
	MkdirAll(dir string) error
	// SyncDir makes the names in dir durable.
	SyncDir(dir string) error
	// Lstat describes a file or a directory. It does not follow a symbolic link.
	Lstat(name string) (fs.FileInfo, error)
	// Lock creates a file if it is missing, and locks it until the result is closed or the process ends. It fails with
	// syscall.EWOULDBLOCK if the file is locked.
	Lock(name string) (io.Closer, error)
}
