package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/fakebus"
	"leat/queries/querytest"
)

// TestLoansGiveTheResultsOfOneWorker: rows, late rows, dead letters and counters do not depend on how many workers
// share the batches of a partition, on which nodes compute portions or fail, or on where portions and epochs end.
func TestLoansGiveTheResultsOfOneWorker(t *testing.T) {
	t.Parallel()
	seed := testenv.Seed(t)
	for name, spec := range map[string]string{
		"tumbling": sharedSpec,
		"hopping":  strings.Replace(sharedSpec, `{"tumbling":30}`, `{"hopping":30,"every":12}`, 1),
	} {
		for _, partitions := range []int{1, 3} {
			t.Run(fmt.Sprint(name, partitions), func(t *testing.T) {
				t.Parallel()
				random := rand.New(rand.NewPCG(seed, seed))
				var logs [][]string
				for range partitions {
					rows := randomRows(random, 6000)
					for i, row := range rows {
						rows[i] = strings.ReplaceAll(row, `"v":"text"`, `"v":true`) // a dead letter of sum(v)
					}
					logs = append(logs, rows)
				}
				run := func(o Options, peers *querytest.Peers) Trial {
					b := querytest.Bus(t, logs...)
					got, err := RunTrial(t.Context(), withPeers(trialConfig(b, querytest.Plan(t, b, spec), o), peers), nil)
					if err != nil {
						t.Fatal(err)
					}
					checkConservation(t, got)
					return got
				}
				want := run(Options{Workers: 1}, &querytest.Peers{})
				if len(want.Results) < 1000 || len(want.Late) < 100 || len(want.DeadLetters) < 100 {
					t.Fatalf("%d results, %d late rows and %d dead letters show nothing",
						len(want.Results), len(want.Late), len(want.DeadLetters))
				}
				for nodes := range 4 {
					peers := &querytest.Peers{Nodes: nodes, Seed: random.Uint64(), Trouble: 0.3}
					o := Options{
						Workers: max(1, 2-nodes) + random.IntN(3), Backlog: 1, BatchRows: 20 + random.IntN(100), ReadBytes: 500 + random.IntN(8000),
						EpochRows: 200 + random.IntN(3000),
					}
					if compareTrials(t, run(o, peers), want); t.Failed() {
						t.Fatalf("seed %d, %+v", seed, o)
					}
				}
			})
		}
	}
}

// withPeers lets other nodes compute. Their tasks end after some batches.
func withPeers(c Config, peers *querytest.Peers) Config {
	there := Config{Plan: c.Plan, Topics: c.Topics, Clock: new(ticking), Options: c.Options}
	peers.Work = func(ctx context.Context, task []byte) ([]byte, error) { return Compute(ctx, there, task) }
	c.Peers = peers
	return c
}

// ticking is a clock that moves on by a millisecond whenever it is read.
type ticking struct {
	querytest.Clock
	ms atomic.Int64
}

func (c *ticking) Now() time.Time { return time.UnixMilli(c.ms.Add(1)) }

// everywhere is another node that keeps all partitions, as this one does.
type everywhere struct{ *querytest.Peers }

func (everywhere) Keepers(string, int32) ([]string, bool) { return []string{"other"}, true }

// TestAllAggregatesOfAnotherNode: every aggregate that allows it comes back from another node, also with more values
// than the entry of a group holds. The state with these results is saved whole: the job dies after each epoch.
func TestAllAggregatesOfAnotherNode(t *testing.T) {
	t.Parallel()
	const spec = `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"group_by":["k"],` +
		`"window":{"tumbling":1000000},"aggregate":{"n":"count()","s":"sum(v / 3)","a":"avg(v)","d":"count_distinct(v)",` +
		`"ad":"approx_count_distinct(v)","p":"percentile(v, 90)","ap":"approx_percentile(v, 50)","m":"mode(v % 11)",` +
		`"top":"top_k(v % 7, 3)","most":"max_k(v, 2)","least":"min_k(v, 2)","set":"collect_set(v % 5)"}}`
	logs := make([][]string, 2)
	for i := range 4 * 12_000 {
		logs[i%2] = append(logs[i%2], fmt.Sprintf(`{"t":%d,"k":%t,"v":%d}`, i, i%100 == 0, i))
	}
	b := querytest.Bus(t, logs...)
	want := runTrial(t, b, spec, Options{Workers: 1})

	b = querytest.Bus(t, logs...)
	b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
		if len(txn.Puts) > 0 && len(txn.Appends) > 0 {
			return fakebus.KillAfter
		}
		return fakebus.Pass
	})
	c := trialConfig(b, querytest.Plan(t, b, spec), Options{Workers: 1, Backlog: 1, EpochRows: 12_000})
	there, peers := c, &querytest.Peers{}
	peers.Work = func(ctx context.Context, task []byte) ([]byte, error) { return Compute(ctx, there, task) }
	c.Peers = everywhere{peers}
	got, err := RunTrial(t.Context(), c, func(err error) bool { return errors.Is(err, fakebus.ErrKilled) })
	if err != nil {
		t.Fatal(err)
	}
	querytest.WantRows(t, "results", got.Results, stringsOf(want.Results)...)
	if peers.Computed.Load() == 0 || got.Runs == 1 {
		t.Errorf("%d tasks in %d runs show nothing", peers.Computed.Load(), got.Runs)
	}
}

