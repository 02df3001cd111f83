package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	. "leat/queries/sink"
	"leat/queries/stored/checkpoint"
)

var roundTests = map[string]func(*testing.T, *schema){
	"readers see whole rounds": testWholeRounds, "many refused rows in a round": testRefusedInRound,
	"a round that never ends": testUnfinishedRound, "sweep with the first round": testSweepInRound,
	"refill with a round": testRefillInRound,
}

// inRounds makes each later step that writes rows write them as one round.
func inRounds(_ *testing.T, r *rig) { r.rounds = true }

func plainRows(n int) []string {
	return numbered(n, func(i int) string { return fmt.Sprintf(`{"id":%d,"v":%d}`, i, i) })
}

// In these scripts, rounds have more rows than a batch.
var roundScripts = []script{
	{"columns change late in a round", wholeRows, []step{
		inRounds, write(append(plainRows(5000), `{"id":-1,"v":0.5,"w":"new"}`)...),
		gives("select count(*), min(v) filter (where id < 0), max(w) from out", "5001|0.5|new"),
	}},
	{"a column cannot change late in a round", wholeRows, []step{
		inRounds, write(`{"id":0,"v":1}`), sql("create view uses as select v from out"),
		write(append(plainRows(5000), `{"id":-1,"v":"five"}`)...), skips("does not fit the type bigint"),
		gives("select count(*) from out", "5000"),
	}},
	{"a round waits for a column", wholeRows, []step{
		inRounds, sql("create table out (id bigint primary key, v bigint)"),
		waits(`no column "w"`, append(plainRows(5000), `{"id":-1,"w":1}`)...), has(""), obey, write(),
		gives("select count(*) from out", "5001"),
	}},
	{"a unique value is given up late in a round", keyed("id", "v") + `,"on_error":"stop"`, []step{
		inRounds, sql("create table out (id bigint primary key, v bigint unique)"), write(`{"id":-1,"v":-1}`),
		write(slices.Concat([]string{`{"id":-2,"v":-1}`}, plainRows(5000), []string{`{"id":-1,"v":-2}`})...),
		gives("select * from out where id < 0 order by 1", "-2|-1; -1|-2"),
	}},
	{"a refused row stops the query with none of its round", keyed("id", "v") + `,"on_error":"stop"`, []step{
		inRounds, sql("create table out (id bigint primary key, v bigint check (v < 4500))"),
		func(t *testing.T, r *rig) {
			r.add(t, plainRows(5000))
			r.catchUp(t)
			if fault.KindOf(r.err) != fault.Unprocessable || !strings.Contains(r.err.Error(), "row 4500 ") {
				t.Fatal(r.err)
			}
		}, has(""),
	}},
}

// roundRig runs pumps over results whose checkpoint the test writes.
type roundRig struct {
	*rig
	*fakebus.Bus
	t      *testing.T
	onRead func(from log.Offset) error
}

func newRoundRig(t *testing.T, s *schema, query string) *roundRig {
	r := &roundRig{rig: newRig(t, s, query), t: t}
	r.Bus = r.bus
	r.endRound()
	return r
}

// endRound stores a checkpoint in which a round ends with the results so far.
func (r *roundRig) endRound() log.Offset {
	results, _ := r.Partition(output.Results.Topic("q1"), 0)
	doc := bus.Doc{Key: checkpoint.Key("q1"), Value: bus.EncodeDoc(checkpoint.Checkpoint{Whole: &results.Next})}
	if _, err := r.Transact(r.t.Context(), bus.Txn{Shard: fakebus.DataShard, Puts: []bus.Doc{doc}}); err != nil {
		r.t.Fatal(err)
	}
	return results.Next
}

func (r *roundRig) Whole() (*log.Offset, error) {
	return checkpoint.LoadWhole(r, fakebus.DataShard, "q1")
}
func (r *roundRig) Changed() <-chan struct{} { return r.DocsChanged(fakebus.DataShard) }

func (r *roundRig) Read(topic string, p int32, from log.Offset, most int, buf []byte) (log.Frames, error) {
	if r.onRead != nil {
		if err := r.onRead(from); err != nil {
			return log.Frames{}, err
		}
	}
	return r.Bus.Read(topic, p, from, most, buf)
}

func (r *roundRig) config() Config {
	return Config{
		ID: "q1", Name: "q", Shard: fakebus.DataShard, Sources: []string{"in"}, Sink: r.plan.Sinks[0], Logs: r, Docs: r,
		Rounds: r, Driver: r.connections, Clock: fasterClock(1), Healthy: func() {}, OnRefusal: DeadLetter,
		RowType: func(context.Context) (*codecs.Type, error) { return r.row, nil },
	}
}

