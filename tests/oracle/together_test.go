package oracle

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// TestOracleTogether runs random queries over one topic at the same time, so that they share decoded records. They begin,
// stop and continue at random moments, while the topic gets records and partitions. Each has to give what the oracle
// gives for it alone. LEAT_ORACLE_CASES and LEAT_SEED work as for TestOracle, but how the queries meet also
// depends on the scheduler: a seed that has failed once may take several runs to fail again.
func TestOracleTogether(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	debug.SetGCPercent(gcPercent)
	var compared atomic.Uint64
	eachCase(t, defaultCases/20, func(seed uint64) error {
		n, err := runTogether(t.Context(), seed)
		compared.Add(n)
		if err != nil {
			return fmt.Errorf("seed %d: %w\nrerun with: LEAT_SEED=%d LEAT_ORACLE_CASES=1 go test -run '^TestOracleTogether$' "+
				"-count=100 -failfast ./tests/oracle", seed, err, seed)
		}
		return nil
	})
	t.Logf("%d queries were compared", compared.Load())
}

// sharedTopic is a topic that several queries read at the same time.
type sharedTopic struct {
	*caseRun // feeds the topic
	queries  []*sharing

	mu         sync.Mutex
	deletes    bool
	feed       *feeding
	partitions int // that the topic has
	waiting    []*sharing
	running    sync.WaitGroup
	ctx        context.Context
}

// sharing is one of the queries.
type sharing struct {
	*sharedTopic
	id      string
	c       *Case
	plan    *plan.Plan
	held    *fakebus.Values
	options engine.Options
	feeds   *engine.Feeds
	jobs    int
	err     error // that ended the query

	mu    sync.Mutex
	calls int                // until the job is stopped
	stop  context.CancelFunc // of the job
	stops int                // how often it may still be stopped
	fails int                // how often reading may still fail
	skips bool               // records were deleted before the query read them
	ended bool               // the query has read everything
	ends  int                // partitions at whose end the job waits
	seen  progress
	luck  *rand.Rand // decides when the job is stopped, when reading fails and when time passes
}

// progress is what the checkpoints of a query have said.
type progress struct {
	generation int
	last       [][]standing
	starts     [2]map[int]int // by source: offset of the first record by partition
	marks      []sourceMark
	deleted    []hole
	err        error
}

// hole is a range of offsets that a query has skipped.
type hole struct{ source, partition, from, to int }

type sourceMark struct {
	source int
	Mark
}

const sharedName = "events"

// runTogether runs the queries of a seed, and returns how many were compared with the oracle.
func runTogether(ctx context.Context, seed uint64) (compared uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, testenv.Patience)
	defer cancel()
	s, err := newSharedTopic(ctx, seed)
	if err != nil {
		return 0, err
	}
	for s.begin() {
		s.running.Wait()
	}
	for _, q := range s.queries {
		if err := q.compare(); err != nil {
			return compared, fmt.Errorf("query %s: %w\n%s\n%+v", q.id, err, q.c.Query.JSON(), q.options)
		}
		compared++
	}
	return compared, nil
}

