package joins

import "leat/dataflow"

// interval joins a left row at t to the right rows from t - before to t + after, both included. A row is late iff it is
// below the watermark that it carries. An unmatched left row is emitted when the watermark is above t + after, a right
// one when it is above t + before. To emit all joined rows in order of event time, all of them are delayed by the
// larger of these two delays that applies. An inner join has no delay.
type interval struct {
	reach [2]int64 // by side: how much later than a row of this side a matching row of the other side may be
	hold  int64
	once  bool
}

// Interval joins a left row to the right rows from beforeMs before it to afterMs after it. Neither may be negative.
// outer says of which sides rows are emitted alone, at their own event time: the unmatched ones of an outer join, and
// the left ones of a semi or an anti join. With once, a left row is joined only to the first matching right row.
func Interval(beforeMs, afterMs int64, outer [2]bool, once bool) Reach {
	r := interval{reach: [2]int64{Left: afterMs, Right: beforeMs}, once: once}
	for side, is := range outer {
		if is {
			r.hold = max(r.hold, r.reach[side])
		}
	}
	return r
}

func (r interval) late(side int, t, w dataflow.Time) (late bool, start, end dataflow.Time) {
	start, end = r.span(side, t)
	return t < w, start, end
}

func (r interval) span(side int, t dataflow.Time) (from, to dataflow.Time) {
	return t.Minus(r.reach[1-side]), t.Plus(r.reach[side])
}

func (r interval) arrived(w dataflow.Time) dataflow.Time { return w }

func (r interval) final(w dataflow.Time) dataflow.Time { return behind(w, r.hold) }

// needed keeps a row as long as a matching row of the other side may still come. With once, right rows are also kept as
// long as the left rows that they may have been joined to, so that those are not joined again.
func (r interval) needed(side int, final dataflow.Time) dataflow.Time {
	t := behind(final, r.reach[side])
	if r.once && side == Right {
		t = behind(t, r.reach[Left])
	}
	return t
}

func behind(t dataflow.Time, by int64) dataflow.Time {
	if t == dataflow.MaxTime {
		return t
	}
	return t.Minus(by)
}

func (r interval) window(dataflow.Time) (start, end dataflow.Time) {
	return dataflow.MinTime, dataflow.MaxTime
}

// bucket returns a quarter of the time that a row may be kept after the watermark has passed it.
func (r interval) bucket() int64 {
	return max(minBucketMs, int64(dataflow.Time(r.reach[Left]).Plus(r.reach[Right]))/4)
}
