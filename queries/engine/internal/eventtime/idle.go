package eventtime

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/source/mirrors"
	"leat/queries/stored/checkpoint"
)

// With "idle_timeout", a partition is idle if it has been read to its end, and its log time has advanced by the timeout
// without an append. An idle partition does not hold back the watermark. It gets an idle marker, which raises its
// watermark to the minimum over the active partitions. If the partition later gets a row with an event time below the
// marker, that row is late.
//
// A marker takes effect only after it has been committed with an epoch, so a restarted job sees the same marker. Each
// epoch raises the marker as the other partitions advance. If all partitions are idle, the markers get the highest
// watermark of any partition, so the order in which they became idle does not matter. Only the option "idle_advance"
// raises them further.
//
// Results therefore depend only on the input records and the markers. The other kinds of idle marker (logtime.go,
// upstream.go) never make a row late. idlemirrors.go has further rules for topics that are copied from Kafka.

// notIdle is the value of timedPartition.idleAt for a partition that is not idle. It differs from every real offset.
const notIdle log.Offset = -1

// The bounds of the interval between checks for idle partitions. Idleness may be detected up to one interval late.
const (
	minIdleCheck = 5 * time.Millisecond
	maxIdleCheck = 5 * time.Second
)

// idleDetector finds idle partitions.
type idleDetector struct {
	*timedSources
	topics     bus.Topics
	clock      bus.Clock
	mirrors    *mirrors.Reader
	downstream *Downstream
	built      *plan.Pipeline
	openedMs   int64 // when the partition readers were created
	// stateful is true if the operators keep state, or another query reads the results. Otherwise nothing waits for a
	// watermark.
	stateful  bool
	nextCheck time.Time
	advance   idleAdvance
	allIdle   bool // true if all partitions were idle when newMarkers last ran
}

// mayIdle reports whether partition r can become idle. No partition of a bounded run can, because each is read to its
// end.
func (d *idleDetector) mayIdle(r *timedPartition) bool {
	return r.Source.IdleTimeout > 0 && r.Stop < 0 && d.stateful && !r.Source.Apart
}

// check marks the partitions that have become idle. It schedules the next check for the earliest time at which another
// partition could become idle.
func (d *idleDetector) check(ctx context.Context) error {
	if d.clock.Now().Before(d.nextCheck) {
		return nil
	}
	soonest := maxIdleCheck.Milliseconds()
	for _, r := range d.timed {
		if !d.mayIdle(r) || r.idleAt == r.Next {
			continue
		}
		soonest = min(soonest, r.Source.IdleTimeout)
		if end, err := d.atEnd(r); err != nil {
			return err
		} else if !end {
			continue
		}
		left, end, err := d.topics.Quiet(ctx, r.Topic, r.Partition, r.Source.IdleTimeout)
		switch {
		case err != nil && fault.Retryable(err) && ctx.Err() == nil:
			// It is unknown whether the partition has had recent appends, so treat it as active.
		case err != nil:
			return fmt.Errorf("ask since when %s is quiet: %w", r, err)
		case end != r.Next:
		case left <= 0:
			r.idleAt = r.Next
		default:
			soonest = min(soonest, left)
		}
	}
	d.nextCheck = d.clock.Now().Add(max(minIdleCheck, time.Duration(soonest)*time.Millisecond))
	return nil
}

// atEnd reports whether a partition has been read to its end, as far as this node knows. Records withheld by an open
// transaction count as unread, because they would become late if the partition went idle.
func (d *idleDetector) atEnd(r *timedPartition) (bool, error) {
	p, err := d.topics.Partition(r.Topic, r.Partition)
	if err != nil {
		return false, fmt.Errorf("look at %s: %w", r, err)
	}
	return p.End() == r.Next, nil
}

// newMarkers returns the new idle markers, one element for each partition reader in Sources.Readers. The element is nil
// for a partition without a new marker. The slice is nil if there are no new markers at all.
func (d *idleDetector) newMarkers(ctx context.Context) ([]*checkpoint.IdleMarker, error) {
	if !slices.ContainsFunc(d.timed, d.mayIdle) {
		return nil, nil
	}
	if err := d.check(ctx); err != nil {
		return nil, err
	}
	var err error
	w, active := dataflow.MaxTime, false
	idle := make([]bool, len(d.timed))
	for i, r := range d.timed {
		if r.Finished() || r.Source.Apart {
			continue
		}
		end, err := d.atEnd(r)
		if err != nil {
			return nil, err
		}
		if !end {
			r.idleAt = notIdle
		}
		d.reconfirm(r)
		if idle[i] = r.idleAt == r.Next; !idle[i] {
			w, active = min(w, d.Times[i].Watermark(i)), true
		}
	}
	if active {
		d.advance.reset()
	} else {
		if w, err = d.advance.watermark(ctx, d); err != nil {
			return nil, err
		}
		w = max(w, d.HighestWatermark())
	}
	d.allIdle = !active
	var markers []*checkpoint.IdleMarker
	asOfMs := d.asOfMs()
	for i, r := range d.timed {
		if w := r.confirmed.limit(w, asOfMs); idle[i] && d.Times[i].Watermark(i) < w {
			if markers == nil {
				markers = make([]*checkpoint.IdleMarker, len(d.timed))
			}
			markers[i] = &checkpoint.IdleMarker{Offset: r.Next, Watermark: w}
		}
	}
	return markers, nil
}

// timer returns a channel that fires when the next check is due, or nil if no check is needed.
func (d *idleDetector) timer() <-chan time.Time {
	if wait, ok := d.untilGateCheck(); ok {
		return d.clock.After(wait)
	}
	for _, r := range d.timed {
		if d.mayIdle(r) && r.idleAt != r.Next {
			return d.clock.After(max(0, d.nextCheck.Sub(d.clock.Now())))
		}
	}
	return d.advance.timer(d)
}
