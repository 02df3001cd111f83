package engine

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

const foldSpec = `{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":2,"until":"end"},` +
	`"group_by":["k"],"window":{"hopping":30,"every":12},"aggregate":{"s":"sum(v)","a":"avg(v)","d":"stddev(v)",` +
	`"f":"first(x)","l":"last(x)","m":"max_by(x, v)","u":"count_distinct(x)","p":"percentile(v, 75)","c":"collect(x)"}}`

const sessionSpec = `{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":40,"until":"end"},` +
	`"group_by":["k"],"window":{"session":9},"aggregate":{"n":"count()","s":"sum(v)","a":"avg(v)","d":"stddev(v)","l":"last(x)"}}`

const sharedSpec = `{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":20,"until":"end"},` +
	`"group_by":["k"],"window":{"tumbling":30},"aggregate":{"n":"count()","s":"sum(v)","far":"sum(v * 1e300 + v / 3)","a":"avg(v / 7)",` +
	`"u":"count_distinct(x)"}}`

// pausing lets other goroutines go first at random when a partition is read.
type pausing struct {
	*fakebus.Bus
	seed uint64
}

func (b pausing) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	r := rand.New(rand.NewPCG(b.seed, uint64(from)<<8|uint64(p)))
	for range r.IntN(4) * r.IntN(200) {
		runtime.Gosched()
	}
	return b.Bus.Read(topic, p, from, maxBytes, buf)
}

// TestSemantics05And07Cores: results, late rows, dead letters and counters are the same
// bytes on any number of cores and workers, whichever of them is slow, and whether or not records
// are read ahead. It is not parallel: GOMAXPROCS is of the
// whole process.
func TestSemantics05And07Cores(t *testing.T) {
	testenv.Slow(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	const seed = 11
	r := rand.New(rand.NewPCG(seed, seed))
	var logs [][]string
	for range 5 {
		rows := randomRows(r, 3000)
		for i, row := range rows { // foldSpec takes numbers only
			rows[i] = strings.ReplaceAll(row, `"v":"text"`, `"v":0.1`)
		}
		logs = append(logs, rows)
	}
	for _, spec := range []string{sharedSpec, foldSpec, randomSpec, sessionSpec, statelessSpec} {
		var want Trial
		for i, c := range []struct{ procs, workers, backlog int }{
			{1, 1, 0}, {1, 2, 1}, {2, 2, 0}, {2, 4, 300}, {8, 3, 1}, {8, 8, 1},
		} {
			runtime.GOMAXPROCS(c.procs)
			b := querytest.Bus(t, logs...)
			config := trialConfig(b, querytest.Plan(t, b, spec),
				Options{Workers: c.workers, BatchRows: 100, EpochRows: 1500, ReadBytes: 3000, Backlog: c.backlog})
			if i > 0 {
				config.Topics = pausing{b, seed + uint64(i)}
			}
			got, err := RunTrial(t.Context(), config, nil)
			if err != nil {
				t.Fatal(err)
			}
			checkConservation(t, got)
			if spec == statelessSpec {
				slices.SortFunc(got.Results, func(x, y json.RawMessage) int { return bytes.Compare(x, y) })
			}
			if i == 0 {
				want = got
				continue
			}
			compareTrials(t, got, want)
			if t.Failed() {
				t.Fatalf("seed %d, %d cores, %d workers; rerun: go test ./queries/engine -run TestSemantics05And07Cores",
					seed, c.procs, c.workers)
			}
		}
		if len(want.Results) < 1000 || len(want.Late) == 0 && spec != statelessSpec {
			t.Fatalf("%d results, %d late rows: the case shows nothing", len(want.Results), len(want.Late))
		}
	}
}

// TestDeadLettersOfAllPartitionsHaveRoom: if every row of all partitions becomes a dead letter at
// the same time, no transaction is too large, whatever the sizes of the records.
func TestDeadLettersOfAllPartitionsHaveRoom(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, size := range map[string]int{"small": 20, "medium": 3000, "huge": 1<<20 - 200} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const lanes = 8
			rows := min(6000, 4<<20/size)
			var logs [lanes][]string
			for i := range rows * lanes {
				row := fmt.Sprintf(`{"t":1,"k":"a","v":"%s"}`, strings.Repeat("x", size))
				logs[i%lanes] = append(logs[i%lanes], row)
			}
			b := querytest.Bus(t, logs[:]...)
			for _, spec := range []string{
				`{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"window":{"tumbling":10},"aggregate":{"s":"sum(v)"}}`,
				`{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"select":{"s":"v * 2"}}`,
				`{"name":"q","source":{"topic":"in","event_time":"t","until":"end"}}`,
			} {
				config := trialConfig(b, querytest.Plan(t, b, spec), Options{Workers: lanes})
				config.ID = fmt.Sprint("q", len(spec))
				got, err := RunTrial(t.Context(), config, nil)
				if err != nil {
					t.Fatal(err)
				}
				checkConservation(t, got)
				if n := int64(rows * lanes); got.Rows.In != n || got.Rows.DeadLettered+got.Rows.Out != n {
					t.Errorf("rows %+v, want %d", got.Rows, n)
				}
			}
			if b.BiggestTxn() >= maxTxnBytes {
				t.Errorf("a transaction of %d bytes", b.BiggestTxn())
			}
		})
	}
}