// run runs pumps, one after the other, until the test ends.
func (r *roundRig) run(c Config) {
	ctx, stop := context.WithCancel(r.t.Context())
	var pumps sync.WaitGroup
	r.t.Cleanup(func() { stop(); pumps.Wait() })
	pumps.Go(func() {
		for ctx.Err() == nil {
			err := New(c).Run(ctx)
			if ctx.Err() == nil && !errors.Is(err, fakebus.ErrKilled) && !fault.Retryable(err) {
				r.t.Error(err)
				return
			}
		}
	})
}

// await waits until the sink has recorded that it has written the rows before an offset.
func (r *roundRig) await(end log.Offset) {
	testenv.Eventually(r.t, "the round is written", func() bool {
		p, _, _ := LoadProgress(r, nil, fakebus.DataShard, "q1", r.plan.Sinks[0])
		return p.Done == end
	})
}

// watch returns a function that returns the different results that a query has had whenever the sink read its log, and
// has then.
func (r *roundRig) watch(query string) func() string {
	var mu sync.Mutex
	var seen []string
	reader := session(r.t, r.address)
	look := func() string {
		mu.Lock()
		defer mu.Unlock()
		seen = slices.Compact(append(seen, reader.Query(r.t, query)))
		return strings.Join(seen, "; ")
	}
	r.onRead = func(log.Offset) error { look(); return nil }
	return look
}

// testWholeRounds: a table without a key gets 60,000 rows at once and each of them once, also if the sink loses its
// connection or ends in the middle. A round may end without further rows.
func testWholeRounds(t *testing.T, s *schema) {
	const n = 60_000
	r := newRoundRig(t, s, `"source":{"topic":"in"},"select":{"id":"id","v":"v"},"sink":{"postgres":"warehouse","table":"out"}`)
	s.Query(t, "create table out (id bigint, v bigint)")
	s.connect(t, s.address+"&application_name="+s.name)
	seen := r.watch("select count(*) from out")
	look, other, crashes := r.onRead, session(t, s.address), 0
	r.onRead = func(from log.Offset) error {
		if from > n/4 && crashes < 2 {
			if crashes++; crashes == 1 {
				return fakebus.ErrKilled
			}
			other.Query(t, "select pg_terminate_backend(pid) from pg_stat_activity where application_name = '"+s.name+"'")
		}
		return look(from)
	}
	r.add(t, plainRows(1))
	first := r.endRound()
	r.add(t, plainRows(n))
	r.run(r.config())
	r.await(first)
	seen()
	r.await(r.endRound())
	if got := seen(); got != "0; 1; 60001" || crashes != 2 {
		t.Errorf("after %d crashes, a reader has seen %s rows", crashes, got)
	}
}

// testRefusedInRound: more refused rows than fit beside the position become dead letters once each, although every
// other write of the progress is lost or has an unknown outcome.
func testRefusedInRound(t *testing.T, s *schema) {
	r := newRoundRig(t, s, keyed("id", "v"))
	s.Query(t, "create table out (id bigint primary key, v text check (v <> '7'))")
	r.Interfere(func(n int, txn bus.Txn) fakebus.Outcome {
		if len(txn.Appends) == 0 {
			return fakebus.Pass
		}
		return []fakebus.Outcome{fakebus.Refused, fakebus.AppliedUnknown, fakebus.Pass}[n%3]
	})
	r.run(r.config())
	for _, round := range []int{13_000, 9_000} {
		r.add(t, numbered(round, func(i int) string {
			if i%2 == 0 {
				return fmt.Sprintf(`{"id":%d,"v":"\u0000%d"}`, i, round)
			}
			return fmt.Sprintf(`{"id":%d,"v":"%d"}`, i, i%round)
		}))
		r.await(r.endRound())
	}
	dead := querytest.Records(t, r.Bus, output.Dead.Topic("q1"), 0)
	const want = 11_000 + 2 // the row that violates the check is in both rounds
	if all := len(dead); all != want || len(slices.Compact(slices.Sorted(slices.Values(dead)))) != want-1 {
		t.Errorf("%d dead letters, want %d different ones", all, want)
	}
	gives("select count(*) from out", "6499")(t, r.rig)
	gives("select count(*) > 2, max(json_array_length(refused)) < 1024 from leat_sinks", "t|t")(t, r.rig)
}

