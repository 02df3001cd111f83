package eventtime

import (
	"context"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
	"leat/queries/spec"
)

// A topic that the sink of another query writes has partitions with few rows or none, and they would hold back the
// watermark. But that query, the writer, knows what is still to come. So the job gives such a partition an idle marker
// without any timeout, in three steps:
//
//  1. It asks the writer for the earliest event time of the rows that it has yet to compute, and how many it has
//     computed. No marker is higher than the event times that the job has seen in the topic.
//  2. When the sink has written these rows, it notes the end of the partition.
//  3. When it has read up to there, the marker is valid. It is committed like any other.
//
// If the rows in a partition are not in the order of their event times, the source is guided: only these markers move
// its watermark. That is decided when the query starts. It ends for good when the writer is gone or the state has
// become large, so the watermark never goes back.
//
// A source that reads the results of another query gets its markers in the same way. They have the watermark of that
// query.
//
// Invariants:
//
//  1. The three steps are taken in this order, and all with the same writer. So every row that is older than a marker
//     lies before its offset.
//  2. A reader keeps its promise until it has reached it. So markers come although the partition keeps growing.

// Writers finds the queries that write the topics of a job.
type Writers interface {
	// Writer returns the only writer of the topic of a source; nil if there is none. The result is the same value as long
	// as the writer is not changed.
	Writer(ctx context.Context, source int) (Writer, error)
	// Progress returns the sources and the frontier of a query whose results are read, also indirectly. The results up to
	// that frontier are visible to local reads.
	Progress(ctx context.Context, of *spec.Writer) ([]plan.Source, checkpoint.Frontier, error)
}

// Writer is a query whose sink writes the topic of a source.
type Writer interface {
	// Unordered is that of plan.Upstream.
	Unordered() bool
	// Earliest returns, by partition, a lower bound of the event times of the rows that the writer has yet to compute;
	// nil if it knows none. seen is the highest watermark that the rows in the topic give. No bound is above it.
	Earliest(ctx context.Context, partitions int, seen dataflow.Time) ([]dataflow.Time, error)
	// Computed returns a number of rows that includes all that were computed before the call.
	Computed(ctx context.Context) (log.Offset, error)
	// Written reports whether so many rows are in the topic and visible to local reads.
	Written(ctx context.Context, rows log.Offset) (bool, error)
}

// The time between two questions to a writer. It grows while the answers do not change anything.
const (
	minWriterCheck = 200 * time.Millisecond
	maxWriterCheck = 2 * time.Second
)

// upstream follows the writers of the sources of a job.
type upstream struct {
	*timedSources
	writers Writers // nil: none are followed
	topics  Topics
	clock   Clock
	links   []link

	read     log.Offset // sum of the offsets of all readers at the last check
	waiting  bool       // a writer may have news even if no record arrives
	interval time.Duration
	next     time.Time
}

// link connects the partitions of a source to their writer.
type link struct {
	source   int // in the plan
	from, to int // its readers
	writer   Writer
	bounds   []dataflow.Time // by partition, after step 1; nil before
	rows     log.Offset      // that have to be written for bounds
}

// promise says that no row of a partition from an offset on is older than a watermark.
type promise struct {
	from      log.Offset
	watermark dataflow.Time
}

// follows reports whether a source takes markers from a writer. With "idle_timeout" the user decides instead.
// Groups without end wait for nothing, but a query that reads their topic waits for their watermark.
func (c *Config) follows(source int) bool {
	waits, _ := c.Plan.Waits()
	waits = waits || c.Plan.Window != nil && !c.Plan.Tables || c.ReaderWaits()
	from := &c.Plan.Sources[source]
	needsWriter := waits && from.IdleTimeout == 0 && !from.Apart && !from.FollowsLogTime()
	return c.Writers != nil && (from.Writer != nil || needsWriter)
}

// Guide decides in the first checkpoint which sources are guided. With "max_out_of_orderness" or "allowed_lateness" the
// user has said how far rows are out of order.
func (t *Tracker) Guide(ctx context.Context, first *checkpoint.Checkpoint) {
	c := &t.config
	for i := range first.Sources {
		if !c.follows(i) || c.Plan.Sources[i].WatermarkDelay() > 0 {
			continue
		}
		w, _ := c.Writers.Writer(ctx, i) // the query starts even if the shard of the writer is down
		for p := range first.Sources[i].Partitions {
			first.Sources[i].Partitions[p].Guided = w != nil && w.Unordered()
		}
	}
}

func (c *Config) newUpstream(of *timedSources) upstream {
	u := upstream{timedSources: of, writers: c.Writers, topics: c.Topics, clock: c.Clock, read: -1}
	from := 0
	for i, s := range of.Partitions {
		l := link{source: i, from: from, to: from + s.Count}
		from = l.to
		if c.follows(i) {
			u.links = append(u.links, l)
		} else {
			u.release(&l)
		}
	}
	return u
}

