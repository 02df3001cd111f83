package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

const (
	faultPartitions = 3
	faultGroup      = "g"
)

// TestFaultsKill repeatedly kills a node under load with SIGKILL and restarts it, while a stateless and a windowed
// query run. Every acknowledged record has to be in the log exactly once, and the results of the queries have to match
// the log.
func TestFaultsKill(t *testing.T) {
	t.Parallel()
	rounds := intFromEnv(t, "LEAT_FAULT_ROUNDS", 3)
	f := &faults{dir: t.TempDir(), rand: testenv.Rand(t), history: newHistory(), windows: map[string]int64{}}
	f.start(t)
	f.prepare(t)
	for round := range rounds {
		f.work(t, round)
		f.restart(t)
		if err := f.history.check(f.readAll(t)); err != nil {
			t.Fatalf("round %d: %v\nthe log of the server:\n%s", round, err, f.server.Logs)
		}
		f.checkCommits(t)
	}
	f.checkQueries(t)
	t.Logf("summary: R1, R23 SIGKILL of a lone node with queries: %d rounds, %d records sent, %d acknowledged, 0 lost, 0 doubled", rounds, len(f.history.sent), len(f.history.acks))
	if exit, took := f.server.Terminate(t); exit != exitOK {
		t.Errorf("the last end: exit %d after %s", exit, took)
	}
}

func intFromEnv(t *testing.T, name string, otherwise int) int {
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		t.Fatalf("%s=%s is not a number", name, text)
	}
	return n
}

// faults is the state of a fault test across its rounds.
type faults struct {
	dir     string
	rand    *rand.Rand
	history *history
	server  *nodetest.Node
	clock   atomic.Int64 // steps of event time
	serial  atomic.Int64
	pending []*keyed         // for each idempotent producer, the record that it still has to retry
	windows map[string]int64 // of each key of the namespace, the start of the last window seen
	stale   string           // describes a key that returned an older row, if any did
}

// keyed is a record with an idempotency key that is not acknowledged yet.
type keyed struct {
	key, value string
	partition  int
}

func (f *faults) start(t *testing.T) { f.server = start(t, f.dir) }

func (f *faults) prepare(t *testing.T) {
	c := nodetest.Dial(t, f.server.URL)
	c.MustPost(t, "/broker/topics", map[string]any{"name": "events", "partitions": faultPartitions})
	c.MustStart(t, []byte(evenSpec))
	c.MustStart(t, []byte(perKey))
	f.pending = make([]*keyed, 2)
}

// restart restarts the node. At random, it also kills it during startup.
func (f *faults) restart(t *testing.T) {
	for f.rand.IntN(3) == 0 {
		c := launch(t, f.dir)
		select {
		case <-c.First:
		case <-time.After(time.Duration(f.rand.IntN(600)) * time.Millisecond):
		}
		c.Kill()
	}
	f.start(t)
}

// work loads the server and kills it at a random moment.
func (f *faults) work(t *testing.T, round int) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	c := nodetest.Dial(t, f.server.URL)
	worker := func(run func(context.Context, *nodetest.Client, *rand.Rand) error) {
		r := rand.New(rand.NewPCG(f.rand.Uint64(), f.rand.Uint64()))
		wg.Go(func() {
			for ctx.Err() == nil && run(ctx, c, r) == nil {
			}
		})
	}
	for range 4 {
		worker(f.single)
	}
	for i := range f.pending {
		worker(func(ctx context.Context, c *nodetest.Client, r *rand.Rand) error { return f.repeat(ctx, c, r, i) })
	}
	worker(f.lines)
	worker(f.commit)
	worker(f.watch)
	before := f.serial.Load()
	testenv.Succeeds(t, "the load gets going", func() error {
		if f.serial.Load() < before+500 {
			return errors.New("too few records yet")
		}
		return nil
	})
	<-time.After(time.Duration(f.rand.IntN(1200)) * time.Millisecond)
	f.server.Kill()
	cancel()
	wg.Wait()
	f.history.mu.Lock()
	t.Logf("round %d: %d values sent, %d acknowledged", round, len(f.history.sent), len(f.history.acks))
	f.history.mu.Unlock()
}

