package logtime

import (
	"testing"
	"time"
)

func TestShiftWall(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for _, d := range []time.Duration{0, 1, -1500 * time.Millisecond, hour, -50 * 365 * 24 * hour} {
		if got := ShiftWall(now, d); wallBetween(now, got) != d || got.Sub(now) != 0 {
			t.Errorf("%s shifted by %s is %s", now, d, got)
		}
		if got := ShiftWall(now.Round(0), d); got != now.Round(0).Add(d) {
			t.Errorf("%s without a monotonic reading, shifted by %s, is %s", now, d, got)
		}
	}
}
