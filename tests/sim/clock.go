package sim

import (
	"sync/atomic"
	"time"
	"unsafe"
)

// Clock is the clock of a node. The zero value shows the virtual time.
type Clock struct {
	offset atomic.Int64 // nanoseconds
	slept  atomic.Int64 // nanoseconds
	frozen gate
}

// SetOffset sets how far the wall clock is ahead. As on a real machine, the monotonic clock does not jump.
func (c *Clock) SetOffset(offset time.Duration) { c.offset.Store(int64(offset)) }

// Offset returns how far the wall clock is ahead of the virtual time.
func (c *Clock) Offset() time.Duration { return time.Duration(c.offset.Load() + c.slept.Load()) }

// Sleep advances the wall clock and the uptime, but not the monotonic clock, as on a machine that was suspended.
func (c *Clock) Sleep(d time.Duration) { c.slept.Add(int64(d)) }

// Uptime implements server.Clock.
func (c *Clock) Uptime() time.Duration { return time.Duration(time.Now().UnixNano() + c.slept.Load()) }

// Now implements bus.Clock.
func (c *Clock) Now() time.Time {
	now := time.Now()
	return withMonotonic(now.Add(c.Offset()), now.UnixNano())
}

// After implements bus.Clock. Nothing is sent while the node is frozen.
func (c *Clock) After(d time.Duration) <-chan time.Time {
	due := make(chan time.Time, 1)
	time.AfterFunc(d, func() {
		c.frozen.pass()
		due <- c.Now()
	})
	return due
}

// withMonotonic returns t with a monotonic reading. Package time has no call for that, and times in a bubble have no
// such reading. TestClockOffset fails if the representation of time.Time changes.
func withMonotonic(t time.Time, nanoseconds int64) time.Time {
	const hasMonotonic, secondsFrom1885To1970 = 1 << 63, 2682288000
	fields := (*[2]uint64)(unsafe.Pointer(&t))
	*fields = [2]uint64{
		hasMonotonic | uint64(t.Unix()+secondsFrom1885To1970)<<30 | uint64(t.Nanosecond()),
		uint64(nanoseconds),
	}
	return t
}
