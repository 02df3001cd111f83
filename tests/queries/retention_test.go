package queries

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/stored/checkpoint"
)

// withRetention makes a manager enforce retention.
func withRetention(b *fakebus.Bus, results bus.Retention) func(*manage.ManagerConfig) {
	return func(c *manage.ManagerConfig) { c.Storage, c.Results = b.Storage(), results }
}

// feed appends records to the source, one batch a second, and has them processed.
func feed(t *testing.T, b *fakebus.Bus, from, to int, record func(i int) string) {
	t.Helper()
	for i := from; i < to; i++ {
		b.SetTime(int64(i) * 1000)
		querytest.Append(t, b, 0, record(i))
		time.Sleep(time.Second)
		synctest.Wait()
	}
}

func wantFirst(t *testing.T, b *fakebus.Bus, topic string, low, high log.Offset) {
	t.Helper()
	p, err := b.Partition(topic, 0)
	if err != nil || p.First < low || p.First > high {
		t.Errorf("%s begins at %d of %d, %v; want %d to %d", topic, p.First, p.Next, err, low, high)
	}
}

// TestResultsAreBounded: results, late rows and dead letters are each trimmed by age and by size, also across a
// restart. The limits come from the spec or from the node, and a spec can opt out of the node's limits.
func TestResultsAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{})
		node := withRetention(b, bus.Retention{MaxBytes: 1000})
		m := startManager(t, b, "one", node)
		plain := `{"name":%q,"source":{"topic":"in"},"select":{"a":"1 / a"}%s}`
		m.create(fmt.Sprintf(plain, "q", `,"results":{"ttl":"10s","max_bytes":0}`))
		m.create(fmt.Sprintf(plain, "sized", `,"results":{"ttl":null}`))
		m.create(fmt.Sprintf(plain, "ever", `,"results":{"max_bytes":0}`))
		record := func(i int) string { return fmt.Sprintf(`{"a":%d}`, i%2) } // every other one fails
		feed(t, b, 1, 101, record)
		for _, topic := range []func(string) string{output.Results.Topic, output.Dead.Topic} {
			wantFirst(t, b, topic("1"), 44, 46)
			wantFirst(t, b, topic("2"), 20, 49)
			wantFirst(t, b, topic("3"), 0, 0)
		}
		m.stop()
		m = startManager(t, b, "two", node)
		rows, err := fetchtest.Results(m.Logs, "q", 3, 2)
		if err != nil || rows.Skipped < 41 || rows.From != 3+log.Offset(rows.Skipped) || len(rows.Rows) != 2 || rows.Next != rows.From+2 {
			t.Errorf("%+v, %v", rows, err)
		}
		feed(t, b, 101, 141, record)
		wantFirst(t, b, output.Results.Topic("1"), 64, 66)
		if s := m.status("sized"); s.ResultsBytes == 0 || s.DeadBytes == 0 {
			t.Errorf("status %+v", s)
		}
		m.must(m.Changes.Pause)
		b.Pass(60_000)
		time.Sleep(2 * time.Second)
		wantFirst(t, b, output.Results.Topic("1"), 70, 70) // a paused query's rows grow old too
		m.stop()
	})
}

