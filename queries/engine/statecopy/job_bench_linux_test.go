package statecopy

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"leat/dataflow/keyed"
	"leat/queries/engine"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// BenchmarkValuesOnDisk runs groups whose values take several times the memory of their query. Run it with
// -benchtime 1x.
func BenchmarkValuesOnDisk(b *testing.B) {
	const events, memory = 600_000, 4 << 20
	for _, c := range []struct {
		name, call     string
		groups, values int
	}{
		{"new", "count_distinct(v)", 10, 1 << 40},
		{"repeated", "count_distinct(v)", 10, events / 20},
		{"groups", "count_distinct(v)", 5000, 1 << 40},
		{"mode", "mode(v)", 10, 1 << 40},
	} {
		b.Run(c.name, func(b *testing.B) {
			random, rows := rand.New(rand.NewPCG(1, 2)), make([]string, events)
			for i := range rows {
				n := random.IntN(c.values)
				rows[i] = fmt.Sprintf(`{"k":%d,"v":"user-%016x"}`, random.IntN(c.groups), uint64(n)*0x9E3779B97F4A7C15)
			}
			spec := `{"name":"q","source":{"topic":"in","until":"end"},"group_by":["k"],"aggregate":{"x":"` + c.call +
				`"},"emit":"changes","max_state_bytes":"1GiB"}`
			for b.Loop() {
				runOnDisk(b, querytest.Bus(b, rows), spec, events, memory)
			}
		})
	}
}

// runOnDisk runs a query with a real copy, which has a cache of a quarter of the memory of the query.
func runOnDisk(b *testing.B, topics *fakebus.Bus, spec string, events int, memory int64) {
	copies := New(Config{
		Node: supervisor.Node{Logger: slog.New(slog.DiscardHandler)}, Topics: topics, Docs: topics, BufferBytes: memory,
		Stores: localstore.NewFolder(localstore.Config{Dir: b.TempDir(), MemoryBytes: memory / 4, OpenFiles: 256}),
	})
	defer copies.close(b.Context())
	var seeks atomic.Int64
	began := processorTime()
	must(b, engine.NewJob(engine.Config{
		ID: id, Owner: "test", Shard: fakebus.DataShard, Plan: querytest.Plan(b, topics, spec), Topics: topics, Docs: topics,
		Clock: querytest.Clock{}, Options: engine.Options{KeyedMemory: memory},
		HoldCopy: func() engine.Copy { return countedCopy{copies.Hold(id), &seeks} },
	}).Run(b.Context()))
	b.ReportMetric(float64(events)/(processorTime()-began).Seconds(), "events/core-s")
	b.ReportMetric(float64(seeks.Load())/float64(events), "seeks/event")
}

// countedCopy counts the seeks of its cursors.
type countedCopy struct {
	engine.Copy
	seeks *atomic.Int64
}

type countedCursor struct {
	keyed.Cursor
	seeks *atomic.Int64
}

func (c countedCopy) NewCursor() (keyed.Cursor, error) {
	cursor, err := c.Copy.NewCursor()
	return countedCursor{cursor, c.seeks}, err
}

func (c countedCursor) SeekPrefixGE(key []byte) bool {
	c.seeks.Add(1)
	return c.Cursor.SeekPrefixGE(key)
}
