package running

import (
	"compress/gzip"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed/keyedtest"
	"leat/internal/testenv"
)

// entriesOf decodes a state log with an entry on each line: its key and, unless it is a deletion, a space and its value.
// Both are hexadecimal.
func entriesOf(text string) (entries []dataflow.StateEntry) {
	for line := range strings.Lines(text) {
		key, value, live := strings.Cut(strings.TrimSpace(line), " ")
		e := dataflow.StateEntry{Deleted: !live}
		e.Key, _ = hex.DecodeString(key)
		e.Value, _ = hex.DecodeString(value)
		entries = append(entries, e)
	}
	return entries
}

// restore03 replaces the operator by one that has read a state log, and converts its state.
func (r *rig) restore03(log string) {
	r.build()
	for _, e := range entriesOf(log) {
		r.must(r.a.Restore(e))
	}
	r.must(r.a.Open())
	r.a.Flush()
	r.disk = keyedtest.Disk{}
	r.store.Snapshot(&r.disk, true)
}

func readFile(t testing.TB, name string) string {
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestContinuesFromTheStateLog: random runs have the same results if their state is replaced by what an operator had
// stored for release 0.3 at that point, over several snapshots and restarts.
//
// The file has a paragraph for each run. Its first line has the kind of the run, its seed, the round before which the
// log was recorded, and the functions. The logs cannot be made again, so the input of a seed has to stay the same.
func TestContinuesFromTheStateLog(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	unzipped, err := gzip.NewReader(strings.NewReader(readFile(t, "release03-random.txt.gz")))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(unzipped)
	if err != nil {
		t.Fatal(err)
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		head, log, _ := strings.Cut(paragraph, "\n")
		t.Run(head, func(t *testing.T) {
			var kind string
			var seed uint64
			var recorded int
			if _, err := fmt.Sscan(head, &kind, &seed, &recorded); err != nil {
				t.Fatal(err)
			}
			fns, restored := strings.Fields(head)[3:], false
			prepare := func(x *rig) {
				x.onRound = func(round int) {
					if round == recorded {
						x.restore03(log)
						restored = true
					}
				}
			}
			if kind == "table" {
				runTable(t, seed, prepare, fns...)
			} else {
				s := newStreamRun(t, seed, fns...)
				prepare(s.rig)
				s.run()
			}
			if !restored {
				t.Error("the run has ended before that round")
			}
		})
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
		all, restored := newRig(t, c, nil), newRig(t, c, nil)
		restored.restore03(readFile(t, "release03-"+name+".txt"))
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
	for _, e := range entriesOf(readFile(f, "release03-ttl.txt")) {
		f.Add(e.Key, e.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if x := newRig(t, c, nil); x.a.Restore(dataflow.StateEntry{Key: key, Value: value}) == nil {
			x.must(x.a.Open())
			x.finish()
		}
	})
}
