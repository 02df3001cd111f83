package server

import (
	"runtime"
	"testing"
)

func TestRunDuringSyncs(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, c := range []struct {
		processors, want int
		set              string
	}{{1, 2, ""}, {2, 2, ""}, {4, 4, ""}, {1, 1, "1"}} {
		runtime.GOMAXPROCS(c.processors)
		restore := runDuringSyncs(func(string) string { return c.set })
		if got := runtime.GOMAXPROCS(0); got != c.want {
			t.Errorf("%d threads on %d processors with GOMAXPROCS=%q, want %d", got, c.processors, c.set, c.want)
		}
		restore()
		if got := runtime.GOMAXPROCS(0); got != c.processors {
			t.Errorf("%d threads afterwards, want %d", got, c.processors)
		}
	}
}
