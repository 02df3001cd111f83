package eventtime

import (
	"context"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// When the sink of an upstream query writes a topic, some partitions may get few rows or none, and hold back the
// watermark. But the upstream query knows which rows are still to come. The job can therefore give such a partition an
// idle marker without a timeout, in three phases:
//
//  1. The job asks the upstream query for the earliest event time of any future row, and for the number of rows
//     computed so far. The job caps that time at the highest watermark derived from the topic's rows.
//  2. Once the sink has written the computed rows, the job records the end offset of the partition.
//  3. Once the job has read up to that offset, it commits an idle marker with the time from phase 1.
//
// An input is called guided if only these markers advance its watermark, and its rows do not. This mode is for upstream
// queries that write rows out of event-time order. An input can become guided only when the downstream query first
// starts, because a later change could lower the watermark. An input stops being guided when the upstream query is gone
// or the job's state exceeds its soft limit.
//
// An input that reads an upstream query's results directly gets its markers in the same way. Those markers carry the
// upstream query's watermark.
//
// Invariants:
//
//  1. The three phases happen in this order, and with the same upstream query. Every row that is older than a marker
//     therefore lies before the marker's offset.
//  2. The offset recorded in phase 2 is not replaced until the job has read up to it. A partition therefore gets
//     markers even if it keeps growing.

// Writers finds the upstream queries that write a job's input topics.
type Writers interface {
	// Writer returns the upstream query that writes the topic of the given input, or nil unless there is exactly one.
	// It returns the same value as long as that query is unchanged.
	Writer(ctx context.Context, source int) (Writer, error)
	// Progress returns the inputs of a direct or indirect upstream query, and its progress as of its latest checkpoint.
	// The results up to that checkpoint can be read on this node.
	Progress(ctx context.Context, writer *spec.Writer) ([]plan.Source, checkpoint.Frontier, error)
	// AppendedTopics returns the topics whose append times are event times of an upstream query's results.
	AppendedTopics(ctx context.Context, writer *spec.Writer) ([]string, error)
}

// Writer is an upstream query whose sink writes one of the job's input topics.
type Writer interface {
	// Unordered reports whether the rows may be out of order in event time, see plan.Upstream.
	Unordered() bool
	// Earliest returns a lower bound on the event times of the query's future rows in each partition, or nil if no bound
	// is known. No bound exceeds maxWatermark, the highest watermark that the caller has derived from the topic's rows.
	Earliest(ctx context.Context, partitions int, maxWatermark dataflow.Time) ([]dataflow.Time, error)
	// Computed returns the number of rows that the query has computed. The count is never stale: it is at least the count
	// at the start of the call.
	Computed(ctx context.Context) (log.Offset, error)
	// Written reports whether the sink has written the given number of rows to the topic, and local reads can see them.
	Written(ctx context.Context, rows log.Offset) (bool, error)
}

// The minimum and maximum interval between polls of an upstream query. Polling backs off while there is no progress.
const (
	minWriterCheck = 200 * time.Millisecond
	maxWriterCheck = 2 * time.Second
)

// upstream derives idle markers from the progress of the queries that write the job's input topics.
type upstream struct {
	*timedSources
	writers Writers // finds the upstream queries; may be nil
	topics  bus.Topics
	clock   bus.Clock
	links   []link

	read     log.Offset // the sum of the read offsets of all partitions at the last poll
	waiting  bool       // true if an upstream query may advance, so polling must go on even if no record arrives
	interval time.Duration
	next     time.Time
}

// link connects the partitions of one input to the upstream query that writes them.
type link struct {
	source   int // the input's index in Plan.Sources
	from, to int // the input's partitions are upstream.timed[from:to]
	writer   Writer
	bounds   []dataflow.Time // lower bounds on future event times, by partition; nil until they are fetched
	// rows is the number of rows that the upstream query's sink must write before the event-time bounds are valid.
	rows log.Offset
}

// A watermarkBound guarantees that the rows of a partition at offsets >= from have event times >= watermark.
type watermarkBound struct {
	from      log.Offset
	watermark dataflow.Time
}

// follows reports whether the given input gets its idle markers from an upstream query. That is always true for an
// input that reads a query's results directly. For a topic, two conditions must hold: the input has no "idle_timeout",
// and an operator or a downstream query needs the watermark.
//
// A GROUP BY without windows counts as such an operator, because a query that reads its output topic may need the
// watermark.
func (c *Config) follows(source int) bool {
	waits, _ := c.Plan.Waits()
	waits = waits || c.Plan.Window != nil && !c.Plan.Tables || c.Downstream.WaitForWatermark()
	from := &c.Plan.Sources[source]
	needsWriter := waits && from.IdleTimeout == 0 && !from.Apart && !from.FollowsLogTime()
	return c.Writers != nil && (from.Writer != nil || needsWriter)
}

// Guide marks inputs as guided in cp, a query's first checkpoint. Only idle markers advance the watermark of a guided
// input; its rows do not. An input is marked if its upstream query writes rows out of event-time order. Guide skips
// inputs with "max_out_of_orderness" or "allowed_lateness", because the user has already bounded their disorder.
func (t *Tracker) Guide(ctx context.Context, cp *checkpoint.Checkpoint) {
	c := &t.config
	for i := range cp.Sources {
		if !c.follows(i) || c.Plan.Sources[i].WatermarkDelay() > 0 {
			continue
		}
		w, _ := c.Writers.Writer(ctx, i) // ignore errors, so that the job starts even if the upstream shard is down
		for p := range cp.Sources[i].Partitions {
			cp.Sources[i].Partitions[p].Guided = w != nil && w.Unordered()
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

// release lets the rows of input l advance its watermark again, by clearing Guided. While Guided is set, only idle
// markers advance the watermark.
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

// check polls the upstream queries if a poll is due. After an error, an input gets no new event-time bound until the
// next poll.
//
// isLarge reports whether the job's state exceeds its soft limit. If so, check clears Guided for all inputs. Rows then
// advance the watermarks too, which lets the operators free state.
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

// follow polls the upstream query of l for a lower bound on the future event times in each partition. The bounds become
// valid once that query's sink has written all rows computed so far. follow then stores them for addMarkers.
func (u *upstream) follow(ctx context.Context, l *link) error {
	seen := dataflow.MinTime
	for i := l.from; i < l.to; i++ {
		seen = max(seen, u.Times[i].Reached(i))
	}
	if u.timed[l.from].Source.Writer != nil {
		// The input reads the upstream query's results directly, so it adopts that query's watermark uncapped.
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
	// Set a timeout, because the calls below could block while the upstream query's shard has no leader.
	ctx, stop := context.WithTimeout(ctx, maxWriterCheck)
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

// raisesWatermark reports whether the event-time bounds would raise the watermark of any unfinished partition of input
// l.
func (u *upstream) raisesWatermark(l *link, bounds []dataflow.Time) bool {
	for p, bound := range bounds {
		if i := l.from + p; !u.timed[i].Finished() && bound > u.Times[i].Watermark(i) {
			return true
		}
	}
	return false
}

// noteEnds pairs each event time in l.bounds with its partition's current end offset, and stores the pair as the
// partition's watermarkBound. It keeps the previous pair until the job has read up to that pair's offset. Otherwise a
// partition that keeps growing might never get an idle marker.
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
		// The end offset includes records that readers cannot see yet because of an open transaction.
		r.bound = &watermarkBound{from: at.End(), watermark: bound}
	}
	l.bounds = nil
	return nil
}

// addMarkers adds an idle marker for each partition that has been read up to the offset of its watermarkBound.
//
// If rows also advance the partition's watermark (Guided is false), the job must have read the partition to its end.
// The reason is that a worker may already have checked the remaining records for lateness against the old marker.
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
