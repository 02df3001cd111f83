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

// When the sink of another query writes a topic, some partitions may get few rows or none, and hold back the watermark.
// But that query, the writer, knows which rows are still to come. The job can therefore give such a partition an idle
// marker without a timeout, in three steps:
//
//  1. It asks the writer for the earliest event time of any future row, and for the number of rows computed so far. The
//     time is capped at the highest event time that the job has seen in the topic.
//  2. Once the sink has written those rows, the job notes the end offset of the partition.
//  3. Once the job has read up to that offset, the marker is valid. It is committed like any other marker.
//
// If the rows of a partition are not ordered by event time, the source is guided: only these markers move its
// watermark. That is decided when the query starts. Guidance ends when the writer is gone or the state has become
// large. It never resumes, so the watermark never goes back.
//
// A source that reads the results of another query gets its markers in the same way, at that query's watermark.
//
// Invariants:
//
//  1. The three steps happen in this order, and with the same writer. Every row that is older than a marker therefore
//     lies before the marker's offset.
//  2. A reader's promise is not replaced until the reader has reached promise.from. The reader therefore gets markers
//     even if the partition keeps growing.

// Writers finds the queries that write the topics of a job.
type Writers interface {
	// Writer returns the upstream query that writes the topic of the given input, or nil unless there is exactly one.
	// It returns the same value as long as that query is unchanged.
	Writer(ctx context.Context, source int) (Writer, error)
	// Progress returns the sources and the frontier of a query whose results the job reads, directly or indirectly. The
	// results up to that frontier are visible to local reads.
	Progress(ctx context.Context, of *spec.Writer) ([]plan.Source, checkpoint.Frontier, error)
}

// Writer is a query whose sink writes the topic of a source.
type Writer interface {
	// Unordered reports whether the rows may be out of order in event time, see plan.Upstream.
	Unordered() bool
	// Earliest returns, for each partition, a lower bound for the event times of the rows that the query has yet to
	// compute, or nil if no bound is known. The bounds are capped at seen, the highest watermark of the rows in the
	// topic.
	Earliest(ctx context.Context, partitions int, seen dataflow.Time) ([]dataflow.Time, error)
	// Computed returns a row count that includes all rows computed before the call.
	Computed(ctx context.Context) (log.Offset, error)
	// Written reports whether the sink has written the given number of rows to the topic, and local reads can see them.
	Written(ctx context.Context, rows log.Offset) (bool, error)
}

// The bounds of the interval at which an upstream query is polled. The interval grows while the answers change nothing.
const (
	minWriterCheck = 200 * time.Millisecond
	maxWriterCheck = 2 * time.Second
)

// upstream derives idle markers from the progress of the queries that write the job's input topics.
type upstream struct {
	*timedSources
	writers Writers // finds the upstream queries; may be nil
	topics  Topics
	clock   Clock
	links   []link

	read     log.Offset // sum of the offsets of all readers at the last check
	waiting  bool       // an upstream query may make progress even if no record arrives
	interval time.Duration
	next     time.Time
}

// link connects the partitions of one input to the upstream query that writes them.
type link struct {
	source   int // its index in Plan.Sources
	from, to int // its readers are timed[from:to]
	writer   Writer
	bounds   []dataflow.Time // the result of Writer.Earliest, by partition; nil before that call
	rows     log.Offset      // how many rows the sink must write before bounds is valid
}

// A promise guarantees that no row of a partition with an offset >= from has an event time below watermark.
type promise struct {
	from      log.Offset
	watermark dataflow.Time
}

// follows reports whether the given input gets its idle markers from an upstream query. A topic with "idle_timeout"
// does not. A grouping without windows needs no watermark itself, but a query that reads its output topic does.
func (c *Config) follows(source int) bool {
	waits, _ := c.Plan.Waits()
	waits = waits || c.Plan.Window != nil && !c.Plan.Tables || c.ReaderWaits()
	from := &c.Plan.Sources[source]
	needsWriter := waits && from.IdleTimeout == 0 && !from.Apart && !from.FollowsLogTime()
	return c.Writers != nil && (from.Writer != nil || needsWriter)
}

// Guide marks, in the first checkpoint of a query, the inputs that are guided: only their upstream query moves their
// watermark, because their rows are not in event-time order. An input with "max_out_of_orderness" or "allowed_lateness"
// is never guided, because the user has stated how far its rows are out of order.
func (t *Tracker) Guide(ctx context.Context, first *checkpoint.Checkpoint) {
	c := &t.config
	for i := range first.Sources {
		if !c.follows(i) || c.Plan.Sources[i].WatermarkDelay() > 0 {
			continue
		}
		w, _ := c.Writers.Writer(ctx, i) // safe to ignore: start even if the upstream query's shard is down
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

// release makes the watermark of input l follow the event times of its rows, instead of only the upstream query.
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

// check polls the upstream queries, if it is time to. If large returns true, the state should not grow any more, so
// guided inputs switch to watermarks computed from their rows. After an error, an input behaves as if it had no
// upstream query until the next check.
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

// follow asks the upstream query of l for lower bounds on future event times. Once the query's sink has written the
// rows computed so far, it stores the bounds as promises. These are steps 1 and 2 at the top of this file.
func (u *upstream) follow(ctx context.Context, l *link) error {
	seen := dataflow.MinTime
	for i := l.from; i < l.to; i++ {
		seen = max(seen, u.Times[i].Reached(i))
	}
	if u.timed[l.from].Source.Writer != nil { // an upstream query's watermark is not capped by the rows seen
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
	ctx, stop := context.WithTimeout(ctx, maxWriterCheck) // the upstream query's shard may have no leader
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

// noteEnds records that each partition's bound holds from its current end offset on (step 2). It does not replace a
// promise whose offset the reader has yet to reach; otherwise the reader of a growing partition would never reach one.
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
		r.promise = &promise{from: at.End(), watermark: bound} // End includes rows withheld by an open transaction
	}
	l.bounds = nil
	return nil
}

// addMarkers adds an idle marker to markers for each reader that has reached the offset of its promise (step 3). A
// partition that is not guided gets no marker while it has unread records, because a worker may already have checked
// those records against the previous marker.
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

// timer returns a channel that fires when the next check is due, or nil if none is needed.
func (u *upstream) timer() <-chan time.Time {
	if u.links == nil || !u.waiting && u.position() == u.read {
		return nil
	}
	return u.clock.After(max(0, u.next.Sub(u.clock.Now())))
}
