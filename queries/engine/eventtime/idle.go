package eventtime

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/engine/checkpoint"
	"leat/queries/mirrors"
)

// With "idle_timeout", a partition does not hold back the watermark if it has been read to its end and its own log time
// has moved on by the timeout without an append. This is decided once and recorded: an idle marker has the watermark up
// to which the partition is ignored, which is the minimum over the partitions that are not idle. It is committed with
// an epoch and takes effect after that, so a job that continues from the checkpoint sees the same marker. Later rows of
// the partition are late if they are below it. Each epoch raises it as the other partitions move on. If all partitions
// are idle, the markers have the highest watermark of any partition, so that it does not matter in which order they
// became idle. Only silence moves the watermark beyond that.
//
// So results depend only on the logs and the markers. Without "idle_timeout", no marker makes a row late; see
// logtime.go and upstream.go. idlemirrors.go has further rules for the topics of Kafka sources.

// notIdle is an offset that no reader can reach.
const notIdle log.Offset = -1

// The time between two checks for idle partitions. A partition may be found idle that much later.
const (
	minIdleCheck = 5 * time.Millisecond
	maxIdleCheck = 5 * time.Second
)

// idleDetector finds idle partitions.
type idleDetector struct {
	*timedSources
	topics   Topics
	clock    Clock
	mirrors  *mirrors.Reader
	openedMs int64 // when the readers were made
	// stateful is true if the operators keep state. Without state, no row waits for a watermark.
	stateful  bool
	nextCheck time.Time
	advance   idleAdvance
	allIdle   bool // at the last call of newMarkers
}

// mayIdle reports whether a partition may be ignored. A bounded run reads all partitions to their
// ends anyway.
func (d *idleDetector) mayIdle(r *timedPartition) bool {
	return r.Source.IdleTimeout > 0 && r.Stop < 0 && d.stateful && !r.Source.Apart
}

// check finds partitions that have become idle, and schedules the next check for when another one
// may be.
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
			// It is unknown whether the partition is quiet, so treat it as active.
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

// atEnd reports whether a partition has been read to its end, as far as this node knows. That includes the
// records behind an open transaction, which would be late if the partition were ignored meanwhile.
func (d *idleDetector) atEnd(r *timedPartition) (bool, error) {
	p, err := d.topics.Partition(r.Topic, r.Partition)
	if err != nil {
		return false, fmt.Errorf("look at %s: %w", r, err)
	}
	return p.End() == r.Next, nil
}

// newMarkers returns the markers to commit with the next epoch, by source; nil for sources
// without a new one. The list is nil if there are none.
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

// timer fires when the next check is due while there is nothing to read; nil if there is none.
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
