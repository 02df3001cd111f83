package windows

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/internal/testenv"
	"leat/log"
	"leat/operators/aggregates"
	"leat/operators/internal/operatortest"
)

// transcript is a dataflow.Sink that records everything, and takes only some rows at once.
type transcript struct {
	operatortest.Collector
	lines []string
}

func (s *transcript) Rows(b *dataflow.Batch) error {
	if s.Room > 0 && len(b.Selected) > s.Room {
		return dataflow.ErrFull
	}
	for _, row := range b.Selected {
		line := fmt.Append(nil, b.Final)
		if b.UpsertOps != nil {
			line = fmt.Append(line, " ", b.UpsertOps[row])
		}
		for c := range b.Columns.Cols {
			line = codecs.AppendJSON(append(line, ' '), b.Columns.Cols[c].Value(int(row)))
		}
		s.lines = append(s.lines, string(line))
	}
	return nil
}

func (s *transcript) Dead(b *dataflow.Batch, row int, _, reason string) {
	if b.Source >= 0 {
		reason = fmt.Sprint(row, ": ", reason)
	}
	s.Reasons = append(s.Reasons, reason)
}

func (*transcript) Enter(int) int           { return 0 }
func (*transcript) Passed(int, int, int)    {}
func (*transcript) Unmatched(int, [2]int64) {}

// job drives a graph with an Aggregate.
type job struct {
	t      *testing.T
	config Config
	op     *Aggregate
	graph  *dataflow.Graph
	sink   transcript
	state  []log.Block
}

// start makes the graph with so many workers, and restores it.
func (j *job) start(workers int) {
	op, err := New(j.config)
	j.check(err)
	j.op, j.graph = op, dataflow.NewGraph(dataflow.Input{Partitions: j.config.Partitions})
	j.graph.Add("aggregate", "", op, j.graph.Add("window", "", NewHopping(nil, j.config.SizeMs, j.config.EveryMs), 0))
	w := crew.New(crew.Config{Size: workers})
	j.t.Cleanup(w.Wait)
	j.graph.Divide(w, dataflow.NewLocalExchange(w))
	for _, chunk := range j.state {
		cursor := chunk.Records(0, 0)
		for record, ok := cursor.Next(); ok; record, ok = cursor.Next() {
			j.check(j.graph.Restore(record.Key, record.Value))
		}
	}
}

func (j *job) check(err error) {
	j.t.Helper()
	if err != nil {
		j.t.Fatal(err)
	}
}

func (j *job) commit(full bool) {
	w := dataflow.StateWriter{ChunkBytes: 1 << 10, Full: full}
	j.check(j.graph.Snapshot(&w))
	if full {
		j.state = nil
	}
	j.state = append(j.state, w.Chunks...)
}

// emit calls a step until it is done. Now and then the job starts again in between, if restart is not nil.
func (j *job) emit(step func() (done, moved bool, err error), restart func()) {
	for {
		done, _, err := step()
		j.check(err)
		if done {
			return
		}
		if restart != nil {
			restart()
		}
	}
}

// randomRows returns a batch with a key, a number and an integer in each row. Some rows are late for some windows.
func randomRows(r *rand.Rand, c *Config, w dataflow.Time) *dataflow.Batch {
	b := operatortest.Column(make([]codecs.Value, 1+r.IntN(40))...)
	b.Source = r.IntN(c.Partitions)
	b.Columns.Widen(3)
	for row := range b.Rows {
		key, n := codecs.IntValue(r.Int64N(6)), r.Int64N(9)
		switch r.IntN(12) {
		case 0, 1:
			key = codecs.StringValue(fmt.Sprint("a long common beginning ", r.IntN(3)))
		case 2:
			key = codecs.StringValue(strings.Repeat("k", []int{3, 12, 13, 2000, 70_000}[r.IntN(5)]))
		}
		x := codecs.IntValue(n)
		switch r.IntN(30) {
		case 0, 1, 2, 3, 4, 5, 6, 7:
			x = codecs.FloatValue(float64(n)) // equal to an integer
		case 8:
			x = codecs.FloatValue(float64(n) / 7)
		case 9:
			x = []codecs.Value{{}, codecs.StringValue("no number")}[r.IntN(2)]
		}
		for column, v := range []codecs.Value{key, x, codecs.IntValue(n)} {
			b.Columns.Cols[column].Set(row, v)
		}
		b.Times[row], b.Watermarks = w+dataflow.Time(r.Int64N(14)), append(b.Watermarks, w)
		if r.IntN(10) == 0 {
			b.Times[row] -= dataflow.Time(r.Int64N(c.SizeMs + 5))
		}
	}
	return b
}

