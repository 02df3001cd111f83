package windows

import (
	"leat/codecs"
	"leat/dataflow"
)

// Tumbling assigns each row to its window [k*size, (k+1)*size), aligned to the Unix epoch. A row is late, and is
// dropped here, iff its window's end is at or below the watermark that the row itself carries: lateness depends only on
// the row's partition.
type Tumbling struct {
	size int64
}

// NewTumbling returns a Tumbling for windows of sizeMs, which must be positive.
func NewTumbling(sizeMs int64) *Tumbling { return &Tumbling{size: sizeMs} }

// Process implements dataflow.Operator. It sets Windows of the rows it keeps.
func (w *Tumbling) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	b.Windows = codecs.Resize(b.Windows, b.Rows)
	kept := b.Selected[:0]
	start, end := dataflow.MaxTime, dataflow.MinTime // bounds of the previous row's window
	for rows := b.Selected; len(rows) > 0; {
		row, n := rows[0], 1
		if t := b.Times[row]; t < start || t >= end {
			start, end = TumblingWindow(t, w.size)
		}
		if end <= b.Watermarks[row] {
			out.Late(b, int(row), start, end)
		} else {
			b.Windows[row] = start
			n += assignWhileWithin(b, rows[1:], start, end)
			kept = append(kept, rows[:n]...)
		}
		rows = rows[n:]
	}
	b.Selected = kept
	return out.Emit(b)
}

// assignWhileWithin assigns rows to a window, up to the first that is outside of it or late. It returns their number.
func assignWhileWithin(b *dataflow.Batch, rows []int32, start, end dataflow.Time) int {
	times, watermarks, windows := b.Times, b.Watermarks, b.Windows
	for i, row := range rows {
		if t := times[row]; t < start || t >= end || end <= watermarks[row] {
			return i
		}
		windows[row] = start
	}
	return len(rows)
}

// TumblingWindow returns the window that contains t. Event times are limited, so only extremely large windows are
// truncated at the ends of the range.
func TumblingWindow(t dataflow.Time, size int64) (start, end dataflow.Time) {
	into := int64(t) % size
	if into < 0 {
		into += size
	}
	start = t.Minus(into)
	return start, t.Plus(size - into)
}

// Hopping assigns each row to its windows [k*every, k*every+size) in the time of a calendar. A row is late for a
// window iff the window's end is at or below the watermark that the row itself carries. It is added to every window
// that it is not late for; if there is none, it is late and dropped here.
type Hopping struct {
	calendar    *dataflow.Calendar
	size, every int64
}

// NewHopping returns a Hopping for windows of sizeMs, at most dataflow.MaxEventTime, that start every everyMs, which
// must be positive and at most sizeMs. Without a calendar, windows are in event time.
func NewHopping(c *dataflow.Calendar, sizeMs, everyMs int64) *Hopping {
	return &Hopping{c, sizeMs, everyMs}
}

// Process implements dataflow.Operator. It sets Windows to the start, in calendar time, of the first window that a row
// is added to. A late row is reported with the span of all its windows, in event time.
func (w *Hopping) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	b.Windows = codecs.Resize(b.Windows, b.Rows)
	kept := b.Selected[:0]
	var in slice
	for _, row := range b.Selected {
		in.moveTo(w.calendar.At(b.Times[row]), w.size, w.every)
		earliest, latest := in.earliest, in.latest
		start := earliest
		if closed := w.calendar.At(b.Watermarks[row]); closed >= earliest.Plus(w.size) {
			start = firstEndingAfter(closed, w.size, w.every)
		}
		if start > latest {
			out.Late(b, int(row), w.calendar.Begin(earliest), w.calendar.Begin(latest.Plus(w.size)))
			continue
		}
		b.Windows[row] = start
		kept = append(kept, row)
	}
	b.Selected = kept
	return out.Emit(b)
}

// slice is a range of time all of which belongs to the same hopping windows. It saves divisions for neighbouring rows.
type slice struct {
	from, to         dataflow.Time
	earliest, latest dataflow.Time // the starts of the first and the last window
}

// moveTo makes s the slice that contains t.
func (s *slice) moveTo(t dataflow.Time, size, every int64) {
	if t < s.from || t >= s.to {
		s.find(t, size, every)
	}
}

func (s *slice) find(t dataflow.Time, size, every int64) {
	s.earliest, s.latest = hoppingWindows(t, size, every)
	end := s.earliest.Plus(size)
	s.from, s.to = max(s.latest, end.Minus(every)), min(s.latest.Plus(every), end)
}

// hoppingWindows returns the starts of the first and the last window that contain t.
func hoppingWindows(t dataflow.Time, size, every int64) (earliest, latest dataflow.Time) {
	latest, _ = TumblingWindow(t, every)
	return firstEndingAfter(t, size, every), latest
}

// firstEndingAfter returns the start of the first window that ends after t.
func firstEndingAfter(t dataflow.Time, size, every int64) dataflow.Time {
	_, next := TumblingWindow(t.Minus(size), every)
	return next
}

// Stateless implements dataflow.Stateless.
func (*Tumbling) Stateless() {}

// Stateless implements dataflow.Stateless.
func (*Hopping) Stateless() {}
