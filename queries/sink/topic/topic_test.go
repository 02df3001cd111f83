package topic_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/sinktest"
	. "leat/queries/sink"
	"leat/queries/sink/topic"
)

// TestSemantics09Sinks: whatever fails at whatever write, each row is in the topic
// once, in the partition of its source row, in order. In the shard of the query, records are copied.
func TestSemantics09Sinks(t *testing.T) {
	t.Parallel()
	for _, shard := range []uint64{bus.MetaShard, fakebus.DataShard} {
		t.Run(fmt.Sprint("shard ", shard), func(t *testing.T) {
			t.Parallel()
			testTopicSink(t, shard)
		})
	}
}

func testTopicSink(t *testing.T, shard uint64) {
	seed := testenv.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	outcomes := []fakebus.Outcome{
		fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown, fakebus.Refused,
		fakebus.KillBefore, fakebus.KillAfter, fakebus.KillDelayed,
	}
	var mu sync.Mutex
	calls := 0
	judge := func(int) fakebus.Outcome {
		mu.Lock()
		defer mu.Unlock()
		if calls++; calls <= 2 { // whatever the seed, there are three pumps
			return fakebus.KillAfter
		}
		if r.IntN(2) == 0 {
			return outcomes[r.IntN(len(outcomes))]
		}
		return fakebus.Pass
	}
	rows := [][]string{nil, nil, nil}
	for i := range 60_000 {
		p := r.IntN(2) * r.IntN(3) // skewed
		rows[p] = append(rows[p], fmt.Sprintf(`{"a":%d,"k":"%d"}`, i, i%11))
	}
	b := querytest.Bus(t, rows...)
	spec := `{"name":"q","source":{"topic":"in","until":"end"},"filter":"a % 3 != 0","sink":{"topic":"out","key":"k"}}`
	sinktest.RunQuery(t, b, querytest.Plan(t, b, spec), engine.Options{ReadSeed: seed | 1})
	if err := b.CreateTopicIn(shard, "out", 3); err != nil {
		t.Fatal(err)
	}
	sinks := b.Sinks()
	copies := 0
	b.Interfere(func(call int, txn bus.Txn) fakebus.Outcome {
		if txn.Copy != nil {
			copies++
		}
		return judge(call)
	})
	sinks.Interfere(judge)
	if pumps := sinktest.PumpAll(t, b, querytest.Plan(t, b, spec).Sinks[0], topic.Driver{Topics: sinks}, sinktest.Nothing); pumps < 3 {
		t.Errorf("only %d pumps: nothing was tested", pumps)
	}
	if (copies > 0) != (shard == fakebus.DataShard) {
		t.Errorf("%d transactions copied records", copies)
	}
	for p := range rows {
		var want []string
		for _, row := range rows[p] {
			var a, k int
			if _, err := fmt.Sscanf(row, `{"a":%d,"k":"%d"}`, &a, &k); err != nil {
				t.Fatal(err)
			}
			if a%3 != 0 {
				want = append(want, fmt.Sprintf("%d=%s", k, row))
			}
		}
		if got := querytest.Records(t, b, "out", int32(p)); !slices.Equal(got, want) {
			t.Errorf("partition %d: %d records, want %d", p, len(got), len(want))
		}
	}
}

// TestPumpsAtOnce: an owner that does not know it has been replaced doubles nothing.
func TestPumpsAtOnce(t *testing.T) {
	t.Parallel()
	var rows []string
	for i := range 40_000 {
		rows = append(rows, fmt.Sprintf(`{"a":%d}`, i))
	}
	b := querytest.Bus(t, rows)
	spec := `{"name":"q","source":{"topic":"in","until":"end"},"sink":{"topic":"out"}}`
	sinktest.RunQuery(t, b, querytest.Plan(t, b, spec), engine.Options{})
	sinks := b.Sinks()
	if err := b.CreateTopic("out", 1); err != nil {
		t.Fatal(err)
	}
	sink := querytest.Plan(t, b, spec).Sinks[0]
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() { sinktest.PumpAll(t, b, sink, topic.Driver{Topics: sinks}, sinktest.Nothing) })
	}
	all.Wait()
	got := querytest.Records(t, b, "out", 0)
	for i, row := range got {
		if row != "-="+rows[i] {
			t.Fatalf("record %d is %s", i, row)
		}
	}
	if len(got) != len(rows) {
		t.Errorf("%d records, want %d", len(got), len(rows))
	}
}