// randomConfig returns windows of which 1 to 70 overlap, with one of several kinds of aggregates.
func randomConfig(seed uint64) Config {
	r := rand.New(rand.NewPCG(seed, 1))
	c := Config{EveryMs: 2, SizeMs: []int64{2, 7, 18, 75, 140}[seed%5], Keys: []int{0}, Partitions: 1 + r.IntN(3),
		Changes: r.IntN(3) == 0}
	if c.Changes {
		c.SizeMs = min(c.SizeMs, 66)
	}
	if seed%7 == 6 {
		c.Keys = nil
	}
	if r.IntN(3) == 0 {
		c.Having = operatortest.MoreThan(1)
	}
	names := [][]string{{"sum", "avg", "max_k"}, {"min", "max", "approx_count_distinct"}, {"first", "last", "collect"},
		{"max_by", "count_distinct", "percentile", "top_k"}, {"stddev"}, {"corr"}}[seed%6]
	c.Aggregates = []aggregates.Spec{{Fn: "count"}}
	for _, name := range names {
		s := aggregates.Spec{Fn: name, Arg: dataflow.Column(1), Param: 3, Text: name}
		if name == "max_by" || name == "corr" {
			s.By = dataflow.Column(2)
		}
		c.Aggregates = append(c.Aggregates, s)
	}
	return c
}

// run processes random rows with the first number of workers, and restarts with each of the others. plain means that
// windows are merged from all their panes. The result has the rows, the rejects, the counts and the sizes of the state.
func run(t *testing.T, seed uint64, plain bool, workers ...int) []string {
	r, disturb := rand.New(rand.NewPCG(seed, 2)), rand.New(rand.NewPCG(seed, 3))
	j := &job{t: t, config: randomConfig(seed)}
	start := func() {
		j.start(workers[0])
		if plain {
			j.op.levels = 0
		}
		workers = append(workers[1:], workers[0])
	}
	var restart func()
	start()
	if len(workers) > 1 {
		j.sink.Room = 3
		restart = func() {
			if !j.config.Changes && disturb.IntN(25) == 0 { // changes would be emitted again
				j.commit(disturb.IntN(3) == 0)
				start()
			}
		}
	}
	w := dataflow.Time(-100)
	for range 25 {
		j.check(j.graph.Process(randomRows(r, &j.config, w), &j.sink))
		if r.IntN(6) == 0 {
			j.emit(func() (bool, bool, error) { return j.graph.Changes(&j.sink) }, nil)
		}
		w += dataflow.Time(r.IntN(16))
		j.emit(func() (bool, bool, error) { return j.graph.Advance(w, &j.sink) }, restart)
		j.sink.lines = append(j.sink.lines, fmt.Sprint(j.graph.StateBytes(), " bytes"))
		if r.IntN(4) == 0 {
			j.commit(false)
		}
	}
	j.emit(func() (bool, bool, error) { return j.graph.Advance(dataflow.MaxTime, &j.sink) }, restart)
	if left := j.graph.StateBytes() + j.op.ChangedBytes() - j.op.Shown.ChangedBytes(); left != 0 {
		t.Errorf("seed %d: %d bytes are left", seed, left)
	}
	return slices.Concat(j.sink.lines, j.sink.Reasons, []string{fmt.Sprint(j.sink.UsedRows, j.sink.Missed, j.sink.LateRows)})
}

// TestWorkersAndSummariesChangeNothing compares with one worker that merges every pane for each window.
func TestWorkersAndSummariesChangeNothing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := range testenv.Seeds(t, 30) {
		want := run(t, seed, true, 1)
		for _, workers := range [][]int{{[]int{1, 2, 7}[seed/5%3]}, {7, 1, 2}} {
			got := run(t, seed, false, workers...)
			for i := range max(len(got), len(want)) {
				if i >= len(got) || i >= len(want) || got[i] != want[i] {
					t.Fatalf("seed %d, workers %v, line %d:\n%.300q\nwant\n%.300q", seed, workers, i,
						got[min(i, len(got)-1)], want[min(i, len(want)-1)])
				}
			}
		}
	}
}

// TestWindowsAreMergedFromFewParts: the work for a window does not grow with the number of its panes, whether it closes
// or changes.
func TestWindowsAreMergedFromFewParts(t *testing.T) {
	t.Parallel()
	const panes = 1440
	for _, changes := range []bool{false, true} {
		j := &job{t: t, config: Config{SizeMs: panes, EveryMs: 1, Partitions: 1, Changes: changes,
			Aggregates: []aggregates.Spec{{Fn: "count"}, {Fn: "stddev", Arg: dataflow.Column(0)}}}}
		j.start(1)
		b := operatortest.Column(slices.Repeat([]codecs.Value{codecs.IntValue(1)}, panes+100)...)
		b.Watermarks = make([]dataflow.Time, b.Rows)
		j.check(j.graph.Process(b, &j.sink))
		o, most := j.op.owners[0], 0
		out := measuring{&operatortest.Collector{}, func() { most = max(most, len(o.closing.parts), len(o.changes.parts)) }}
		j.emit(func() (done, _ bool, err error) { done, err = j.op.OnChanges(out); return }, nil)
		j.emit(func() (done, _ bool, err error) { done, err = j.op.OnWatermark(dataflow.MaxTime, out); return }, nil)
		if most == 0 || most > 30 {
			t.Errorf("changes %v: a window is merged from %d parts", changes, most)
		}
	}
}

// measuring is an Emitter that calls a function for each batch.
type measuring struct {
	*operatortest.Collector
	measure func()
}

func (m measuring) Emit(*dataflow.Batch) error {
	m.measure()
	return nil
}
