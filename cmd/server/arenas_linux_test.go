//go:build cgo && !race

package server

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"testing"
)

func TestThreadsShareArenaUnderAddressLimit(t *testing.T) {
	const child = "LEAT_TEST_ARENAS"
	if os.Getenv(child) == "" {
		const script = `ulimit -v 16000000 && ulimit -s 1024 && exec "$0" -test.run="^$1\$"`
		cmd := exec.CommandContext(t.Context(), "sh", "-c", script, os.Args[0], t.Name())
		cmd.Env = []string{child + "=1"}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	// The limit leaves room for the stacks of the threads and for one more 64 MiB arena of the Go heap.
	const threads, limit = 16, 128 << 20
	before := addressSpace(t)
	locked := make(chan struct{})
	for range threads {
		go func() {
			runtime.LockOSThread()
			locked <- struct{}{}
			<-t.Context().Done()
		}()
		<-locked
	}
	if grown := addressSpace(t) - before; grown > limit {
		t.Errorf("%d threads took %d MiB of address space, want at most %d", threads, grown>>20, limit>>20)
	}
}

// addressSpace returns the virtual size of the process in bytes.
func addressSpace(t *testing.T) int64 {
	t.Helper()
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		t.Fatal(err)
	}
	var pages int64
	if _, err := fmt.Sscan(string(text), &pages); err != nil {
		t.Fatal(err)
	}
	return pages * int64(os.Getpagesize())
}
