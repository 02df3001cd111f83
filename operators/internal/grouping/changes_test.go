package grouping_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators/aggregates"
	"leat/operators/internal/operatortest"
	"leat/operators/sessions"
	"leat/operators/windows"
)

type changing interface {
	grouped
	dataflow.ChangeHandler
}

// largeGroup drives an operator with a single group, two partitions and aggregates that keep values.
type largeGroup struct {
	operatortest.Collector
	t    testing.TB
	op   changing
	rows map[int64]string // the present results, by the start of their window
}

// The length of the hopping windows, their distance, and the gap of sessions.
const hopSize, hopEvery, sessionGap = 400, 100, 10

func newLargeGroup(t testing.TB, hopping, changes bool, more ...string) *largeGroup {
	x := dataflow.Column(0)
	specs := []aggregates.Spec{{Fn: "count_distinct", Arg: x}, {Fn: "percentile", Arg: x, Param: 73_000},
		{Fn: "percentile", Arg: x}, {Fn: "percentile", Arg: x, Param: 100_000}, {Fn: "top_k", Arg: x, Param: 5},
		{Fn: "mode", Arg: x}, {Fn: "max_k", Arg: x, Param: 7}, {Fn: "first", Arg: x}, {Fn: "last", Arg: x}}
	for _, fn := range more {
		specs = append(specs, aggregates.Spec{Fn: fn, Arg: x})
	}
	g := &largeGroup{t: t, rows: map[int64]string{}}
	var err error
	if hopping {
		g.op, err = windows.New(windows.Config{SizeMs: hopSize, EveryMs: hopEvery, Aggregates: specs, Partitions: 2,
			Changes: changes})
	} else {
		g.op, err = sessions.New(sessions.Config{GapMs: sessionGap, Aggregates: specs, Partitions: 2, Changes: changes})
	}
	g.check(err)
	return g
}

func (g *largeGroup) check(err error) {
	if err != nil {
		g.t.Fatal(err)
	}
}

// Emit implements dataflow.Emitter.
func (g *largeGroup) Emit(b *dataflow.Batch) error {
	cols := b.Columns.Cols
	for _, row := range b.Selected {
		start := cols[len(cols)-2].Value(int(row)).Int()
		if len(b.UpsertOps) > 0 && b.UpsertOps[row] == dataflow.Withdraw {
			delete(g.rows, start)
			continue
		}
		var text []byte
		for c := range cols {
			text = append(codecs.AppendJSON(text, cols[c].Value(int(row))), ' ')
		}
		g.rows[start] = string(text)
	}
	return nil
}

type timedValues struct {
	source int
	t      dataflow.Time
	values []codecs.Value
}

func (g *largeGroup) add(in timedValues) {
	b := operatortest.Column(in.values...)
	b.Source = in.source
	for row := range in.values {
		b.Times[row], b.Watermarks = in.t, append(b.Watermarks, dataflow.MinTime)
		b.Windows = append(b.Windows, in.t/hopEvery*hopEvery-hopSize+hopEvery)
	}
	g.check(g.op.Process(0, b, g))
}

func (g *largeGroup) emitChanges() {
	for done, err := false, error(nil); !done; g.check(err) {
		done, err = g.op.OnChanges(g)
	}
}

func (g *largeGroup) advance(w dataflow.Time) {
	for done, err := false, error(nil); !done; g.check(err) {
		done, err = g.op.OnWatermark(w, g)
	}
}

