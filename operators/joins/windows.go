package joins

import (
	"sync/atomic"

	"leat/dataflow"
	"leat/operators/windows"
)

// sameWindow joins rows of the same window [k*size, (k+1)*size) in calendar time. A row is late iff its window's end is
// at or below the watermark that it carries. A window is emitted and dropped when the watermark reaches its end.
type sameWindow struct {
	calendar *dataflow.Calendar // nil = windows are in event time, aligned to the Unix epoch
	size     int64
	latest   atomic.Pointer[timeSpan] // cache: the last window computed with the calendar
}

type timeSpan struct{ start, end dataflow.Time }

// minBucketMs is the minimum length of a bucket.
const minBucketMs = 1000

// Windows joins rows of the same tumbling window of sizeMs, which is positive. Without a calendar windows are in event
// time.
func Windows(c *dataflow.Calendar, sizeMs int64) Reach { return &sameWindow{calendar: c, size: sizeMs} }

func (r *sameWindow) window(t dataflow.Time) (start, end dataflow.Time) {
	if r.calendar == nil {
		return windows.TumblingWindow(t, r.size)
	}
	w := r.latest.Load()
	if w == nil || t < w.start || t >= w.end {
		start, end := windows.TumblingWindow(r.calendar.At(t), r.size)
		w = &timeSpan{r.calendar.Begin(start), r.calendar.Begin(end)}
		r.latest.Store(w)
	}
	return w.start, w.end
}

func (r *sameWindow) late(_ int, t, w dataflow.Time) (late bool, start, end dataflow.Time) {
	start, end = r.window(t)
	return end <= w, start, end
}

func (r *sameWindow) span(_ int, t dataflow.Time) (from, to dataflow.Time) {
	start, end := r.window(t)
	return start, end - 1
}

func (r *sameWindow) arrived(w dataflow.Time) dataflow.Time { return r.final(w) }

// final returns the start of the first window that is open at w.
func (r *sameWindow) final(w dataflow.Time) dataflow.Time {
	if w == dataflow.MaxTime || w == dataflow.MinTime {
		return w
	}
	start, _ := r.window(w)
	return start
}

func (r *sameWindow) needed(_ int, final dataflow.Time) dataflow.Time { return r.final(final) }

// bucket returns a quarter of the window size with a calendar, otherwise the window size, or a multiple of it for
// sameWindow shorter than minBucketMs.
func (r *sameWindow) bucket() int64 {
	switch {
	case r.calendar != nil:
		return max(minBucketMs, r.size/4)
	case r.size >= minBucketMs:
		return r.size
	}
	return (minBucketMs + r.size - 1) / r.size * r.size
}
