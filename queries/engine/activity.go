package engine

import (
	"slices"
	"time"

	"leat/dataflow"
	"leat/queries/engine/activity"
)

// minHoldMs is the distance in event time from which a partition counts as being behind the others.
const minHoldMs = int64(time.Minute / time.Millisecond)

// report passes the activity of the job to Config.Report.
func (j *Job) report(phase activity.Phase) {
	if j.reports == nil {
		return
	}
	j.settled.update(j.store.saved.Epoch, phase == activity.Resting && !j.changes.held())
	a := activity.Activity{Phase: phase, Settled: j.settled.last, Unsaved: j.commits.skipped}
	if phase > activity.Restoring {
		a.Hold, a.Cut = j.hold(), j.catchUp.cuts.wait()
	}
	if phase == activity.Resting && a.Hold.Topic == "" {
		a.Lull = j.lull()
	}
	j.reports(a)
}

// lull returns the lull of a job that has nothing to read.
func (j *Job) lull() activity.Lull {
	w := j.flow.sources.watermark()
	waits, span := j.plan.Waits()
	if w == dataflow.MinTime || !waits || j.emitsEarly() || j.idle.silence.applies(&j.idle) ||
		j.flow.releasableBytes() == 0 || j.plan.Reads() != nil { // the remedy would be in the other query
		return activity.Lull{}
	}
	if slices.ContainsFunc(j.flow.sources.readers, func(r *partitionReader) bool { return r.withheld }) {
		return activity.Lull{}
	}
	return activity.Lull{
		Waits: true, Watermark: w, Due: j.flow.sources.highestWatermark().Plus(span), Idle: j.idle.allIdle,
		NoRows: j.epoch.rows.Out == 0,
	}
}

// hold returns the partition that the query waits for. As long as the others are still read, it counts only if it has
// no idle timeout, is at least a window behind, and keeps results from being written.
func (j *Job) hold() (h activity.Hold) {
	lowest, highest := j.flow.sources.watermark(), dataflow.MinTime
	for i, r := range j.flow.sources.readers {
		if r.source.Apart {
			continue
		}
		w := j.flow.sources.times[i].Watermark(i)
		highest = max(highest, w, j.flow.sources.times[i].Reached(i))
		idle := r.idleMs > 0 && r.quietAt == r.next
		lacks := !r.ready && !r.withheld && !r.finished() // the status reports open transactions by itself
		if w == lowest && lacks && !idle && (h.Topic == "" || h.IdleMs > 0 && r.idleMs == 0) {
			h = activity.Hold{Topic: r.topic, Partition: r.partition, Watermark: w, IdleMs: r.idleMs, Guided: r.guided}
			if r.source.Writer != nil {
				h.Query = r.source.Writer.Name
			}
		}
	}
	if h.Topic == "" {
		return h
	}
	h.Stops = slices.ContainsFunc(j.flow.sources.readers, func(r *partitionReader) bool { return r.heldBack })
	span := minHoldMs
	if w := j.plan.Window; w != nil {
		span = max(span, w.LongestMs(), w.TTLMs)
	}
	behind := h.IdleMs == 0 && highest.Minus(span) > lowest
	if h.Stops || behind && !j.emitsEarly() && j.flow.releasableBytes() > 0 {
		return h
	}
	return activity.Hold{}
}