// TestSinkOutlivesItsKeys: no row comes twice if the topic has forgotten the idempotency keys of the
// last batch, also of a sink that other versions have begun.
func TestSinkOutlivesItsKeys(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	outcomes := []fakebus.Outcome{
		fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown, fakebus.Refused,
		fakebus.KillBefore, fakebus.KillAfter, fakebus.KillDelayed,
	}
	const n = 40_000
	rows := make([]string, n)
	for i := range rows {
		rows[i] = fmt.Sprintf(`{"a":%d}`, i)
	}
	b := querytest.Bus(t, rows)
	spec := `{"name":"q","source":{"topic":"in","until":"end"},"sink":{"topic":"out"}}`
	sinktest.RunQuery(t, b, querytest.Plan(t, b, spec), engine.Options{})
	sinks := b.Sinks()
	to := querytest.Plan(t, b, spec).Sinks[0]
	appends, transactions := 0, 0
	sinks.Interfere(func(int) fakebus.Outcome {
		appends++
		return fakebus.Pass
	})
	// Release 0.1 has appended three batches, and has recorded only the range of the last one.
	out, err := sinks.CreateTopic(t.Context(), "out", 1)
	if err != nil {
		t.Fatal(err)
	}
	for from := 0; from < 3000; from += 1000 {
		a := bus.Append{Topic: "out", IdempotencyKey: fmt.Sprintf("$results/q1/%d-%d", from, from+1000)}
		for _, row := range rows[from : from+1000] {
			a.Block.Add(nil, []byte(row))
		}
		if _, err := sinks.Append(t.Context(), a); err != nil {
			t.Fatal(err)
		}
	}
	progress := bus.Doc{
		Key: ProgressKey("q1", to.Log), Value: fmt.Appendf(nil, `{"topic":"out","topic_id":%d,"from":2000,"end":3000}`, out.ID),
	}
	if _, err := b.Transact(t.Context(), bus.Txn{Shard: fakebus.DataShard, Puts: []bus.Doc{progress}}); err != nil {
		t.Fatal(err)
	}
	b.Interfere(func(int, bus.Txn) fakebus.Outcome {
		if transactions++; transactions == 1 { // records that the batch of the old version is done
			return fakebus.Pass
		}
		sinks.ForgetKeys()
		if r.IntN(2) == 0 {
			return outcomes[r.IntN(len(outcomes))]
		}
		return fakebus.Pass
	})
	sinktest.PumpAll(t, b, to, topic.Driver{Topics: sinks}, sinktest.Nothing)
	got := querytest.Records(t, b, "out", 0)
	for i := range min(n, len(got)) {
		if got[i] != "-="+rows[i] {
			t.Fatalf("record %d is %s", i, got[i])
		}
	}
	if len(got) != n || appends != 4 {
		t.Errorf("%d records, want %d; %d appends under a key, want 4", len(got), n, appends)
	}
	b.Interfere(nil)
	if err := topic.DeletePositions(t.Context(), b, fakebus.DataShard, "q1"); err != nil {
		t.Fatal(err)
	}
	if left := b.Stored(bus.MetaShard, "sink-position/"); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

// TestPumpIsFenced: what the next batch is, only one of two pumps gets to say.
func TestPumpIsFenced(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"a":1}`, `{"a":2}`})
	spec := `{"name":"q","source":{"topic":"in","until":"end"},"sink":{"topic":"out"}}`
	sinktest.RunQuery(t, b, querytest.Plan(t, b, spec), engine.Options{})
	var pumps [2]Writer
	for i := range pumps {
		pumps[i] = sinktest.Config(b, querytest.Plan(t, b, spec).Sinks[0], topic.Driver{Topics: b.Sinks()}, sinktest.Nothing).NewWriter()
		if err := pumps[i].Open(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := pumps[0].Write(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	if err := pumps[1].Write(t.Context(), 2); fault.KindOf(err) != fault.Conflict {
		t.Errorf("the second pump: %v", err)
	}
	querytest.WantRows(t, "out", querytest.Records(t, b, "out", 0), `-={"a":1}`)
}

// TestWithdrawnInATopic: a row is withdrawn by a record of its key without a value.
func TestWithdrawnInATopic(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`})
	spec := `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"emit":"changes","having":"n < 2","sink":{"topic":"out","key":"k"},` +
		`"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()","s":"sum(v)"}}`
	got := sinktest.RunQuery(t, b, querytest.Plan(t, b, spec), engine.Options{EpochRows: 1, BatchRows: 1, FixedEpochs: true})
	querytest.WantRows(t, "results", got.Results, `{"k":"a","n":1,"s":null,"window_start":0,"window_end":10}`,
		`{"k":"a","n":null,"s":null,"window_start":0,"window_end":10,"withdrawn":true}`)
	sinktest.PumpAll(t, b, querytest.Plan(t, b, spec).Sinks[0], topic.Driver{Topics: b.Sinks()}, sinktest.Nothing)
	if got := querytest.Records(t, b, "out", 0); len(got) != 2 || got[0] != `a={"k":"a","n":1,"s":null,"window_start":0,"window_end":10}` || got[1] != "a=" {
		t.Errorf("the topic has %q", got)
	}
}
