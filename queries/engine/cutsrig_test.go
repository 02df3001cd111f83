package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/internal/feeds"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	tablestore "leat/queries/source/store"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// bankShard has the topics of the sources in these tests. The queries are in another shard.
const bankShard = fakebus.DataShard + 1

// bankRig has a source "bank" with the tables a and b, whose rows are {"id", "v"}, and runs queries over them.
type bankRig struct {
	*fakebus.Bus
	*bankSource
	t         *testing.T
	options   Options
	feeds     *feeds.Cache
	writers   spec.Pinned       // the queries so far
	described spec.PinnedTables // topics whose records have the types of a table
	aligns    bool              // the job aligns its inputs at moments
	adapt     func(*Job)        // called with each job that is started from now on; may be nil

	onRead atomic.Pointer[func()] // called once, before the next read of a table
	moved  atomic.Bool            // the topics of the source seem to be in the next shard
	looks  atomic.Int64           // calls of Partition

	mu      sync.Mutex
	queries map[string]*bankQuery
}

// bankSource writes the tables of a source.
type bankSource struct {
	t       *testing.T
	w       *tablestore.Writer
	a, b    *tablestore.TableWriter
	clockMs int64
}

// bankQuery is a query whose job is started again when it fails.
type bankQuery struct {
	*bankRig
	name     string
	plan     *plan.Plan
	stop     func()
	jobs     int
	activity atomic.Pointer[activity.Activity]
	// These are guarded by bankRig.mu.
	wholes  []log.Offset // of all checkpoints
	results log.Offset
	partial int // checkpoints whose results end within a round
}

func withBank(t *testing.T, test func(r *bankRig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &bankRig{Bus: fakebus.New(), t: t, queries: map[string]*bankQuery{}}
		r.bankSource = r.source("bank")
		r.Watch(r.noteCheckpoint)
		test(r)
	})
}

func (r *bankRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// source creates a source whose tables have not been copied.
func (r *bankRig) source(name string) *bankSource {
	topics := []string{name + ".a", name + ".b"}
	for _, topic := range topics {
		_, err := r.CreateOwned(r.t.Context(), topic, bankShard)
		r.check(err)
	}
	w, err := tablestore.Open(r.t.Context(), tablestore.Config{
		Source: name, Shard: bankShard, Tables: topics, Topics: r.Bus, Docs: r.Bus, Logger: slog.New(slog.DiscardHandler),
	})
	r.check(err)
	r.t.Cleanup(w.Close)
	return &bankSource{t: r.t, w: w, a: w.Tables()[0], b: w.Tables()[1], clockMs: 1}
}

func (s *bankSource) put(table *tablestore.TableWriter, id, v int) {
	at := time.UnixMilli(s.clockMs).UTC().Format(time.RFC3339Nano)
	table.Put(log.Headers(nil).Append([]byte(tablestore.HeaderTime), []byte(at)), fmt.Append(nil, id),
		fmt.Appendf(nil, `{"id":%d,"v":%d}`, id, v))
}

func (s *bankSource) describe(state tablestore.State, tables ...*tablestore.TableWriter) {
	for _, table := range tables {
		table.Describe(tablestore.Table{Name: "public." + table.Table().Topic[len("bank."):], State: state})
	}
}

// mark stores a part of a transaction, and commit the rest. Neither waits for the queries.
func (s *bankSource) mark()   { s.flush(s.w.Mark(nil)) }
func (s *bankSource) commit() { s.flush(s.w.Commit(nil, s.clockMs)) }

func (s *bankSource) flush(err error) {
	if err = errors.Join(err, s.w.Flush()); err != nil {
		s.t.Error(err)
	}
}

// copied stores the first copy: the ids below n, each with 100 in both tables.
func (s *bankSource) copied(n int) {
	for id := range n {
		s.put(s.a, id, 100)
		s.put(s.b, id, 100)
	}
	s.describe(tablestore.Following, s.a, s.b)
	s.commit()
}

func (r *bankRig) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if !strings.HasPrefix(topic, "$") {
		if before := r.onRead.Swap(nil); before != nil {
			(*before)()
		}
	}
	return r.Bus.Read(topic, p, from, maxBytes, buf)
}

func (r *bankRig) Partition(topic string, p int32) (bus.Partition, error) {
	r.looks.Add(1)
	at, err := r.Bus.Partition(topic, p)
	if at.Shard == bankShard && r.moved.Load() {
		at.Shard++
	}
	return at, err
}