func newSharedTopic(ctx context.Context, seed uint64) (*sharedTopic, error) {
	g := newGenerator(seed, 9, leaves{})
	g.temper()
	g.crowd = false
	c := &Case{Seed: seed, Query: &Query{Topic: sharedName}}
	for p := range 1 + g.IntN(3) {
		c.Logs = append(c.Logs, g.log(p))
	}
	if g.chance(0.5) {
		c = InFormats(c)
	}
	schedule := &schedule{chunk: pick(g, 1, 5, 100), trouble: pick(g, 0, 0, 0.01, 0.05), troubles: 25, Rand: g.Rand}
	s := &sharedTopic{caseRun: &caseRun{Bus: fakebus.New(), c: c, s: schedule}, ctx: ctx,
		partitions: 1 + g.IntN(len(c.Logs)), deletes: g.chance(0.2)}
	if err := s.CreateTopic(sharedName, int32(s.partitions)); err != nil {
		return nil, err
	}
	names, register := s.names()
	cache := engine.NewFeeds(pick[int64](g, 0, 5000, 1<<20), nil, nil)
	for i := range 2 + g.IntN(6) {
		q := s.newQuery(g, i)
		q.feeds = cache
		spec := q.c.Query.JSON()
		if g.chance(0.1) {
			spec = bytes.Replace(spec, []byte("{"), []byte(`{"on_error":"stop",`), 1)
		}
		compiled, _, problems := names.Compile(ctx, spec)
		if problems.Fault() != nil {
			continue
		}
		q.plan = compiled
		s.queries = append(s.queries, q)
	}
	register()
	s.waiting = slices.Clone(s.queries)
	s.feed = s.newFeed()
	s.Watch(s.watch)
	s.Interfere(s.judge())
	for range g.IntN(1 + s.feed.total) {
		if err := s.grow(); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// newQuery makes a query over the records of g.
func (s *sharedTopic) newQuery(of *generator, number int) *sharing {
	g := *of
	seed := s.c.Seed*100 + uint64(number)
	g.Rand = rand.New(rand.NewPCG(seed, 10))
	g.window = pick(&g, 0, 0, 1+g.Int64N(1+40*g.step), g.window)
	g.join = g.chance(0.15)
	q := g.query()
	c := &Case{Seed: seed, Query: q, Logs: s.c.Logs, Schemas: s.c.Schemas}
	q.Topic, q.UntilEnd = sharedName, g.chance(0.6)
	q.emitIfEndless()
	if q.Join != nil {
		c.Left, q.Join.Topic = len(c.Logs), sharedName
	}
	if q.Lookups != nil {
		c.Held = g.held()
	}
	if !q.UntilEnd && (q.Window > 0 || q.Join != nil) && g.chance(0.3) {
		q.Idle = 1 + g.Int64N(1+20*g.step)
	}
	q.Changes = q.Window > 0 && g.chance(0.2)
	addExpressions(c)
	addCalendar(c)
	addTop(c)
	addDistinct(c)
	addJoinCalendar(c)
	q.setZone()
	one := &sharing{sharedTopic: s, id: fmt.Sprint("q", number), c: c, held: &fakebus.Values{}, options: newSchedule(c).options,
		stops: g.IntN(4), fails: pick(&g, 0, 0, 0, 3), luck: rand.New(rand.NewPCG(seed, 11))}
	(&caseRun{held: one.held}).hold(c)
	one.options.BatchRows, one.options.Backlog = pick(&g, 1, 3, 10, 40), pick(&g, 1, 10, 50)
	one.options.ReadBytes = pick(&g, 200, 1000, 5000, 20_000)
	one.options.GrowthCheck, one.options.FixedEpochs = time.Millisecond, false
	one.options.EpochInterval = pick(&g, time.Microsecond, time.Millisecond, time.Second)
	if s.deletes && (one.fails > 0 || s.s.trouble > 0) { // a job that dies needs the records since its last save
		one.options.SaveInterval = 0
	}
	return one
}

// grow appends some records or adds a partition. Sometimes it deletes the oldest records.
func (s *sharedTopic) grow() error {
	p := s.s.IntN(len(s.c.Logs))
	switch {
	case p >= s.partitions:
		s.partitions++
		return s.Grow(sharedName, int32(s.partitions))
	case s.deletes && s.s.IntN(10) == 0:
		return s.Trim(sharedName, int32(p), log.Offset(s.s.IntN(s.feed.next[p]+1)))
	}
	return s.feed.one(p)
}

// begin has one of the waiting queries run, and returns false if there is none.
func (s *sharedTopic) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.beginOne()
}

func (s *sharedTopic) beginOne() bool {
	if len(s.waiting) == 0 {
		return false
	}
	at := s.s.IntN(len(s.waiting))
	q := s.waiting[at]
	s.waiting = slices.Delete(s.waiting, at, at+1)
	s.running.Go(q.run)
	return true
}

// pass is called while a query works: sometimes the topic grows, and another query begins.
func (s *sharedTopic) pass() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.s.IntN(10) == 0 {
		s.beginOne()
	}
	if s.s.IntN(4) == 0 {
		return s.grow()
	}
	return nil
}

