package windows

import (
	"math/rand/v2"
	"slices"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/operatortest"
)

func TestTumblingWindow(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 1))
	for range 10000 {
		at := dataflow.Time(r.Int64N(2*dataflow.MaxEventTime) - dataflow.MaxEventTime)
		size := 1 + r.Int64N(1<<r.IntN(60))
		start, end := TumblingWindow(at, size)
		if start > at || end <= at || int64(end-start) != size || int64(start)%size != 0 {
			t.Fatalf("%d lies in [%d, %d) of size %d", at, start, end, size)
		}
	}
}

// TestLateIffEndAtOrBelowWatermark is the definition, at its edge.
func TestLateIffEndAtOrBelowWatermark(t *testing.T) {
	t.Parallel()
	b := operatortest.Column(make([]codecs.Value, 4)...)
	b.Times = []dataflow.Time{0, 9, 9, 10}
	b.Watermarks = []dataflow.Time{9, 9, 10, 10}
	var c operatortest.Collector
	if err := NewTumbling(10).Process(0, b, &c); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(c.LateRows, []int{2}) || !slices.Equal(c.Selected, []int32{0, 1, 3}) {
		t.Errorf("late %v, kept %v", c.LateRows, c.Selected)
	}
}

// newAggregate makes an Aggregate of column 0 by itself over windows of 10 ms.
func newAggregate(t testing.TB) *Aggregate {
	t.Helper()
	arg := dataflow.Column(0)
	a, err := New(Config{SizeMs: 10, EveryMs: 10, Keys: []int{0}, Partitions: 2, Aggregates: []aggregates.Spec{
		{Fn: "count", Text: "count()"}, {Fn: "sum", Arg: oneInt{}, Text: "sum(1)"}, {Fn: "max", Arg: arg, Text: "max(x)"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

type oneInt struct{}

func (oneInt) Eval(*dataflow.Batch, int) (codecs.Value, error) { return codecs.IntValue(1), nil }

func feed(t testing.TB, a *Aggregate, r *rand.Rand, rows int) {
	t.Helper()
	values := make([]codecs.Value, rows)
	for i := range values {
		values[i] = codecstest.RandomValue(r)
	}
	b := operatortest.Column(values...)
	b.Source = r.IntN(2)
	b.Windows = make([]dataflow.Time, rows)
	for i := range b.Windows {
		b.Windows[i] = dataflow.Time(10 * r.IntN(3))
	}
	if err := a.Process(0, b, &operatortest.Collector{}); err != nil {
		t.Fatal(err)
	}
}

// drain closes all windows and returns the rows.
func drain(t testing.TB, a *Aggregate, room int) []string {
	t.Helper()
	p := operators.NewProject([]operators.Member{{Name: "k", Expr: dataflow.Column(0)}, {Name: "n", Expr: dataflow.Column(1)}, {Name: "s", Expr: dataflow.Column(2)},
		{Name: "m", Expr: dataflow.Column(3)}, {Name: "end", Expr: dataflow.Column(5)}}, 0)
	out := &operatortest.Collector{Room: room}
	for {
		done, err := a.OnWatermark(dataflow.MaxTime, operatortest.Through{Next: p, Collector: out})
		if err != nil {
			t.Fatal(err)
		}
		if done {
			return out.Rows
		}
	}
}

// TestStateRoundTrip: an Aggregate restored from its snapshots, incremental or full,
// goes on as the one that wrote them, also from the middle of a window's close.
func TestStateRoundTrip(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 40) {
		r := rand.New(rand.NewPCG(seed, 21))
		a := newAggregate(t)
		var log []dataflow.StateEntry
		for range 1 + r.IntN(5) {
			feed(t, a, r, 1+r.IntN(300))
			if r.IntN(2) == 0 {
				log = operatortest.Snapshot(t, a, log, r.IntN(4) == 0)
			}
		}
		p := operators.NewProject([]operators.Member{{Name: "k", Expr: dataflow.Column(0)}}, 0)
		for range r.IntN(4) {
			if _, err := a.OnWatermark(10, operatortest.Through{Next: p, Collector: &operatortest.Collector{Room: 20}}); err != nil {
				t.Fatal(err)
			}
		}
		log = operatortest.Snapshot(t, a, log, r.IntN(4) == 0)
		b := newAggregate(t)
		for _, e := range log {
			if err := b.Restore(e); err != nil {
				t.Fatal(err)
			}
		}
		want, got := drain(t, a, 0), drain(t, b, 1+r.IntN(50))
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: %d rows\n%q\nwant %d\n%q", seed, len(got), got, len(want), want)
		}
		if a.StateBytes() != 0 || b.StateBytes() != 0 || a.ChangedBytes() != 0 {
			t.Errorf("seed %d: state is left: %d, %d, %d", seed, a.StateBytes(), b.StateBytes(), a.ChangedBytes())
		}
	}
}

func FuzzRestore(f *testing.F) {
	f.Add([]byte("p\x80\x00\x00\x00\x00\x00\x00\x0a\x80\x00\x00\x00\x00\x00\x00\x0a\x00\x00\x00\x01\x05key\x00\x01"), []byte("\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00"), false)
	f.Add([]byte("p\x80\x00\x00\x00\x00\x00\x00\x0a\x80\x00\x00\x00\x00\x00\x00\x0e\x00\x00\x00\x01\x01"), []byte("\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"), false)
	f.Add([]byte("w"), []byte("\x80\x00\x00\x00\x00\x00\x00\x00\x80\x00\x00\x00\x00\x00\x00\x0a\x01"), false)
	f.Add([]byte("s\x80\x00\x00\x00\x00\x00\x00\x0a\x80\x00\x00\x00\x00\x00\x00\x14"), []byte(nil), true)
	f.Fuzz(func(t *testing.T, key, value []byte, deleted bool) {
		for _, a := range []*Aggregate{newAggregate(t), newHopping(t, 0)} {
			if err := a.Restore(dataflow.StateEntry{Key: key, Value: value, Deleted: deleted}); err == nil {
				drain(t, a, 0) // what was accepted can be used
			}
		}
	})
}

func BenchmarkAggregate(b *testing.B) {
	a, err := New(Config{SizeMs: 10_000, EveryMs: 10_000, Keys: []int{0}, Partitions: 1, Aggregates: []aggregates.Spec{
		{Fn: "count", Text: "count()"}, {Fn: "sum", Arg: dataflow.Column(0), Text: "sum(x)"},
	}})
	if err != nil {
		b.Fatal(err)
	}
	values := make([]codecs.Value, 4096)
	for i := range values {
		values[i] = codecs.IntValue(int64(i * 31 % 1000))
	}
	batch := operatortest.Column(values...)
	batch.Windows = make([]dataflow.Time, len(values))
	out := &operatortest.Collector{}
	b.ReportAllocs()
	for b.Loop() {
		if err := a.Process(0, batch, out); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.N)*4096/b.Elapsed().Seconds()/1e6, "Mrows/s")
}
