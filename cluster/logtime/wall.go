package logtime

import (
	"time"
	"unsafe"
)

// ShiftWall adds d to the wall clock reading of t, and keeps its monotonic reading. Package time has no call for that.
// TestShiftWall fails if the representation of time.Time changes.
func ShiftWall(t time.Time, d time.Duration) time.Time {
	if d == 0 {
		return t
	}
	shifted := t.Add(d)
	if shifted != shifted.Round(0) { // it has a monotonic reading, which is its second word
		(*[2]int64)(unsafe.Pointer(&shifted))[1] -= int64(d)
	}
	return shifted
}

// wallBetween returns the time from one reading of the wall clock to another, with any jump between them.
func wallBetween(from, to time.Time) time.Duration { return to.Round(0).Sub(from.Round(0)) }
