package server

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// ballastBytes is added to the heap of a node as the garbage collector sees it.
const ballastBytes = 64 << 20

// carryBallast makes the garbage collector run as seldom as with a heap of about ballastBytes, until drop is
// called. A node has a small heap and allocates much, so the collector would run many times a second to free little.
// The pages of the ballast are never touched and use no memory. If GOGC or GOMEMLIMIT configure the collector,
// nothing is done. stateBytes is the limit for the state of all queries.
func carryBallast(getenv func(string) string, stateBytes int64) (drop func()) {
	if ballastSize(getenv) == 0 {
		return func() {}
	}
	// The runtime clears all of an allocation if any of its pages has been used before. With pieces, that touches little
	// more than the pages that are in memory anyway.
	const pieces = 64
	ballast := make([][]byte, pieces)
	for i := range ballast {
		ballast[i] = make([]byte, ballastBytes/pieces)
	}
	before := debug.SetGCPercent(100)
	stop := afterCollections(func() { debug.SetGCPercent(garbagePercent(liveBytes(), uint64(stateBytes))) })
	return func() {
		stop()
		debug.SetGCPercent(before)
		runtime.KeepAlive(ballast)
	}
}

// ballastSize returns the bytes that carryBallast allocates.
func ballastSize(getenv func(string) string) int64 {
	if getenv("GOGC") != "" || getenv("GOMEMLIMIT") != "" {
		return 0
	}
	return ballastBytes
}

// limitGarbage makes the collector run more often when little of the node's memory is left, so that the process is not
// killed for garbage. It does nothing if GOMEMLIMIT is set, or if memory is 0.
func limitGarbage(getenv func(string) string, memory int64) (undo func()) {
	if memory == 0 || getenv("GOMEMLIMIT") != "" {
		return func() {}
	}
	before := debug.SetMemoryLimit(softLimit(memory) + ballastSize(getenv))
	return func() { debug.SetMemoryLimit(before) }
}

// softLimit returns how much of the memory the heap may fill with data and garbage. A large heap leaves a tenth for
// what is allocated while a collection runs.
func softLimit(memory int64) int64 { return memory - max(memory/10, processReserve(memory)) }

// garbagePercent returns the GOGC that allows as much garbage as there is live data, and usually ballastBytes. live
// includes the ballast, which must not count as live data in a large heap.
//
// Garbage beyond half of stateBytes is allowed only up to a third of the live data. So a node whose queries use all of
// their memory stays within three times that. Their state has few pointers, which makes collections cheap. A node with
// a low stateBytes is meant to be small, so it uses only a part of its ballast.
func garbagePercent(live, stateBytes uint64) int {
	used := max(live, ballastBytes) - ballastBytes
	garbage := max(min(used, stateBytes/2), used/3, min(max(stateBytes/2, ballastBytes/4), ballastBytes))
	return int(100 * garbage / (used + ballastBytes))
}

// liveBytes returns the size of the live heap at the last garbage collection.
func liveBytes() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// afterCollections calls f soon after each garbage collection, until stop has returned.
func afterCollections(f func()) (stop func()) {
	var mu sync.Mutex
	stopped := false
	var watch func()
	watch = func() {
		mu.Lock()
		defer mu.Unlock()
		if stopped {
			return
		}
		runtime.SetFinalizer(&sentinel{}, func(*sentinel) { watch() })
		f()
	}
	watch()
	return func() {
		mu.Lock()
		defer mu.Unlock()
		stopped = true
	}
}

// sentinel is an unreferenced object, whose finalizer runs after the next collection. It contains a pointer, because
// small objects without pointers share a memory block, which delays finalizers.
type sentinel struct{ _ *sentinel }
