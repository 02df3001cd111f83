package running

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
	"leat/operators/internal/operatortest"
)

// TestContinuesFromTheStateLog: the results are the same if the state is only kept as release 0.3 keeps it. That
// release reads running groups as sessions, so groups with a time to live pass through those at each restart.
func TestContinuesFromTheStateLog(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 2*len(aggregates.Functions)) {
		t.Run(fmt.Sprint("stream ", seed), func(t *testing.T) {
			s := newStreamRun(t, seed)
			s.release03 = true
			if s.config.TTLMs > 0 {
				s.relay = func(log []dataflow.StateEntry) []dataflow.StateEntry { return throughSessions(t, s.config, log) }
			}
			s.run()
		})
	}
	for seed := range testenv.Seeds(t, len(aggregates.Functions)) {
		t.Run(fmt.Sprint("table ", seed), func(t *testing.T) { runTable(t, seed, func(x *rig) { x.release03 = true }) })
	}
}

func throughSessions(t testing.TB, c Config, log []dataflow.StateEntry) (next []dataflow.StateEntry) {
	reader := newSessions(t, c)
	for _, e := range log {
		if e.Key[0] == grouping.ShownEntry {
			next = append(next, e)
		} else if err := reader.Restore(e); err != nil {
			t.Fatalf("%x: %v", e.Key, err)
		}
	}
	return append(next, operatortest.Snapshot(t, reader, nil, true)...)
}

// TestStateLogGetsOnlyChangedValues: a rolling upgrade does not make a change of a large group expensive.
func TestStateLogGetsOnlyChangedValues(t *testing.T) {
	t.Parallel()
	x := newRig(t, Config{Aggregates: calls("count_distinct", "percentile", "top_k", "collect")}, nil)
	x.release03 = true
	x.process(0, numbered(500, func(i int64) row { return row{x: codecs.IntValue(i)} }))
	x.commit()
	before := len(x.log)
	x.process(0, []row{{x: codecs.IntValue(-1)}})
	x.commit()
	if len(x.log)-before > 7 {
		t.Errorf("%d entries for one row", len(x.log)-before)
	}
}

// storedCases are the queries whose state logs release 0.3 has written to testdata, after the first two of the steps.
var storedCases = map[string]Config{
	"stream": {Aggregates: calls("sum", "stddev", "last", "top_k", "approx_count_distinct"), Partitions: 2},
	"ttl":    {TTLMs: 10, Aggregates: calls("collect", "percentile"), Partitions: 2, Changes: true, Having: oddCount{}},
	"table":  {Aggregates: calls("avg", "max_by", "count_distinct"), Table: true, Changes: true},
}

// storedStep returns the rows of a step, and the watermark after it.
func storedStep(c Config, step int64) (source int, rows []row, w dataflow.Time) {
	of := func(step int64) []row {
		return numbered(23, func(i int64) row {
			return row{key: i%4 + i/20*step*4, x: codecs.FloatValue(float64(i*i%17+step) / 3), y: codecs.IntValue(i),
				t: dataflow.Time(20*step + i*i%31), watermark: dataflow.MinTime}
		})
	}
	rows = of(step)
	if !c.Table {
		return int(step % 2), rows, dataflow.Time(20*step + 18)
	}
	for _, r := range of(step - 1)[10 : 10+13*min(step, 1)] {
		rows = append(rows, r)
		rows[len(rows)-1].retracted = true
	}
	return -1, rows, 0
}

func TestReadsTheStateOfRelease03(t *testing.T) {
	t.Parallel()
	for name, c := range storedCases {
		text, err := os.ReadFile("testdata/release03-" + name + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		all, restored := newRig(t, c, nil), newRig(t, c, nil)
		for line := range strings.Lines(string(text)) {
			key, value, live := strings.Cut(strings.TrimSpace(line), " ")
			e := dataflow.StateEntry{Deleted: !live}
			e.Key, _ = hex.DecodeString(key)
			e.Value, _ = hex.DecodeString(value)
			restored.must(restored.a.Restore(e))
		}
		restored.must(restored.a.Open())
		for step := range int64(4) {
			source, rows, w := storedStep(c, step)
			if step == 2 {
				restored.out.rows = slices.Clone(all.out.rows)
			}
			for _, x := range []*rig{all, restored}[:1+step/2] {
				x.process(source, rows)
				x.advance(w)
				x.emitChanges()
			}
		}
		all.finish()
		restored.finish()
		changes := func(x result) bool { return !x.final }
		restored.wantView(all.out.view())
		if !slices.Equal(slices.DeleteFunc(restored.out.rows, changes),
			slices.DeleteFunc(all.out.rows, changes)) {
			t.Errorf("%s: the final rows differ", name)
		}
	}
}

// FuzzRestore: an entry is refused, or is state that can be used.
func FuzzRestore(f *testing.F) {
	c := storedCases["ttl"]
	x := newRig(f, c, nil)
	x.release03 = true
	x.process(0, []row{{x: codecs.IntValue(1)}})
	x.commit()
	for _, e := range x.log {
		f.Add(bytes.Clone(e.Key), bytes.Clone(e.Value))
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if x := newRig(t, c, nil); x.a.Restore(dataflow.StateEntry{Key: key, Value: value}) == nil {
			x.must(x.a.Open())
			x.finish()
		}
	})
}
