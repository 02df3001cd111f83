package eventtime

import (
	"time"

	"leat/dataflow"
	"leat/queries/mirrors"
)

// A partition that is copied from Kafka may receive no records because the copying is interrupted. It therefore stays
// idle only while the broker keeps confirming that there are no new records, and a mirrors.Gate delays its markers
// until they are confirmed.

// minGateCheck is the shortest interval at which confirmations are polled while a marker waits for one. The interval
// grows during an outage.
const minGateCheck = 50 * time.Millisecond

// confirmedIdle is the state of an idle partition that needs confirmations. It is zero for all other partitions.
type confirmedIdle struct {
	atMs int64 // the time of the last confirmation
	gate mirrors.Gate
}

// reconfirm makes an idle partition active again if its confirmations were interrupted, or if it has records that this
// node has not seen yet.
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

// limit returns the highest marker, at most w, that the confirmations allow. asOfMs comes from idleDetector.asOfMs.
func (c *confirmedIdle) limit(w dataflow.Time, asOfMs int64) dataflow.Time {
	if c.atMs == 0 {
		return w
	}
	return c.gate.Pass(w, asOfMs, c.atMs)
}

// asOfMs returns a time by which all records that have moved the watermarks had been appended.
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

// untilGateCheck returns how long to wait before polling the confirmations again. ok is false if no marker waits for
// one.
func (d *idleDetector) untilGateCheck() (wait time.Duration, ok bool) {
	var newestMs int64
	for _, r := range d.timed {
		newestMs = max(newestMs, r.confirmed.gate.WaitsSince())
	}
	waited := d.clock.Now().Sub(time.UnixMilli(newestMs))
	return min(max(minGateCheck, waited/16), maxIdleCheck), newestMs != 0
}