// TestLentPartitionsStayLevel: the job takes a portion only when its partitions are behind in event time. If it took
// them earlier, it would leave its own partitions for the end, and the two nodes would work one after the other.
func TestLentPartitionsStayLevel(t *testing.T) {
	t.Parallel()
	const spec = `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"window":{"tumbling":100},` +
		`"aggregate":{"n":"count()"}}`
	const partitions, records, batchRows = 48, 600, 8
	var rows []string
	for i := range records {
		rows = append(rows, fmt.Sprintf(`{"t":%d}`, i))
	}
	b := querytest.Bus(t, slices.Repeat([][]string{rows}, partitions)...)
	var widest log.Offset
	b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
		var c Checkpoint
		if len(txn.Puts) > 0 && json.Unmarshal(txn.Puts[0].Value, &c) == nil && len(c.Sources) > 0 {
			least, most := log.Offset(records), log.Offset(0)
			for _, p := range c.Sources[0].Partitions {
				least, most = min(least, p.Offset), max(most, p.Offset)
			}
			widest = max(widest, most-least)
		}
		return fakebus.Pass
	})
	o := Options{Workers: 1, Backlog: 1, BatchRows: batchRows, EpochRows: 1000}
	c := trialConfig(b, querytest.Plan(t, b, spec), o)
	there, peers := c, &querytest.Peers{}
	there.Clock = patient{}
	peers.Work = func(ctx context.Context, task []byte) ([]byte, error) { return Compute(ctx, there, task) }
	c.Peers = everywhere{peers}
	if _, err := RunTrial(t.Context(), c, nil); err != nil {
		t.Fatal(err)
	}
	if peers.Computed.Load() == 0 || widest == 0 || widest > 2*portionBatches*batchRows {
		t.Errorf("with %d tasks, partitions were up to %d records apart", peers.Computed.Load(), widest)
	}
}

// elsewhere is another node that keeps all partitions, of which this one has none.
type elsewhere struct{ *querytest.Peers }

func (elsewhere) Keepers(string, int32) ([]string, bool) { return []string{"other"}, false }

// TestNodeThatFailsEveryTask: the job reads the partition itself, instead of asking again and again.
func TestNodeThatFailsEveryTask(t *testing.T) {
	t.Parallel()
	rows := randomRows(testenv.Rand(t), 500)
	want := runTrial(t, querytest.Bus(t, rows), sharedSpec, Options{Workers: 1})
	b := querytest.Bus(t, rows)
	c := trialConfig(b, querytest.Plan(t, b, sharedSpec), Options{Workers: 1, Backlog: 1})
	var tasks atomic.Int64
	c.Clock, c.Peers = patient{}, elsewhere{&querytest.Peers{Work: func(context.Context, []byte) ([]byte, error) {
		tasks.Add(1)
		return nil, errors.New("overloaded")
	}}}
	got, err := RunTrial(t.Context(), c, nil)
	if err != nil {
		t.Fatal(err)
	}
	if compareTrials(t, got, want); tasks.Load() != 1 {
		t.Errorf("the node got %d tasks", tasks.Load())
	}
}

// patient is a clock on which no wait ends.
type patient struct{ querytest.Clock }

func (patient) After(time.Duration) <-chan time.Time { return nil }

// TestNodeThatHangs: the job spends little of its time waiting for tasks that time out.
func TestNodeThatHangs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ awaited, least, most time.Duration }{
		{awaited: 0, least: borrowPause / 2, most: 2 * borrowPause},
		{awaited: 3 * time.Second, least: 30 * time.Second, most: 2 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := &borrower{busy: true, awaited: c.awaited}
			b.ended(&task{by: b}, bubbleClock{})
			if time.Sleep(c.least); b.isFree() {
				t.Errorf("after a wait of %v, the node gets another task within %v", c.awaited, c.least)
			}
			if time.Sleep(c.most - c.least); !b.isFree() {
				t.Errorf("after a wait of %v, the node gets no task within %v", c.awaited, c.most)
			}
		})
	}
}
