package eventtime

import (
	"time"

	"leat/dataflow"
	"leat/queries/mirrors"
)

// A partition that depends on a Kafka source may lack records although nothing is appended to it. So it stays idle only
// while its broker keeps confirming that, and its markers pass through a mirrors.Gate.

// minGateCheck is the time between two looks at the confirmations for which a marker waits. It grows during an outage.
const minGateCheck = 50 * time.Millisecond

// confirmedIdle is the state of an idle partition that needs confirmations. It is zero for all other partitions.
type confirmedIdle struct {
	atMs int64 // of the last confirmation
	gate mirrors.Gate
}

// reconfirm ends the idleness of a partition after an interruption, or if it has records that this node has yet to see.
func (d *idleDetector) reconfirm(r *timedPartition) {
	if r.idleAt == r.Next {
		c, needed := d.mirrors.Confirmed(r.Topic, r.Partition)
		if needed && c.End <= r.Next && c.UntilIdleMs(r.Source.IdleTimeout) <= 0 {
			r.confirmed.atMs = c.AtMs
			return
		} else if needed {
			r.idleAt = notIdle
		}
	}
	r.confirmed = confirmedIdle{}
}

// limit returns the highest marker up to w that the partition may get. asOfMs is idleDetector.asOfMs.
func (c *confirmedIdle) limit(w dataflow.Time, asOfMs int64) dataflow.Time {
	if c.atMs == 0 {
		return w
	}
	return c.gate.Pass(w, asOfMs, c.atMs)
}

// asOfMs returns a time by which everything had arrived that has moved the watermarks.
func (d *idleDetector) asOfMs() int64 {
	ms := d.openedMs
	for _, r := range d.timed {
		switch {
		case r.Source.Apart:
		case r.Marker != nil && r.Marker.Offset == r.Next && (r.Source.FollowsLogTime() || r.promise != nil):
			return d.clock.Now().UnixMilli()
		default:
			ms = max(ms, r.AppendedMs)
		}
	}
	return min(ms, d.clock.Now().UnixMilli())
}

// untilGateCheck returns when to look at the confirmations again. ok is false if no marker waits for one.
func (d *idleDetector) untilGateCheck() (wait time.Duration, ok bool) {
	var newestMs int64
	for _, r := range d.timed {
		newestMs = max(newestMs, r.confirmed.gate.WaitsSince())
	}
	waited := d.clock.Now().Sub(time.UnixMilli(newestMs))
	return min(max(minGateCheck, waited/16), maxIdleCheck), newestMs != 0
}
