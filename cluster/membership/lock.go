package membership

import (
	"errors"
	"io"
	"path/filepath"
	"syscall"

	"leat/internal/fault"
	"leat/log"
)

// LockFile returns the name of the file that Lock locks. Its contents have no meaning.
func LockFile(dir string) string { return filepath.Join(dir, "lock") }

// Lock locks a data directory for this process, until the lock is closed or the process ends in any way. Errors:
// Conflict "data_dir_in_use".
func Lock(files log.FS, dir string) (io.Closer, error) {
	lock, err := files.Lock(LockFile(dir))
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fault.New(fault.Conflict, "data_dir_in_use", "another process uses the data directory %s", dir)
	}
	return lock, err
}