// run runs a job. If the job does not finish the query, another one continues later.
func (q *sharing) run() {
	ctx, stop := context.WithCancel(q.ctx)
	defer stop()
	q.mu.Lock()
	q.stop, q.ends, q.calls = stop, 0, -1
	if q.stops > 0 {
		q.stops--
		q.calls = 1 + q.luck.IntN(60)
	}
	q.mu.Unlock()
	q.jobs++
	options := q.options
	if options.ReadSeed != 0 {
		options.ReadSeed += uint64(q.jobs)
	}
	err := runRecovered(ctx, engine.Config{
		ID: q.id, Owner: fmt.Sprint(q.id, " ", q.jobs), Shard: fakebus.DataShard, Plan: q.plan, Topics: q, Docs: q,
		Values: q.held, Clock: promptClock{}, Options: options, Feeds: q.feeds, SkipDeleted: q.skips,
		Moments: &moments.Finder{Log: q.Bus, Topics: q, Docs: q},
	})
	q.skips = q.skips || fault.KindOf(err) == fault.OutOfRange
	q.mu.Lock()
	ended := q.ended
	q.mu.Unlock()
	switch {
	case err == nil, ended && errors.Is(err, context.Canceled):
		return
	case q.ctx.Err() != nil:
		q.err = errors.New("it was not finished in time")
	case !errors.Is(err, context.Canceled) && !errors.Is(err, fakebus.ErrKilled) && !fault.Retryable(err) &&
		fault.KindOf(err) != fault.Conflict && fault.KindOf(err) != fault.OutOfRange:
		q.err = err
	default:
		q.sharedTopic.mu.Lock()
		defer q.sharedTopic.mu.Unlock()
		q.waiting = append(q.waiting, q)
	}
}

func runRecovered(ctx context.Context, c engine.Config) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fakebus.ErrKilled
			if p != unreadable {
				err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
			}
		}
	}()
	return engine.NewJob(c).Run(ctx)
}

const unreadable = "the records cannot be read"

// Read fails a few times.
func (q *sharing) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	q.mu.Lock()
	fails := topic == sharedName && q.fails > 0 && q.luck.IntN(30) == 0
	panics := q.luck.IntN(2) == 0
	if fails {
		q.fails--
	}
	q.mu.Unlock()
	switch {
	case fails && panics:
		panic(unreadable)
	case fails:
		return log.Frames{}, fault.New(fault.Unavailable, "no_quorum", unreadable)
	}
	return q.Bus.Read(topic, p, from, maxBytes, buf)
}

// promptClock is a clock whose timers fire soon.
type promptClock struct{}

func (promptClock) Now() time.Time { return time.Now() }

func (promptClock) After(d time.Duration) <-chan time.Time {
	return time.After(min(d, 50*time.Microsecond))
}

// Partition is called before each step of the job.
func (q *sharing) Partition(topic string, p int32) (bus.Partition, error) {
	if topic == sharedName {
		if err := q.pass(); err != nil {
			return bus.Partition{}, err
		}
		q.mu.Lock()
		q.ends, q.calls = 0, q.calls-1
		if q.calls == 0 {
			q.stop()
		}
		q.mu.Unlock()
	}
	return q.Bus.Partition(topic, p)
}

// Wait stops an unbounded query that waits at the ends of all partitions.
func (q *sharing) Wait(topic string, p int32, after log.Offset) (<-chan struct{}, error) {
	if topic == sharedName && int(after) >= len(q.sharedTopic.c.Logs[p]) {
		q.mu.Lock()
		if q.ends++; q.ends == len(q.c.Logs)+q.c.Left {
			q.ended = true
			q.stop()
		}
		q.mu.Unlock()
	}
	return q.Bus.Wait(topic, p, after)
}

// Quiet moves log time forward now and then.
func (q *sharing) Quiet(ctx context.Context, topic string, p int32, spanMs int64) (leftMs int64, end log.Offset, err error) {
	q.mu.Lock()
	passes, ms := q.luck.IntN(4) == 0, q.luck.Int64N(2*spanMs)
	q.mu.Unlock()
	if passes {
		q.Pass(ms)
	}
	return q.Bus.Quiet(ctx, topic, p, spanMs)
}