// value returns a unique record. One in a hundred is not JSON.
func (f *faults) value(r *rand.Rand) string {
	id := f.serial.Add(1)
	if r.IntN(100) == 0 {
		return fmt.Sprintf("bad %d", id)
	}
	e := event{ID: strconv.FormatInt(id, 10), K: "k" + strconv.Itoa(r.IntN(7)), V: int64(r.IntN(1000))}
	e.T = 1_700_000_000_000 + f.clock.Add(5) - int64(r.IntN(400))
	if r.IntN(20) == 0 {
		e.T -= int64(r.IntN(10_000))
	}
	text, err := json.Marshal(e)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// single produces one record, without retrying.
func (f *faults) single(ctx context.Context, c *nodetest.Client, r *rand.Rand) error {
	value, partition := f.value(r), r.IntN(faultPartitions)
	f.history.send(value, false)
	return f.produce(ctx, c, value, partition, "")
}

func (f *faults) produce(ctx context.Context, c *nodetest.Client, value string, partition int, key string) error {
	q := url.Values{"partition": {strconv.Itoa(partition)}}
	if key != "" {
		q.Set("idempotency_key", key)
	}
	body, err := c.Call(ctx, client.Request{Method: http.MethodPost, Path: "/broker/topics/events/produce", Query: q, Body: []byte(value)})
	if err != nil {
		return err
	}
	var done struct {
		Offset *int64 `json:"offset"`
	}
	if err := json.Unmarshal(body, &done); err != nil || done.Offset == nil {
		return errors.Join(err, errors.New("no offset"))
	}
	f.history.acknowledged(value, position{partition, *done.Offset})
	return nil
}

// repeat retries one record with an idempotency key, across kills, until it is acknowledged. Sometimes it then sends
// the record once more.
func (f *faults) repeat(ctx context.Context, c *nodetest.Client, r *rand.Rand, i int) error {
	k := f.pending[i]
	if k == nil {
		value := f.value(r)
		k = &keyed{key: fmt.Sprintf("key-%d-%d", i, f.serial.Load()), value: value, partition: r.IntN(faultPartitions)}
		f.pending[i] = k
		f.history.send(value, true)
	}
	if err := f.produce(ctx, c, k.value, k.partition, k.key); err != nil {
		return err
	}
	if r.IntN(3) == 0 {
		if err := f.produce(ctx, c, k.value, k.partition, k.key); err != nil {
			return err
		}
	}
	f.pending[i] = nil
	return nil
}

// lines produces a batch.
func (f *faults) lines(ctx context.Context, c *nodetest.Client, r *rand.Rand) error {
	partition := r.IntN(faultPartitions)
	values := make([]string, 1+r.IntN(200))
	for i := range values {
		values[i] = f.value(r)
		f.history.send(values[i], false)
	}
	body, err := c.Call(ctx, client.Request{
		Method: http.MethodPost, Path: "/broker/topics/events/produce-ndjson",
		Query: url.Values{"partition": {strconv.Itoa(partition)}}, Body: []byte(strings.Join(values, "\n")),
	})
	if err != nil {
		return err
	}
	var done struct {
		First *int64 `json:"first_offset"`
		Count int    `json:"count"`
	}
	if err := json.Unmarshal(body, &done); err != nil || done.First == nil || done.Count != len(values) {
		return errors.Join(err, errors.New("not the answer to the batch"))
	}
	for i, value := range values {
		f.history.acknowledged(value, position{partition, *done.First + int64(i)})
	}
	return nil
}

// commit commits a random offset, which may be below the group's current one.
func (f *faults) commit(ctx context.Context, c *nodetest.Client, r *rand.Rand) error {
	partition := r.IntN(faultPartitions)
	body, err := c.Post(ctx, "/broker/commit", map[string]any{
		"topic": "events", "group": faultGroup, "partition": partition, "offset": r.Int64N(f.serial.Load() + 1),
	})
	if err != nil {
		return err
	}
	var done struct {
		Committed int64 `json:"committed_offset"`
	}
	if err := json.Unmarshal(body, &done); err != nil {
		return err
	}
	f.history.recordCommit(partition, done.Committed)
	return nil
}

// readAll reads every partition whole.
func (f *faults) readAll(t *testing.T) [][]string {
	t.Helper()
	c := nodetest.Dial(t, f.server.URL)
	log := make([][]string, faultPartitions)
	for p := range log {
		var err error
		if log[p], err = readPartition(t.Context(), c, "events", p); err != nil {
			t.Fatal(err)
		}
	}
	return log
}

// checkCommits checks that the group's committed offsets are not below those that were acknowledged.
func (f *faults) checkCommits(t *testing.T) {
	t.Helper()
	c := nodetest.Dial(t, f.server.URL)
	for p := range faultPartitions {
		body, err := c.Get(t.Context(), client.Path("broker", "consume", "events", faultGroup, strconv.Itoa(p)), url.Values{"limit": {"1"}})
		if err != nil {
			t.Fatal(err)
		}
		var page struct {
			Committed *int64 `json:"committed_offset"`
		}
		if err := json.Unmarshal(body, &page); err != nil {
			t.Fatal(err)
		}
		if page.Committed != nil {
			f.history.recordCommit(p, *page.Committed)
		} else if _, was := f.history.group[p]; was {
			t.Errorf("the commit of partition %d is gone", p)
		}
	}
	if len(f.history.moved) > 0 {
		t.Fatal(f.history.moved[0])
	}
}

// checkQueries compares the rows of the queries with those of the log.
func (f *faults) checkQueries(t *testing.T) {
	t.Helper()
	log := f.readAll(t)
	want := evaluate(log)
	c := nodetest.Dial(t, f.server.URL)
	even := c.AwaitRows(t, "even", want.evenRows.In)
	keys := c.AwaitRows(t, "per_key", want.keyRows.In)
	got := resultRows(t, c, "even", len(want.even))
	slices.Sort(got)
	if err := compareRows("even", want.even, got); err != nil {
		t.Error(err)
	}
	if err := compareRows("per_key", want.keys, resultRows(t, c, "per_key", len(want.keys))); err != nil {
		t.Error(err)
	}
	f.checkSinks(t, c, want)
	if even.Rows != want.evenRows {
		t.Errorf("even counts %+v, not %+v", even.Rows, want.evenRows)
	}
	if keys.Rows != want.keyRows {
		t.Errorf("per_key counts %+v, not %+v", keys.Rows, want.keyRows)
	}
	if len(want.even) == 0 || len(want.keys) == 0 || want.keyRows.Late == 0 || want.keyRows.Dead == 0 {
		t.Errorf("the load shows too little: %+v; %+v", want.evenRows, want.keyRows)
	}
	t.Logf("even: %+v", even.Rows)
	t.Logf("per_key: %+v", keys.Rows)
}

// resultRows reads all rows of a query, once there are at least that many.
func resultRows(t *testing.T, c *nodetest.Client, query string, atLeast int) []string {
	t.Helper()
	var rows []string
	testenv.Succeeds(t, "the rows of "+query, func() error {
		page, err := c.Queries().Rows(t.Context(), query, client.Results, 0, 0)
		if err != nil {
			return err
		}
		rows = rows[:0]
		if len(page.Rows) < atLeast {
			return fmt.Errorf("%d of %d", len(page.Rows), atLeast)
		}
		for _, row := range page.Rows {
			rows = append(rows, string(row))
		}
		return nil
	})
	return rows
}
