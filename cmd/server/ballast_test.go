package server

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

func TestBallast(t *testing.T) {
	for _, c := range []struct {
		name  string
		env   map[string]string
		carry bool
		limit int64
	}{
		{"by default", nil, true, 448 << 20},
		{"with GOGC", map[string]string{"GOGC": "100"}, false, 384 << 20},
		{"with GOMEMLIMIT", map[string]string{"GOMEMLIMIT": "1GiB"}, false, debug.SetMemoryLimit(-1)},
	} {
		t.Run(c.name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			getenv := func(name string) string { return c.env[name] }
			drop := carryBallast(getenv, 1<<30)
			runtime.ReadMemStats(&after)
			defer limitGarbage(getenv, 512<<20)()
			if got := debug.SetMemoryLimit(-1); got != c.limit {
				t.Errorf("the memory limit is %d, want %d", got, c.limit)
			}
			drop()
			if carried := after.TotalAlloc-before.TotalAlloc >= ballastBytes; carried != c.carry {
				t.Errorf("%d bytes were allocated", after.TotalAlloc-before.TotalAlloc)
			}
		})
	}
}

// TestGarbageOfLargeHeaps: the ballast allows garbage to small heaps, and none to large ones.
func TestGarbageOfLargeHeaps(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct{ used, state, garbage uint64 }{
		{0, 1024, 64}, {10, 1024, 64}, {64, 1024, 64}, {100, 1024, 100}, {4096, 8192, 4096},
		{10, 1, 16}, {10, 64, 32}, {120, 1, 40}, {200, 256, 128}, {3072, 256, 1024},
	} {
		c.used, c.state, c.garbage = c.used*mib, c.state*mib, c.garbage*mib
		live := c.used + ballastBytes
		garbage := live * uint64(garbagePercent(live, c.state)) / 100
		if garbage > c.garbage || garbage+live/100+1 < c.garbage {
			t.Errorf("%d MiB in use get %d MiB of garbage, want %d", c.used/mib, garbage/mib, c.garbage/mib)
		}
	}
}

func TestAfterCollections(t *testing.T) {
	calls := make(chan struct{}, 100)
	stop := afterCollections(func() { calls <- struct{}{} })
	defer stop()
	for range 3 { // the first call is that of afterCollections itself
		select {
		case <-calls:
		case <-time.After(time.Minute):
			t.Fatal("not called after a collection")
		}
		runtime.GC()
	}
}
