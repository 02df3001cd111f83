package disk

import (
	"sync/atomic"
	"time"

	"leat/log/bus"
)

// reportPeriod is how long a disk is reported as full after a refusal. It spans a usual scrape interval.
const reportPeriod = time.Minute

// Refusal records the last write that did not fit on a disk. A large write or a burst is refused although more than the
// reserve is free, so a measurement alone does not show that clients get errors. The zero value has no refusal. It is
// safe for concurrent use.
type Refusal struct{ last atomic.Pointer[refused] }

type refused struct {
	at   time.Time
	free int64 // bytes
}

// Note records a refusal, and the state of the disk at that time.
func (r *Refusal) Note(state bus.Disk) { r.last.Store(&refused{time.Now(), state.Free}) }

// Holds reports whether a write was refused within reportPeriod, and less than half a reserve has been freed since.
func (r *Refusal) Holds(state bus.Disk) bool {
	last := r.last.Load()
	return last != nil && state.Free < last.free+state.Reserve/2 && time.Since(last.at) < reportPeriod
}