// noteCheckpoint is called with each transaction that is applied.
func (r *bankRig) noteCheckpoint(t bus.Txn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, doc := range t.Puts {
		q := r.queries[strings.TrimPrefix(doc.Key, checkpoint.Key(""))]
		if q == nil {
			continue
		}
		for _, a := range t.Appends {
			if a.Topic == output.Results.Topic(q.name) {
				q.results += log.Offset(a.Block.Count)
			}
		}
		doc.Version = 1
		saved, err := bus.DecodeDoc[checkpoint.Checkpoint](doc)
		switch {
		case saved.Whole == nil && !slices.ContainsFunc(q.plan.Sources, func(s plan.Source) bool { return s.Cuts }):
		case err != nil || saved.Whole == nil:
			r.t.Errorf("a checkpoint of %s has no Whole: %v", q.name, err)
		case *saved.Whole > q.results || len(q.wholes) > 0 && *saved.Whole < q.wholes[len(q.wholes)-1]:
			r.t.Errorf("%s has Whole %d after %v, with %d results", q.name, *saved.Whole, q.wholes, q.results)
		default:
			q.wholes = append(q.wholes, *saved.Whole)
			if *saved.Whole < q.results {
				q.partial++
			}
		}
	}
}

// query starts a query. It may read those before it.
func (r *bankRig) query(name, fields string) *bankQuery {
	r.t.Helper()
	body := fmt.Appendf(nil, `{"name":%q,%s}`, name, fields)
	p, _, problems := plan.Names{Topics: r, Others: r.writers, Tables: r.described}.Compile(r.t.Context(), body)
	if len(problems) > 0 {
		r.t.Fatal(problems)
	}
	w := p.AsWriter()
	w.ID, r.writers = name, slices.Clip(r.writers)
	r.writers = append(r.writers, w)
	q := &bankQuery{bankRig: r, name: name, plan: p, stop: func() {}}
	r.mu.Lock()
	r.queries[name] = q
	r.mu.Unlock()
	r.t.Cleanup(func() { q.stop() })
	q.start()
	return q
}

// start replaces the job of the query, and returns when the new one is at rest.
func (q *bankQuery) start() {
	q.stop()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	c := Config{
		ID: q.name, Shard: fakebus.DataShard, Plan: q.plan, Topics: q.bankRig, Docs: q.Bus, Clock: querytest.BubbleClock{},
		Options: q.options, Feeds: q.feeds, Report: func(a activity.Activity) { q.activity.Store(&a) },
	}
	if q.aligns {
		c.Moments = &moments.Finder{Log: q.Bus, Topics: q.bankRig, Docs: q.Bus}
	}
	local := &fakebus.Copy{Bus: q.Bus, ID: q.name}
	if q.options.KeyedMemory > 0 {
		c.HoldCopy = func() Copy { return local }
	}
	adapt := q.adapt
	go func() {
		defer close(ended)
		for {
			q.jobs++
			c.Owner = fmt.Sprint("job", q.jobs)
			j := NewJob(c)
			if adapt != nil {
				adapt(j)
			}
			err := j.Run(ctx)
			if err == nil || ctx.Err() != nil {
				return
			}
			if !errors.Is(err, fakebus.ErrKilled) && !fault.Retryable(err) && !bus.IsFenced(err) {
				q.bankRig.t.Error(err)
				return
			}
		}
	}()
	q.stop = func() { cancel(); <-ended }
	synctest.Wait()
}

func (q *bankQuery) checkpoint() checkpoint.Checkpoint {
	synctest.Wait()
	saved, _, err := checkpoint.Load(q.Bus, fakebus.DataShard, q.name)
	q.check(err)
	return saved
}

// states returns the rows at the end of each round that has changed them, sorted and joined by spaces.
func (q *bankQuery) states() (all []string) {
	synctest.Wait()
	q.mu.Lock()
	wholes := slices.Compact(slices.Clone(q.wholes))
	q.mu.Unlock()
	rows, from := map[string]string{}, log.Offset(0)
	for _, whole := range wholes {
		state := q.apply(rows, from, whole)
		if whole > 0 {
			all = append(all, strings.Join(state, " "))
		}
		from = whole
	}
	return slices.Compact(all)
}

// apply changes rows, which are by identity, as a range of the results does. It returns the rows after that, sorted.
func (q *bankQuery) apply(rows map[string]string, from, to log.Offset) []string {
	var buf []byte
	_, err := output.Scan(q.Bus, output.Results.Topic(q.name), from, to, 0, &buf, func(_ log.Offset, values, keys [][]byte) {
		for i := range values {
			if id, withdrawn := output.IdentityOf(keys[i]); withdrawn {
				delete(rows, string(id))
			} else {
				rows[string(id)] = string(values[i])
			}
		}
	})
	q.check(err)
	return slices.Sorted(maps.Values(rows))
}

// want compares all states so far, and checks that the query has written nothing else.
func (q *bankQuery) want(states ...string) {
	q.bankRig.t.Helper()
	querytest.WantRows(q.bankRig.t, "states of "+q.name, q.states(), states...)
	whole := *q.checkpoint().Whole
	q.mu.Lock()
	defer q.mu.Unlock()
	if whole != q.results {
		q.bankRig.t.Errorf("%s is at rest with Whole %d and %d results", q.name, whole, q.results)
	}
}

func (q *bankQuery) wantWait(want activity.CutWait) {
	q.bankRig.t.Helper()
	synctest.Wait()
	if q.activity.Load().Cut != want {
		q.bankRig.t.Errorf("%s waits for %+v, want %+v", q.name, q.activity.Load().Cut, want)
	}
}
