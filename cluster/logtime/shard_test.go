package logtime

import (
	"testing"
	"time"
)

// TestLogTimeAhead: log time that is ahead advances at half speed until the true time has caught up, whichever node
// leads, and also after a restart.
func TestLogTimeAhead(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		w := newWorld(make([]time.Duration, nodes)...)
		w.logTimeMs = w.now().Add(time.Minute).UnixMilli()
		w.startAll()
		w.run(38 * second)
		w.check(t, 40*second, pollEvery)
		w.startAll()
		w.run(38 * second)
		w.check(t, 20*second, 2*pollEvery)
		w.run(42 * second)
		w.check(t, 0, 0)
	}
}

// TestSlowStartLosesNoMoreTime: a lone node starts with a clock that is before its log time. Once the clock has been
// corrected, log time advances at full speed, although the correction is not believed yet.
func TestSlowStartLosesNoMoreTime(t *testing.T) {
	t.Parallel()
	w := newWorld(-hour)
	w.startAll()
	w.jump(BelieveAfter-second, 0)
	w.check(t, -time.Minute, 2*second)
	w.run(2 * second)
	w.check(t, 0, 0)
}