// release lets the rows of a source move its watermark.
func (u *upstream) release(l *link) {
	for i := l.from; i < l.to; i++ {
		u.timed[i].Guided = false
		u.Times[i].SetGuided(false)
	}
}

func (u *upstream) position() (sum log.Offset) {
	for _, r := range u.timed {
		sum += r.Next
	}
	return sum
}

// check takes the next steps for all sources, if it is time. large says that the state should not grow any further.
// After an error, a source waits for its partitions as if it had no writer, until the next check.
func (u *upstream) check(ctx context.Context, large func() bool) {
	if u.links == nil {
		return
	}
	if u.position() != u.read && u.interval > minWriterCheck {
		u.next, u.interval = u.next.Add(minWriterCheck-u.interval), minWriterCheck
	}
	if u.clock.Now().Before(u.next) {
		return
	}
	u.waiting, u.interval = false, min(max(2*u.interval, minWriterCheck), maxWriterCheck)
	if at := u.position(); at != u.read {
		u.read, u.interval = at, minWriterCheck
	}
	for i := range u.links {
		l := &u.links[i]
		if u.timed[l.from].Guided && large() {
			u.release(l)
		}
		if err := u.follow(ctx, l); err != nil {
			u.waiting = true
		}
	}
	u.next = u.clock.Now().Add(u.interval)
}

// follow takes steps 1 and 2 for a source.
func (u *upstream) follow(ctx context.Context, l *link) error {
	seen := dataflow.MinTime
	for i := l.from; i < l.to; i++ {
		seen = max(seen, u.Times[i].Reached(i))
	}
	if u.timed[l.from].Source.Writer != nil { // the watermark of the results counts, whatever rows there are
		seen = dataflow.MaxTime
	}
	if !u.raisesWatermark(l, slices.Repeat([]dataflow.Time{seen}, l.to-l.from)) {
		return nil
	}
	w, err := u.writers.Writer(ctx, l.source)
	if err != nil {
		return err
	}
	if w != l.writer {
		l.writer, l.bounds = w, nil
	}
	if w == nil {
		u.release(l)
		return nil
	}
	u.waiting = true
	ctx, stop := context.WithTimeout(ctx, maxWriterCheck) // the shard of the writer may have no leader
	defer stop()
	if l.bounds == nil {
		bounds, err := w.Earliest(ctx, l.to-l.from, seen)
		if from := u.timed[l.from].Source; from.Writer != nil && bounds != nil {
			bounds[0] = bounds[0].Minus(from.WatermarkDelay())
		}
		if err != nil || !u.raisesWatermark(l, bounds) {
			return err
		}
		if l.rows, err = w.Computed(ctx); err != nil {
			return err
		}
		l.bounds, u.interval = bounds, minWriterCheck
	}
	if written, err := w.Written(ctx, l.rows); err != nil || !written {
		return err
	}
	return u.noteEnds(l)
}

// raisesWatermark reports whether bounds would raise the watermark of a partition of a source.
func (u *upstream) raisesWatermark(l *link, bounds []dataflow.Time) bool {
	for p, bound := range bounds {
		if i := l.from + p; !u.timed[i].Finished() && bound > u.Times[i].Watermark(i) {
			return true
		}
	}
	return false
}

// noteEnds takes step 2. A reader keeps a promise that it has not reached yet, so that it gets there although the
// partition grows.
func (u *upstream) noteEnds(l *link) error {
	for p, bound := range l.bounds {
		r := u.timed[l.from+p]
		if r.promise != nil && r.Next < r.promise.from {
			continue
		}
		at, err := u.topics.Partition(r.Topic, r.Partition)
		if err != nil {
			return err
		}
		r.promise = &promise{from: at.End(), watermark: bound} // the writer's rows may be behind an open transaction
	}
	l.bounds = nil
	return nil
}

// addMarkers takes step 3: it adds markers to those of idleDetector.newMarkers. A partition that has more records gets
// none unless it is guided, because a worker may already have judged these records by the marker before.
func (u *upstream) addMarkers(markers []*checkpoint.IdleMarker) ([]*checkpoint.IdleMarker, error) {
	for i, r := range u.timed {
		if r.promise == nil || r.Next < r.promise.from || r.promise.watermark <= u.Times[i].Watermark(i) {
			continue
		}
		at, err := u.topics.Partition(r.Topic, r.Partition)
		if err != nil {
			return nil, err
		}
		if at.End() > r.Next && !r.Guided {
			continue
		}
		if markers == nil {
			markers = make([]*checkpoint.IdleMarker, len(u.timed))
		}
		markers[i] = &checkpoint.IdleMarker{Offset: r.Next, Watermark: r.promise.watermark}
	}
	return markers, nil
}

// timer fires when the next check is due while there is nothing to read; nil if none is needed.
func (u *upstream) timer() <-chan time.Time {
	if u.links == nil || !u.waiting && u.position() == u.read {
		return nil
	}
	return u.clock.After(max(0, u.next.Sub(u.clock.Now())))
}