// testUnfinishedRound: the last rows of a version that a rebuild has replaced in the middle of a round are not written,
// and do not keep its log from being trimmed.
func testUnfinishedRound(t *testing.T, s *schema) {
	r := newRoundRig(t, s, keyed("id", "v"))
	r.add(t, plainRows(2))
	r.endRound()
	r.add(t, plainRows(3))
	c := r.config()
	c.End = 5
	for range 2 {
		if err := New(c).Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.await(5)
		has("0|0; 1|1")(t, r.rig)
	}
}

// oneSweep is the Sweeper of a query that has caught up with its first round.
type oneSweep struct {
	*roundRig
	earlier []Version
	done    chan int64
	down    error // of the shard of the earlier versions
}

func (s *oneSweep) Due() bool            { return s.earlier != nil }
func (s *oneSweep) Discarded() []Version { return nil }
func (s *oneSweep) Unreachable() error   { return s.down }

func (s *oneSweep) CaughtUp(context.Context) (log.Offset, bool) {
	whole, _ := s.Whole()
	return 0, *whole > 0 && s.down == nil
}

func (s *oneSweep) Versions(context.Context) (Version, []Version, error) {
	results, _ := s.Partition(output.Results.Topic("q1"), 0)
	whole, err := s.Whole()
	return s.version("q1", results.Next, *whole), s.earlier, err
}

func (s *oneSweep) version(id string, end, whole log.Offset) Version {
	return Version{
		ID: id, Shard: fakebus.DataShard, Sink: s.plan.Sinks[0], Results: output.Results.Range(id, 0, end), Whole: &whole,
		From: math.MinInt64,
	}
}

func (s *oneSweep) Done(_ context.Context, deleted int64) error {
	s.done <- deleted
	return nil
}

// testSweepInRound: the table goes from the last round of a run to the first one of the next. Rows of unfinished rounds
// count in neither run.
func testSweepInRound(t *testing.T, s *schema) {
	r := newRoundRig(t, s, keyed("id", "v"))
	s.Query(t, "create table out (id bigint primary key, v bigint unique); insert into out values (-1, 1), (-2, 2), (3, -3)")
	sweeper := &oneSweep{roundRig: r, done: make(chan int64, 1)}
	sweeper.earlier = []Version{sweeper.version("q0", 4, 3)}
	if err := output.Open(t.Context(), r, output.Results.Topic("q0"), fakebus.DataShard); err != nil {
		t.Fatal(err)
	}
	r.addTo(t, "q0", []string{`{"id":-1,"v":1}`, `{"id":-2,"v":2}`, `{"id":3,"v":-3}`, `-{"id":-1}`})
	progress := bus.Doc{Key: Keys("q0")[0], Value: []byte(`{"from":4,"end":4}`)}
	if _, err := r.Transact(t.Context(), bus.Txn{Shard: fakebus.DataShard, Puts: []bus.Doc{progress}}); err != nil {
		t.Fatal(err)
	}
	seen := r.watch("select count(*), min(id) from out")
	r.add(t, plainRows(5000))
	end := r.endRound()
	r.add(t, []string{`{"id":-2,"v":-2}`})
	c := r.config()
	c.Sweeper, sweeper.down = sweeper, errors.New("the shard is down")
	waiting := c
	waiting.Healthy = func() { t.Fatal("a sink that waits for the shard of the earlier run counts as healthy") }
	if err := New(waiting).Run(t.Context()); !errors.Is(err, sweeper.down) {
		t.Fatalf("got %v, want the reason for waiting", err)
	}
	sweeper.down = nil
	r.run(c)
	r.await(end)
	if deleted, got := <-sweeper.done, seen(); deleted != 2 || got != "3|-2; 5000|0" {
		t.Errorf("%d rows are deleted, and a reader has seen %s", deleted, got)
	}
	skips()(t, r.rig)
}

// testRefillInRound: an emptied table gets the next round together with the rows that have not changed.
func testRefillInRound(t *testing.T, s *schema) {
	r := newRoundRig(t, s, keyed("id", "v"))
	s.Query(t, "create table out (id bigint primary key, v bigint)")
	seen := r.watch("select count(*) from out")
	c := r.config()
	c.Sweeper, c.Owner = &oneSweep{roundRig: r, done: make(chan int64, 1)}, "q"
	r.run(c)
	r.add(t, plainRows(10))
	r.await(r.endRound())
	seen()
	s.Query(t, "truncate out")
	r.add(t, []string{`{"id":10,"v":10}`})
	r.await(r.endRound())
	if got := seen(); got != "0; 10; 0; 11" {
		t.Errorf("a reader has seen %s rows", got)
	}
}
