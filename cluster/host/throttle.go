package host

import (
	"io"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"
)

const (
	// copyPerApplied is the number of additional bytes that may be written for each byte that the shard applies
	// meanwhile, so that the copy is completed no matter how fast the shard grows.
	copyPerApplied = 2
	// throttleCheck is the maximum pause before the applied bytes are checked again.
	throttleCheck = 100 * time.Millisecond
)

// CopyRate is the rate at which an image or snapshot of a shard is written, in bytes per second.
type CopyRate int64

// throttledWriter limits the rate at which an image or snapshot of a shard is written. One goroutine uses it. Write
// returns ErrSnapshotStopped once done is closed.
type throttledWriter struct {
	rate    CopyRate
	to      io.Writer
	done    <-chan struct{}
	applied func() uint64 // returns how many bytes of entries the shard has applied

	began time.Time
	from  uint64 // value of applied at the beginning
	sent  uint64
}

// Throttle returns a writer for an image or snapshot of a shard.
func (r CopyRate) Throttle(to io.Writer, done <-chan struct{}, applied func() uint64) io.Writer {
	return &throttledWriter{rate: r, to: to, done: done, applied: applied, began: time.Now(), from: applied()}
}

// Write writes p, and then sleeps until the rate allows the next write.
func (w *throttledWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	w.sent += uint64(n)
	if err != nil {
		return n, err
	}
	for ahead := w.ahead(); ahead > 0; ahead = w.ahead() {
		select {
		case <-time.After(min(ahead, throttleCheck)):
		case <-w.done:
			return n, sm.ErrSnapshotStopped
		}
	}
	return n, nil
}

// ahead returns how long to pause so that the average rate stays within the limit.
func (w *throttledWriter) ahead() time.Duration {
	limited := float64(w.sent) - copyPerApplied*float64(w.applied()-w.from)
	return time.Duration(limited/float64(w.rate)*float64(time.Second)) - time.Since(w.began)
}
