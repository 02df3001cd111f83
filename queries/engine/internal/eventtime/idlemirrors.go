package eventtime

import (
	"time"

	"leat/dataflow"
	"leat/queries/source/mirrors"
)

// A partition that is copied from Kafka may receive no records merely because the copying is interrupted. It therefore
// counts as idle only while the Kafka broker keeps confirming that there are no new records. Each of its idle markers
// also waits for such a confirmation, see mirrors.Gate.

// minGateCheck is the shortest interval at which the job polls for the Kafka broker's confirmation of an idle marker.
// The interval grows during an outage.
const minGateCheck = 50 * time.Millisecond

// confirmedIdle tracks the Kafka broker's confirmations that an idle mirror partition has no new records. It is zero
// for all other partitions.
type confirmedIdle struct {
	atMs int64 // when the Kafka broker last confirmed that the partition has no new records
	gate mirrors.Gate
}

// reconfirm checks that an idle mirror partition is still idle. It marks the partition active if the Kafka broker's
// confirmations have stopped, or if the partition has records that this node has not seen yet.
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

// limit caps w, the proposed watermark of an idle marker, until the Kafka broker confirms that the partition was still
// idle after the time asOfMs. The records from which w was derived must have been appended no later than that time.
func (c *confirmedIdle) limit(w dataflow.Time, asOfMs int64) dataflow.Time {
	if c.atMs == 0 {
		return w
	}
	return c.gate.Pass(w, asOfMs, c.atMs)
}

// asOfMs returns an upper bound for the append times of the records that produced the current watermarks.
func (d *idleDetector) asOfMs() int64 {
	ms := d.openedMs
	for _, r := range d.timed {
		switch {
		case r.Source.Apart:
		case r.Marker != nil && r.Marker.Offset == r.Next && (r.Source.FollowsLogTime() || r.bound != nil):
			return d.clock.Now().UnixMilli()
		default:
			ms = max(ms, r.AppendedMs)
		}
	}
	return min(ms, d.clock.Now().UnixMilli())
}

// untilGateCheck returns how long to wait before polling the Kafka broker's confirmations again. ok is false if no idle
// marker is waiting for a confirmation.
func (d *idleDetector) untilGateCheck() (wait time.Duration, ok bool) {
	var newestMs int64
	for _, r := range d.timed {
		newestMs = max(newestMs, r.confirmed.gate.WaitsSince())
	}
	waited := d.clock.Now().Sub(time.UnixMilli(newestMs))
	return min(max(minGateCheck, waited/16), maxIdleCheck), newestMs != 0
}
