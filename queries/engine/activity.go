package engine

import (
	"slices"
	"time"

	"leat/dataflow"
	"leat/queries/engine/checkpoint"
)

// Phase is what a job is doing.
type Phase uint8

// The phases. Committed and Resting show that the job has overcome whatever made an earlier one fail.
const (
	Starting  Phase = iota // waits for its shards, and claims the query
	Restoring              // reads the state log
	Working                // processes rows
	Committed              // an epoch has become durable, and the job continues to work
	Resting                // has nothing that it may read
)

// Activity is what a job reports about itself, so that the status of its query can say why it stands still.
type Activity struct {
	Phase Phase
	Hold  Hold    // zero if there is none
	Lull  Lull    // zero if there is none
	Cut   CutWait // zero if there is none
	// Settled is the last durable epoch after which the operators held back no changes and no closed windows: up to there,
	// the results follow from all records that had been read. It is nil before the job has reached such an epoch.
	Settled *uint64
	// Unsaved is the checkpoint after records that had no effect and have not been committed yet; nil if there are none.
	// It has the Epoch of the stored checkpoint that it continues, and must not be changed.
	Unsaved *checkpoint.Checkpoint
}

// Lull describes a job that has read all records of all partitions, while rows wait for a watermark that only another
// record can bring.
type Lull struct {
	Waits     bool          // false for no lull
	Watermark dataflow.Time // of the query
	Due       dataflow.Time // the watermark at which the newest row is written at the latest
	Idle      bool          // all partitions are idle
	NoRows    bool          // the query has not written a row yet
}

// Hold is a partition that has no new records and keeps the watermark of the query behind that of other partitions.
type Hold struct {
	Topic     string
	Query     string // whose results the topic has; "" for other topics
	Partition int32
	Watermark dataflow.Time // MinTime if it has had no record
	IdleMs    int64         // the idle timeout of its source, 0 for none
	Guided    bool          // only the query that writes its topic moves its watermark
	// Stops is true if the state has become so large that the other partitions are no longer read.
	Stops bool
}

// minHoldMs is the distance in event time from which a partition counts as being behind the others.
const minHoldMs = int64(time.Minute / time.Millisecond)

// report passes the activity of the job to Config.Report.
func (j *Job) report(phase Phase) {
	if j.reports == nil {
		return
	}
	j.settled.update(j.store.saved.Epoch, phase == Resting && !j.changes.held())
	a := Activity{Phase: phase, Settled: j.settled.last, Unsaved: j.quiet.unsaved}
	if phase > Restoring {
		a.Hold, a.Cut = j.hold(), j.catchUp.cuts.wait()
	}
	if phase == Resting && a.Hold.Topic == "" {
		a.Lull = j.lull()
	}
	j.reports(a)
}

// lull returns the lull of a job that has nothing to read.
func (j *Job) lull() Lull {
	w := j.sources.watermark()
	waits, span := j.plan.Waits()
	if w == dataflow.MinTime || !waits || j.emitsEarly() || j.idle.silence.applies(&j.idle) ||
		releasableBytes(j.graph, j.endless) == 0 || j.plan.Reads() != nil { // the remedy would be in the other query
		return Lull{}
	}
	if slices.ContainsFunc(j.sources.readers, func(r *partitionReader) bool { return r.withheld }) {
		return Lull{}
	}
	return Lull{
		Waits: true, Watermark: w, Due: j.sources.highestWatermark().Plus(span), Idle: j.idle.allIdle,
		NoRows: j.epoch.rows.Out == 0,
	}
}

// hold returns the partition that the query waits for. As long as the others are still read, it counts only if it has
// no idle timeout, is at least a window behind, and keeps results from being written.
func (j *Job) hold() (h Hold) {
	lowest, highest := j.sources.watermark(), dataflow.MinTime
	for i, r := range j.sources.readers {
		if r.source.Apart {
			continue
		}
		w := j.sources.times[i].Watermark(i)
		highest = max(highest, w, j.sources.times[i].Reached(i))
		idle := r.idleMs > 0 && r.quietAt == r.next
		lacks := !r.ready && !r.withheld && !r.finished() // the status reports open transactions by itself
		if w == lowest && lacks && !idle && (h.Topic == "" || h.IdleMs > 0 && r.idleMs == 0) {
			h = Hold{Topic: r.topic, Partition: r.partition, Watermark: w, IdleMs: r.idleMs, Guided: r.guided}
			if r.source.Writer != nil {
				h.Query = r.source.Writer.Name
			}
		}
	}
	if h.Topic == "" {
		return h
	}
	h.Stops = slices.ContainsFunc(j.sources.readers, func(r *partitionReader) bool { return r.heldBack })
	span := minHoldMs
	if w := j.plan.Window; w != nil {
		span = max(span, w.LongestMs(), w.TTLMs)
	}
	behind := h.IdleMs == 0 && highest.Minus(span) > lowest
	if h.Stops || behind && !j.emitsEarly() && releasableBytes(j.graph, j.endless) > 0 {
		return h
	}
	return Hold{}
}