// TestSinksLoseNoTrimmedRow: rows that a sink has not written yet are kept despite the limits, and are trimmed
// afterwards.
func TestSinksLoseNoTrimmedRow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{})
		sinks := b.Sinks()
		var broken atomic.Bool
		appends := 0
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			if len(txn.Appends) == 0 || txn.Appends[0].Topic != "out" {
				return fakebus.Pass
			}
			switch appends++; {
			case broken.Load():
				return fakebus.Refused
			case appends%5 == 2:
				return fakebus.AppliedUnknown // the batch is continued by another pump
			}
			return fakebus.Pass
		})
		own := func(c *manage.ManagerConfig) { c.Sinks = sinks }
		bound := withRetention(b, bus.Retention{MaxBytes: 1})
		m := startManager(t, b, "one", own, bound)
		m.create(`{"name":"q","source":{"topic":"in"},"sink":{"topic":"out"}}`)
		record := func(i int) string { return fmt.Sprintf(`{"a":%d}`, i) }
		feed(t, b, 0, 20, record)
		wantFirst(t, b, output.Results.Topic("1"), 15, 19)
		first, _ := b.Partition(output.Results.Topic("1"), 0)
		broken.Store(true)
		feed(t, b, 20, 50, record)
		wantFirst(t, b, output.Results.Topic("1"), first.First, 21)
		m.stop()
		m = startManager(t, b, "two", own, bound)
		feed(t, b, 50, 60, record)
		wantFirst(t, b, output.Results.Topic("1"), first.First, 21)
		broken.Store(false)
		feed(t, b, 60, 80, record)
		time.Sleep(time.Minute)
		wantFirst(t, b, output.Results.Topic("1"), 70, 79)
		got := querytest.Records(t, b, "out", 0)
		for i, row := range got {
			if row != "-="+record(i) {
				t.Fatalf("row %d is %s", i, row)
			}
		}
		if len(got) != 80 {
			t.Errorf("%d of 80 rows", len(got))
		}
		m.stop()
	})
}

func TestResultsSpecs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ results, pointer, text string }{
		{`5`, "/results", "object"}, {`{"ttl":"x"}`, "/results/ttl", "duration"}, {`{"ttl":-1}`, "/results/ttl", "negative"},
		{`{"max_bytes":1.5}`, "/results/max_bytes", "integer"}, {`{"max_bytes":-1}`, "/results/max_bytes", "integer"},
		{`{"max_byte":1}`, "/results/max_byte", "max_bytes"},
	} {
		_, problems := plan.Names{}.Parse([]byte(`{"name":"q","source":{"topic":"in"},"results":` + c.results + `}`))
		if len(problems) != 1 || problems[0].Pointer != c.pointer || !strings.Contains(problems[0].Message, c.text) {
			t.Errorf("%s: %+v", c.results, problems)
		}
	}
	spec, problems := plan.Names{}.Parse([]byte(`{"name":"q","source":{"topic":"in"},"results":{"ttl":"7d","max_bytes":0}}`))
	if len(problems) > 0 || spec.Results != (bus.Retention{TTLMs: 7 * int64(24*60*60*1000), MaxBytes: bus.NoBound}) {
		t.Errorf("%+v, %v", spec.Results, problems)
	}
}

// TestUnfinishedRoundIsNotTrimmed: results are kept from the end of the last whole round on, with a view or without.
func TestUnfinishedRoundIsNotTrimmed(t *testing.T) {
	t.Parallel()
	for _, rest := range []string{
		`"select":{"a":"a"}`, `"group_by":["a"],"aggregate":{"n":"count()"},"emit":"changes","max_state_bytes":1000000`,
	} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{})
			m := startManager(t, b, "one", withRetention(b, bus.Retention{}))
			defer m.stop()
			m.create(`{"name":"q","source":{"topic":"in"},"results":{"ttl":"1m"},` + rest + `}`)
			feed(t, b, 1, 11, func(i int) string { return fmt.Sprintf(`{"a":%d}`, i) })
			if err := m.Changes.Pause(t.Context(), "q"); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			b.SetTime(1e6)
			for _, whole := range []log.Offset{4, 10} {
				saved, _, _ := checkpoint.Load(b, fakebus.DataShard, "1")
				saved.Whole = &whole
				saved.WithoutSource = saved.WithoutSource && strings.Contains(rest, "group_by") // the stream follows a source
				doc := bus.Doc{Key: checkpoint.Key("1"), Value: bus.EncodeDoc(saved)}
				if _, err := b.Transact(t.Context(), bus.Txn{Shard: fakebus.DataShard, Puts: []bus.Doc{doc}}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				wantFirst(t, b, output.Results.Topic("1"), whole, whole)
			}
		})
	}
}
