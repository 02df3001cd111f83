package mirrors

import "leat/dataflow"

// Gate delays the watermark that an idle partition of a mirror adopts from the other partitions. The partition may only
// seem idle, because its broker has become unreachable while the others still get records. So a watermark passes the
// gate only once the partition has a confirmation that is newer than the records which caused that watermark. The zero
// value is ready for use.
type Gate struct {
	passed  *dataflow.Time // the highest watermark that has passed
	waiting dataflow.Time  // the oldest pending watermark; the newest might never pass under steady load
	asOfMs  int64          // the asOfMs of waiting; 0 if no watermark is pending
}

// Pass returns the highest watermark up to w that the partition may adopt, or MinTime if there is none. The records
// that caused w had arrived by asOfMs, and the partition was last confirmed at confirmedMs.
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

// WaitsSince returns the time in ms that a confirmation must reach for the pending watermark to pass, or 0 if none is
// pending.
func (g *Gate) WaitsSince() int64 { return g.asOfMs }
