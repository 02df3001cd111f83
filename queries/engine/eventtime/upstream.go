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

// When the sink of an upstream query writes a topic, some partitions may get few rows or none, and hold back the
// watermark. But the upstream query knows which rows are still to come. The job can therefore give such a partition an
// idle marker without a timeout, in three steps:
//
//  1. The job asks the upstream query for the earliest event time of any future row, and for the number of rows
//     computed so far. It caps that time at the highest event time that it has seen in the topic.
//  2. Once the sink has written those rows, the job notes the end offset of the partition.
//  3. Once the job has read up to that offset, it commits an idle marker with the time from step 1.
//
// If the upstream query writes its rows out of event-time order, only these markers move the input's watermark. Such an
// input is called guided. An input can become guided only when its query first starts, so the watermark never goes
// back. It stops being guided when the upstream query is gone or the job's state has become large.
//
// An input that reads an upstream query's results directly gets its markers in the same way, at that query's watermark.
//
// Invariants:
//
//  1. The three steps happen in this order, and with the same upstream query. Every row that is older than a marker
//     therefore lies before the marker's offset.
//  2. The offset noted in step 2 is not replaced until the job has read up to it. A partition therefore gets markers
//     even if it keeps growing.

// Writers finds the queries that write the topics of a job.
type Writers interface {
	// Writer returns the upstream query that writes the topic of the given input, or nil unless there is exactly one.
	// It returns the same value as long as that query is unchanged.
	Writer(ctx context.Context, source int) (Writer, error)
	// Progress returns the inputs of a query whose results the job reads, directly or indirectly, and how far that
	// query had got at its latest checkpoint. The results up to that checkpoint can be read on this node.
	Progress(ctx context.Context, of *spec.Writer) ([]plan.Source, checkpoint.Frontier, error)
}

// Writer is a query whose sink writes the topic of a source.
type Writer interface {
	// Unordered reports whether the rows may be out of order in event time, see plan.Upstream.
	Unordered() bool
	// Earliest returns, for each partition, a lower bound for the event times of the rows that the query has yet to
	// compute, or nil if no bound is known. No bound exceeds the parameter seen, which is the highest watermark that
	// the caller has derived from the topic's rows.
	Earliest(ctx context.Context, partitions int, seen dataflow.Time) ([]dataflow.Time, error)
	// Computed returns the number of rows that the query has computed. The count is at least as recent as the call.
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

	read     log.Offset // the sum of the read offsets of all partitions at the last poll
	waiting  bool       // keep polling even if no record arrives, because an upstream query may advance
	interval time.Duration
	next     time.Time
}

// link connects the partitions of one input to the upstream query that writes them.
type link struct {
	source   int // its index in Plan.Sources
	from, to int // the input's partitions are upstream.timed[from:to]
	writer   Writer
	bounds   []dataflow.Time // lower bounds on future event times, by partition; nil until they are fetched
	rows     log.Offset      // how many rows the sink must write before bounds is valid
}

// A watermarkBound guarantees that the rows of a partition at offsets >= from have event times >= watermark.
type watermarkBound struct {
	from      log.Offset
	watermark dataflow.Time
}

// follows reports whether the given input gets its idle markers from an upstream query. A topic with "idle_timeout"
// does not. Otherwise it depends on whether anything needs the watermark: an operator, or a downstream query.
//
// A grouping without windows counts too. It needs no watermark itself, but a query that reads its output topic does.
func (c *Config) follows(source int) bool {
	waits, _ := c.Plan.Waits()
	waits = waits || c.Plan.Window != nil && !c.Plan.Tables || c.ReaderWaits()
	from := &c.Plan.Sources[source]
	needsWriter := waits && from.IdleTimeout == 0 && !from.Apart && !from.FollowsLogTime()
	return c.Writers != nil && (from.Writer != nil || needsWriter)
}

// Guide sets Guided in the first checkpoint of a query, for each input whose upstream query writes rows out of
// event-time order. Only idle markers from that upstream query then move the input's watermark. Guide skips inputs with
// "max_out_of_orderness" or "allowed_lateness", because the user has stated how far their rows are out of order.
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

// release lets the event times of rows move the watermark of input l, even if only idle markers could move it so far.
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

// check polls the upstream queries, if it is time to. After an error, an input gets no new bound until the next poll.
//
// isLarge reports whether the job's state should stop growing. If so, inputs whose watermark only the upstream query
// could move switch to watermarks computed from their rows.
func (u *upstream) check(ctx context.Context, isLarge func() bool) {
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
		if u.timed[l.from].Guided && isLarge() {
			u.release(l)
		}
		if err := u.follow(ctx, l); err != nil {
			u.waiting = true
		}
	}
	u.next = u.clock.Now().Add(u.interval)
}

// follow asks the upstream query of l for a lower bound on the future event times in each partition. Once that query's
// sink has written the rows computed so far, follow stores the bounds, from which addMarkers makes idle markers.
func (u *upstream) follow(ctx context.Context, l *link) error {
	seen := dataflow.MinTime
	for i := l.from; i < l.to; i++ {
		seen = max(seen, u.Times[i].Reached(i))
	}
	if u.timed[l.from].Source.Writer != nil { // the input is a query's results, so its watermark needs no cap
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

// noteEnds stores each event-time bound in l.bounds with its partition's current end offset, from which it applies. An
// earlier bound is kept until the job has read up to its offset. Otherwise the job might never reach any bound of a
// growing partition.
func (u *upstream) noteEnds(l *link) error {
	for p, bound := range l.bounds {
		r := u.timed[l.from+p]
		if r.bound != nil && r.Next < r.bound.from {
			continue
		}
		at, err := u.topics.Partition(r.Topic, r.Partition)
		if err != nil {
			return err
		}
		r.bound = &watermarkBound{from: at.End(), watermark: bound} // End includes rows withheld by an open transaction
	}
	l.bounds = nil
	return nil
}

// addMarkers adds an idle marker for each partition that has been read up to the offset from which its watermarkBound
// applies. If event times of rows also move the partition's watermark, the marker waits until no records are unread,
// because a worker may already have checked those records for lateness against the previous marker.
func (u *upstream) addMarkers(markers []*checkpoint.IdleMarker) ([]*checkpoint.IdleMarker, error) {
	for i, r := range u.timed {
		if r.bound == nil || r.Next < r.bound.from || r.bound.watermark <= u.Times[i].Watermark(i) {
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
		markers[i] = &checkpoint.IdleMarker{Offset: r.Next, Watermark: r.bound.watermark}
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