// TestChangesOfLargeGroups: results that are updated from the changed values equal those computed from all values,
// while panes and partial sessions are added, sessions merge in both directions, and windows close.
func TestChangesOfLargeGroups(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 4) {
		r, hopping := rand.New(rand.NewPCG(seed, 1)), seed%2 == 0
		span := map[bool]int{true: 500, false: 90}[hopping]
		g, w := newLargeGroup(t, hopping, true, "collect"), dataflow.Time(0)
		var all []timedValues
		var log []dataflow.StateEntry
		for round := range 30 {
			var in timedValues
			for range []int{1, 3, 20, 700}[r.IntN(4)] {
				in.values = append(in.values, codecs.IntValue(int64(r.IntN(1+r.IntN(9000)))))
			}
			for range 1 + r.IntN(2) {
				in.source, in.t = r.IntN(2), w+dataflow.Time(r.IntN(span))
				all = append(all, in)
				g.add(in)
			}
			log = operatortest.Snapshot(t, g.op, log, false)
			if round%13 == 12 {
				size := g.op.StateBytes()
				g.op = newLargeGroup(t, hopping, true, "collect").op
				for _, e := range log {
					g.check(g.op.Restore(e))
				}
				if g.op.StateBytes() > size {
					t.Errorf("seed %d: %d bytes are restored as %d", seed, size, g.op.StateBytes())
				}
			}
			g.emitChanges()
			w += dataflow.Time(r.IntN(span / 20))
			g.advance(w)
			if round%4 != 1 {
				continue
			}
			want := newLargeGroup(t, hopping, false, "collect")
			for _, in := range all {
				want.add(in)
			}
			want.advance(dataflow.MaxTime)
			for _, start := range slices.Sorted(maps.Keys(want.rows)) {
				if g.rows[start] != want.rows[start] || len(g.rows) != len(want.rows) {
					t.Fatalf("seed %d, round %d, start %d:\n%.300s\nwant\n%.300s", seed, round, start, g.rows[start], want.rows[start])
				}
			}
		}
	}
}

// smallChanges are series of changes of one row each, to a group with many values from the time 1000 on.
var smallChanges = []struct {
	name    string
	hopping bool
	rows    func(i int) (source int, times []dataflow.Time)
}{
	{"hopping", true, func(i int) (int, []dataflow.Time) { return i % 2, []dataflow.Time{dataflow.Time(1000 + i%400)} }},
	{"an earlier session joins", false, func(i int) (int, []dataflow.Time) {
		return 0, []dataflow.Time{dataflow.Time(988 - 12*i), dataflow.Time(994 - 12*i)}
	}},
	{"partial sessions are added", false, func(i int) (int, []dataflow.Time) {
		return (i + 1) % 2, []dataflow.Time{dataflow.Time(1006 + 6*i)}
	}},
}

// changeLargeGroup returns a function that makes the next of a series of smallChanges, and returns the number of
// entries that it has written.
func changeLargeGroup(t testing.TB, series, size int) func() int {
	c, i := smallChanges[series], 0
	g := newLargeGroup(t, c.hopping, true)
	for part := range 2 {
		in := timedValues{t: 1000}
		if c.hopping {
			in.t += dataflow.Time(part * hopEvery)
		}
		for v := range size / 2 {
			in.values = append(in.values, codecs.IntValue(int64(2*v+part)))
		}
		g.add(in)
	}
	change := func() int {
		source, times := c.rows(i)
		for _, at := range times {
			g.add(timedValues{source, at, []codecs.Value{codecs.IntValue(int64(i * 7919 % (2 * size)))}})
		}
		i++
		g.emitChanges()
		return len(operatortest.Snapshot(t, g.op, nil, false))
	}
	change()
	change()
	return change
}

// TestChangeDoesNotReadTheGroup: a change neither copies nor writes the values that a group has. The test is not
// parallel, because it counts allocations.
func TestChangeDoesNotReadTheGroup(t *testing.T) {
	for series, c := range smallChanges {
		change := changeLargeGroup(t, series, 10_000)
		var allocated []uint64
		for range 9 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			if entries := change(); entries > 20 {
				t.Errorf("%s: a change writes %d entries", c.name, entries)
			}
			runtime.ReadMemStats(&after)
			allocated = append(allocated, after.TotalAlloc-before.TotalAlloc)
		}
		slices.Sort(allocated)
		if allocated[4] > 100_000 {
			t.Errorf("%s: the changes allocate %v bytes", c.name, allocated)
		}
	}
}

func BenchmarkChangeOfLargeGroup(b *testing.B) {
	for series, c := range smallChanges {
		for _, size := range []int{10_000, 200_000} {
			b.Run(fmt.Sprint(c.name, "/", size), func(b *testing.B) {
				change := changeLargeGroup(b, series, size)
				for b.Loop() {
					change()
				}
			})
		}
	}
}
