package querytest

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// PeakMemory returns by how many bytes the live heap has grown at most while f ran. It looks at the whole process, so
// the test must not be parallel.
func PeakMemory(f func()) int64 {
	defer debug.SetGCPercent(debug.SetGCPercent(50))
	runtime.GC()
	live := func() int64 {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	before, peak := live(), int64(0)
	// The live heap is only measured by a collection. Large inputs of the test would make these too rare to see the peak.
	const bytesPerCollection = 16 << 20
	debug.SetGCPercent(int(min(50, 1+100*bytesPerCollection/before)))
	done := make(chan struct{})
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(time.Millisecond):
				peak = max(peak, live())
			}
		}
	})
	f()
	close(done)
	sampler.Wait()
	return max(peak, live()) - before
}
