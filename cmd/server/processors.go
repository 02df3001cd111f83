package server

import "runtime"

// runDuringSyncs lets Go run two threads at once on a machine with one processor, until restore is called. A thread
// that waits for the disk counts as running for up to 10 ms, and meanwhile nothing else would run. If GOMAXPROCS sets
// the number of threads, nothing is done.
func runDuringSyncs(getenv func(string) string) (restore func()) {
	if getenv("GOMAXPROCS") != "" || runtime.GOMAXPROCS(0) > 1 {
		return func() {}
	}
	runtime.GOMAXPROCS(2)
	return func() { runtime.GOMAXPROCS(1) }
}
