package sim

import (
	"io/fs"
	"testing/fstest"
)

// resources implements server.Process with constants, so that a run does not depend on the real machine or on the
// garbage collector. A node has 8 GiB, of which it uses only what its budget counts.
type resources struct{}

func (resources) Root() fs.FS {
	return fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal: 8388608 kB\n")}}
}

func (resources) OpenFileLimit() (uint64, error)       { return 4096, nil }
func (resources) Heap() (liveBytes, collections int64) { return 0, 0 }
func (resources) SetCrashOutput(string) error          { return nil }
