package grouping_test

import (
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/operatortest"
	"leat/operators/sessions"
	"leat/operators/windows"
)

// grouped is an operator with groups and state.
type grouped interface {
	dataflow.Operator
	dataflow.Stateful
	dataflow.WatermarkHandler
}

// TestLargeGroupsAreRestored: a group with more values than fit into its entry goes on from its state, which a
// snapshot extends only by what has changed.
func TestLargeGroupsAreRestored(t *testing.T) {
	t.Parallel()
	x := dataflow.Column(1)
	specs := []aggregates.Spec{{Fn: "collect", Arg: x, Text: "collect(x)", Filter: fewOnly{}},
		{Fn: "count_distinct", Arg: x, Text: "count_distinct(x)"}, {Fn: "percentile", Arg: x, Param: 50_000, Text: "percentile(x, 50)"}}
	for name, create := range map[string]func() (grouped, error){
		"windows": func() (grouped, error) {
			return windows.New(windows.Config{SizeMs: 10, EveryMs: 10, Keys: []int{0}, Aggregates: specs, Partitions: 1, Changes: true})
		},
		"sessions": func() (grouped, error) {
			return sessions.New(sessions.Config{GapMs: 10, Keys: []int{0}, Aggregates: specs, Partitions: 1, Changes: true})
		},
	} {
		a, err := create()
		if err != nil {
			t.Fatal(err)
		}
		var log []dataflow.StateEntry
		// Besides the two groups, there is a block of distinct values, and an entry for each value of a large percentile.
		for _, batch := range []struct{ from, to, entries int }{{0, 900, 3}, {900, 12_000, 12_003}, {11_000, 12_003, 1_006}} {
			n := batch.to - batch.from + 1 // the last row is in another group
			b := operatortest.Column(append(slices.Repeat([]codecs.Value{codecs.IntValue(1)}, n-1), codecs.IntValue(2))...)
			b.Columns.Widen(2)
			for row := range n {
				b.Columns.Cols[1].Set(row, codecs.IntValue(int64(batch.from+row)))
				b.Times[row], b.Watermarks = 5, append(b.Watermarks, dataflow.MinTime)
			}
			b.Columns.Cols[1].Set(n-1, codecs.IntValue(1))
			b.Windows = make([]dataflow.Time, n)
			if err := a.Process(0, b, &operatortest.Collector{}); err != nil {
				t.Fatal(err)
			}
			before := len(log)
			if log = operatortest.Snapshot(t, a, log, false); len(log)-before != batch.entries {
				t.Errorf("%s: %d entries after the values up to %d, want %d", name, len(log)-before, batch.to, batch.entries)
			}
			if a, err = create(); err != nil {
				t.Fatal(err)
			}
			for _, e := range log {
				if err := a.Restore(e); err != nil {
					t.Fatalf("%s: %q: %v", name, e.Key, err)
				}
			}
		}
		members := []operators.Member{{Name: "key", Expr: dataflow.Column(0)}, {Name: "few", Expr: dataflow.Column(1)}, {Name: "n", Expr: dataflow.Column(2)}, {Name: "p", Expr: dataflow.Column(3)}}
		out := &operatortest.Collector{}
		if _, err := a.OnWatermark(dataflow.MaxTime, operatortest.Through{Next: operators.NewProject(members, 0), Collector: out}); err != nil {
			t.Fatal(err)
		}
		if want := []string{`{"key":1,"few":[5],"n":12003,"p":6501}`, `{"key":2,"few":[],"n":1,"p":1}`}; !slices.Equal(out.Rows, want) {
			t.Errorf("%s: got %q", name, out.Rows)
		}
	}
}

// fewOnly is true for the value 5.
type fewOnly struct{}

func (fewOnly) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	return codecs.BoolValue(b.Columns.Cols[1].Value(row) == codecs.IntValue(5)), nil
}