// watch follows the checkpoints of all queries.
func (s *sharedTopic) watch(t bus.Txn) {
	for _, d := range t.Puts {
		for _, q := range s.queries {
			if d.Key == checkpoint.Key(q.id) {
				q.seen.add(d.Value)
			}
		}
	}
}

func (p *progress) add(checkpoint []byte) {
	var saved struct {
		Generation int `json:"generation"`
		Sources    []struct {
			Partitions []standing `json:"partitions"`
		} `json:"sources"`
	}
	if err := json.Unmarshal(checkpoint, &saved); err != nil {
		p.err = err
		return
	}
	for source, of := range saved.Sources {
		if p.starts[source] == nil {
			p.starts[source] = map[int]int{}
			p.last = append(p.last, nil)
		}
		for number, at := range of.Partitions {
			if number == len(p.last[source]) {
				p.starts[source][number] = at.Offset
				p.last[source] = append(p.last[source], standing{Offset: at.Offset, From: at.From})
			}
			before := p.last[source][number]
			if at.Idle != nil && (before.Idle == nil || *before.Idle != *at.Idle) {
				p.marks = append(p.marks, sourceMark{source, Mark{number, at.Idle.Offset, at.Idle.Watermark}})
			}
			if saved.Generation > p.generation && at.Offset > before.Offset {
				p.deleted = append(p.deleted, hole{source, number, before.Offset, at.Offset})
			} else if at.From > before.From {
				if before.Offset != before.From {
					p.err = fmt.Errorf("the start of partition %d has moved after it was read", number)
				}
				p.deleted = append(p.deleted, hole{source, number, before.Offset, at.From})
			}
			p.last[source][number] = at
		}
	}
	p.generation = saved.Generation
}

// compare compares the query with the oracle, which gets the records that the query had to read.
func (q *sharing) compare() error {
	if q.seen.err != nil {
		return q.seen.err
	}
	c, of := *q.c, *q.c.Query
	c.Query, c.Logs, c.Left = &of, nil, 0
	var first [2]int
	for source, partitions := range q.seen.last {
		first[source] = len(c.Logs)
		for p, at := range partitions {
			all := q.sharedTopic.c.Logs[p]
			if at.Stop != nil {
				all = all[:*at.Stop]
			}
			c.Logs = append(c.Logs, slices.Clone(all))
		}
	}
	for _, d := range q.seen.deleted {
		of := c.Logs[first[d.source]+d.partition]
		for i := d.from; i < min(d.to, len(of)); i++ {
			of[i].Deleted = true
		}
	}
	if of.Join != nil && of.UntilEnd && !slices.EqualFunc(c.Logs[:first[1]], c.Logs[first[1]:], sameLength) {
		return errors.New("the sides of the join end at different records")
	}
	of.Start = Start{Kind: "offset", Offsets: q.seen.starts[0]}
	if of.Join != nil {
		join := *of.Join
		join.Start = Start{Kind: "offset", Offsets: q.seen.starts[1]}
		of.Join, c.Left = &join, first[1]
	}
	var marks []Mark
	for _, m := range q.seen.marks {
		m.Partition += first[m.source]
		marks = append(marks, m.Mark)
	}
	got, err := observe(q.Bus, q.id)
	if err != nil {
		return err
	}
	want := Evaluate(&c, marks...)
	if fault.KindOf(q.err) == fault.Unprocessable {
		return stoppedRightly(&c, want, got, q.err)
	} else if q.err != nil {
		return q.err
	}
	return difference(&c, want, got)
}

func sameLength(a, b []Record) bool { return len(a) == len(b) }

// stoppedRightly checks a query that stops at the first row that fails.
func stoppedRightly(c *Case, want *Outcome, got *observed, err error) error {
	if len(slices.Concat(want.Dead...))+len(want.Failed) == 0 {
		return fmt.Errorf("no row fails, and the query ended with: %w", err)
	}
	rows := slices.Sorted(slices.Values(append(slices.Concat(want.ByPartition...), want.Rows...)))
	for _, row := range got.rows {
		i, found := slices.BinarySearch(rows, row)
		if !found && !c.Query.Changes {
			return fmt.Errorf("a row too many before the query ended: %s", row)
		} else if found {
			rows = slices.Delete(rows, i, i+1)
		}
	}
	return nil
}
