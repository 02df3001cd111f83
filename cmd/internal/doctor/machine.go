package doctor

import (
	"errors"
	"fmt"
	"os"
	"time"

	"leat/cmd/server"
	"leat/log"
)

// machine has the measurements that checks need.
type machine struct {
	// syncs writes and syncs count small pieces of an unlinked file in dir, and returns how long
	// each sync took.
	syncs func(dir string, count int) ([]time.Duration, error)
	// space returns the free bytes and the size of the file system.
	space func(dir string) (free, total int64, err error)
	// volatile reports whether dir is in memory.
	volatile    func(dir string) bool
	openFiles   func() (uint64, error)
	now         func() time.Time
	clockSynced func() bool
}

func thisMachine() machine {
	return machine{syncs: timeSyncs, space: freeSpace, volatile: inMemory, openFiles: server.OpenFileLimit, now: time.Now,
		clockSynced: clockSynced}
}

func freeSpace(dir string) (free, total int64, err error) {
	if files, ok := log.OS().(interface {
		Space(dir string) (free, total int64, err error)
	}); ok {
		return files.Space(dir)
	}
	return 0, 0, errors.New("the room on the disk is not known on this system")
}

// timeSyncs measures the sync that the log uses.
func timeSyncs(dir string, count int) (took []time.Duration, err error) {
	named, err := os.CreateTemp(dir, ".leat-doctor-*")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, named.Close()) }()
	file, err := log.OS().Open(named.Name())
	// Unlink now, so that the file disappears even if the process is killed.
	if err = errors.Join(err, os.Remove(named.Name())); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	piece := make([]byte, 4<<10)
	for i := range count {
		began := time.Now()
		if _, err := file.WriteAt(piece, int64(i*len(piece))); err != nil {
			return nil, fmt.Errorf("write: %w", err)
		}
		if err := file.Sync(); err != nil {
			return nil, fmt.Errorf("sync: %w", err)
		}
		took = append(took, time.Since(began))
	}
	return took, nil
}
