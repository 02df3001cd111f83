// Package diskfile writes large files without long delays for other programs that sync files on the same disk.
package diskfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Replace writes a new file, readable by its owner only, and moves it to name once write has succeeded. The file is
// durable when Replace returns.
func Replace(name string, write func(io.Writer) (int64, error)) (size int64, err error) {
	dir := filepath.Dir(name)
	f, err := os.CreateTemp(dir, filepath.Base(name)+".*.part")
	if err != nil {
		return 0, err
	}
	size, err = write(&steady{File: f})
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return 0, errors.Join(err, os.Remove(f.Name()))
	}
	return size, syncDir(dir)
}

// syncDir makes the names in a directory durable. Network file systems may not support that, and a directory may be
// writable but not readable.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(ignoreUnsupported(d.Sync()), d.Close())
}

// ignoreUnsupported drops the errors of files and file systems that do not support an operation.
func ignoreUnsupported(err error) error {
	for _, unsupported := range []error{syscall.EINVAL, syscall.ESPIPE, errors.ErrUnsupported} {
		if errors.Is(err, unsupported) {
			return nil
		}
	}
	return err
}

// steadyBytes is the amount of a large file that is flushed to the disk at once. Syncs of other writers, such as the
// node, wait for all data that is being flushed.
const steadyBytes = 1 << 20

// steady is a file that is flushed to the disk in pieces while it is written.
type steady struct {
	*os.File
	written, begun int64 // sizes: written to the file, and of that, handed to the kernel to flush
}

func (s *steady) Write(p []byte) (int, error) {
	n, err := s.File.Write(p)
	s.written += int64(n)
	if err == nil && s.written-s.begun >= steadyBytes {
		err = writeBack(s.File, s.begun, s.written-s.begun)
		s.begun = s.written
	}
	return n, err
}
