package mirrors

import "leat/dataflow"

// Gate delays the watermarks that an idle partition of a mirror takes on. Its broker may have become unreachable since
// its last confirmation, while other partitions still get records. So a watermark passes only when the partition has
// been confirmed after the records from which that watermark follows. The zero value is ready for use.
type Gate struct {
	passed  *dataflow.Time // the highest one so far
	waiting dataflow.Time  // the oldest one that has not passed, so that a steady load cannot delay all of them
	asOfMs  int64          // of waiting; 0 if there is none
}

// Pass returns the highest watermark up to w that the partition may take on, MinTime if there is none. w follows from
// records that had arrived by asOfMs.
func (g *Gate) Pass(w dataflow.Time, asOfMs, confirmedMs int64) dataflow.Time {
	passed := dataflow.MinTime
	if g.passed != nil {
		passed = *g.passed
	}
	if g.asOfMs != 0 && g.asOfMs <= confirmedMs {
		passed, g.asOfMs = max(passed, g.waiting), 0
	}
	switch {
	case asOfMs <= confirmedMs:
		passed, g.asOfMs = max(passed, w), 0
	case w > passed && g.asOfMs == 0:
		g.waiting, g.asOfMs = w, asOfMs
	}
	g.passed = &passed
	return min(passed, w)
}

// WaitsSince returns the time for whose confirmation a watermark waits, in ms; 0 if none does.
func (g *Gate) WaitsSince() int64 { return g.asOfMs }
