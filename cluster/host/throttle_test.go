package host

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"
)

const copyBytesPerSecond = 8 << 20

// TestThrottle: a copy is written at copyBytesPerSecond, and faster by what the shard applies meanwhile.
func TestThrottle(t *testing.T) {
	t.Parallel()
	const piece, size = 1 << 20, 4 * copyBytesPerSecond
	for _, c := range []struct {
		name   string
		growth float64 // of copyBytesPerSecond
		want   time.Duration
	}{
		{"an idle shard", 0, 4 * time.Second},
		{"a shard that grows at half the rate", 0.5, 2 * time.Second},
		{"a shard that grows faster than the rate", 3, 4 * time.Second / 7},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			applied := func() uint64 { return 1000 + uint64(c.growth*copyBytesPerSecond*time.Since(began).Seconds()) }
			w := CopyRate(copyBytesPerSecond).Throttle(io.Discard, nil, applied)
			for range size / piece {
				if _, err := w.Write(make([]byte, piece)); err != nil {
					t.Fatal(err)
				}
			}
			if took := time.Since(began); took < c.want*95/100 || took > c.want+throttleCheck {
				t.Errorf("%s: %d bytes took %v, want %v", c.name, size, took, c.want)
			}
		})
	}
}

// TestThrottleStops: a copy that is no longer wanted ends at once.
func TestThrottleStops(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began, done := time.Now(), make(chan struct{})
		time.AfterFunc(10*time.Millisecond, func() { close(done) })
		w := CopyRate(copyBytesPerSecond).Throttle(io.Discard, done, func() uint64 { return 0 })
		if _, err := w.Write(make([]byte, copyBytesPerSecond)); !errors.Is(err, sm.ErrSnapshotStopped) || time.Since(began) != 10*time.Millisecond {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}
