package arrival

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// shortestFreeze is how long the process has to stand still to count as frozen. An election takes about as long.
	shortestFreeze = time.Second
	// shortWait is how long a request may have waited for the end of a freeze and still count as new. The end is
	// noticed with a delay, and a request that is sent right after it must not be refused.
	shortWait = shortestFreeze / 2
	beatEvery = 100 * time.Millisecond
)

// Freezes notices when the process has stood still, for example after SIGSTOP or in a paused container. It notices
// nothing unless Run is running, and neither does a nil *Freezes. It is safe for concurrent use.
type Freezes struct {
	// After replaces time.After, if it is not nil.
	After func(time.Duration) <-chan time.Time

	beat atomic.Pointer[beat] // nil unless Run is running
}

// beat is a moment at which the process was running.
type beat struct {
	at   time.Time
	woke time.Time // when the last freeze ended; zero if there was none
}

// wokeBy returns the end of the last freeze at a time after the beat.
func (b *beat) wokeBy(now time.Time) time.Time {
	if now.Sub(b.at) >= shortestFreeze {
		return now
	}
	return b.woke
}

// Run watches for freezes until ctx ends.
func (f *Freezes) Run(ctx context.Context) {
	defer f.beat.Store(nil)
	f.beat.Store(&beat{at: time.Now()})
	after := f.After
	if after == nil {
		after = time.After
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-after(beatEvery):
		}
		now := time.Now()
		f.beat.Store(&beat{at: now, woke: f.beat.Load().wokeBy(now)})
	}
}

// Cutoff returns the time before which requests are stale, because they have waited in a freeze. It is the zero Time if
// there was no freeze. It includes a freeze that has only just ended, even if Run has not been scheduled since.
func (f *Freezes) Cutoff() time.Time {
	if f == nil {
		return time.Time{}
	}
	last := f.beat.Load()
	if last == nil {
		return time.Time{}
	}
	woke := last.wokeBy(time.Now())
	if woke.IsZero() {
		return woke
	}
	return woke.Add(-shortWait)
}