// TestPartitionsHaveTheirOwnEpochs: without state, output of a partition for which there is no
// room goes to the next epoch. The checkpoint in between does not count these rows as read.
func TestPartitionsHaveTheirOwnEpochs(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var logs [4][]string
	for i := range 12_000 {
		logs[i%4] = append(logs[i%4], fmt.Sprintf(`{"t":%d,"k":"%d","v":"%s"}`, i, i, strings.Repeat("x", 1000)))
	}
	const spec = `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"}}`
	b := querytest.Bus(t, logs[:]...)
	r := rand.New(rand.NewPCG(3, 3))
	kills := 0
	b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
		if len(txn.Appends) > 0 && r.IntN(2) == 0 && kills < 6 {
			kills++
			return fakebus.KillAfter
		}
		return fakebus.Pass
	})
	config := trialConfig(b, querytest.Plan(t, b, spec), Options{Workers: 4, FixedEpochs: true})
	got, err := RunTrial(t.Context(), config, func(err error) bool { return errors.Is(err, fakebus.ErrKilled) })
	if err != nil {
		t.Fatal(err)
	}
	var sorted, want []string
	for _, row := range got.Results {
		sorted = append(sorted, string(row))
	}
	want = slices.Concat(logs[:]...)
	slices.Sort(sorted)
	slices.Sort(want)
	if !slices.Equal(sorted, want) || kills < 3 {
		t.Errorf("%d results, %d kills", len(sorted), kills)
	}
	for _, logs := range logs { // each partition in its order
		at := 0
		for _, row := range got.Results {
			if at < len(logs) && logs[at] == string(row) {
				at++
			}
		}
		if at < len(logs) {
			t.Errorf("row %s is out of order", logs[at])
		}
	}
}

// panicky panics when a partition is read.
type panicky struct {
	*fakebus.Bus
	partition int32
}

func (b panicky) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if topic == "in" && p == b.partition {
		panic(fmt.Sprint("broken ", p))
	}
	return b.Bus.Read(topic, p, from, maxBytes, buf)
}

// TestWorkerPanicReachesTheJob: whoever runs a job can recover what goes wrong in any of
// its goroutines.
func TestWorkerPanicReachesTheJob(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"t":1}`}, []string{`{"t":1}`}, []string{`{"t":1}`})
	for _, p := range []int32{0, 2} {
		var logged strings.Builder
		options := Options{Workers: 3, Logger: slog.New(slog.NewTextHandler(&logged, nil))}
		config := trialConfig(b, querytest.Plan(t, b, countSpec), options)
		config.Topics = panicky{b, p}
		config.ID = fmt.Sprint("q", p)
		got := func() (cause any) {
			defer func() { cause = recover() }()
			return NewJob(config).Run(t.Context())
		}()
		if got != fmt.Sprint("broken ", p) {
			t.Errorf("the run ended with %v", got)
		}
		if !strings.Contains(logged.String(), "panicky.Read") {
			t.Errorf("the log lacks the stack of the panic: %s", &logged)
		}
	}
}
