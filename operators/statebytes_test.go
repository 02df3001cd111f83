package operators_test

import (
	"runtime"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/operators/aggregates"
	"leat/operators/joins"
	"leat/operators/running"
	"leat/operators/sessions"
	"leat/operators/windows"
)

// ignore takes all that an operator reports of a batch that has no bad rows.
type ignore struct{ dataflow.Emitter }

func (ignore) Emit(*dataflow.Batch) error { return nil }
func (ignore) Filtered(int)               {}
func (ignore) Used(int)                   {}
func (ignore) Waiting(int)                {}
func (ignore) LateWindows(int64)          {}
func (ignore) Unnested(int)               {}

// heap returns the memory that is in use.
func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// endEpoch takes a snapshot of an operator and discards it. It returns the memory that a job counts for the operator.
func endEpoch(op dataflow.Operator) (counted int64) {
	g := dataflow.NewGraph(dataflow.Input{})
	g.Add("operator", "", op, 0)
	_ = g.Flush() // only a disk makes these two fail
	_ = g.Snapshot(&dataflow.StateWriter{ChunkBytes: 1 << 20})
	if store := g.Store(); store != nil {
		store.ForgetChanges()
	}
	cached, _ := g.Cached()
	return g.StateBytes() + cached
}

// TestSemantics04StateIsCounted: StateBytes, by which state is bounded, is not much less
// than the memory that state takes, however it is made up.
func TestSemantics04StateIsCounted(t *testing.T) {
	const many = 20_000
	x := dataflow.Column(0)
	hour := func(specs ...aggregates.Spec) dataflow.Operator {
		a, err := windows.New(windows.Config{SizeMs: many, EveryMs: many, Keys: []int{0}, Aggregates: specs, Partitions: 1})
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	moment, err := windows.New(windows.Config{SizeMs: 1, EveryMs: 1, Aggregates: []aggregates.Spec{{Fn: "count", Text: "count()"}}, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	session, err := sessions.New(sessions.Config{GapMs: 10, Keys: []int{0}, Aggregates: []aggregates.Spec{{Fn: "count", Text: "count()"}}, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	joined := joins.New(joins.Config{
		Reach: joins.Windows(nil, 1000), Keys: [2][]int{{0}, {0}}, Partitions: [2]int{1, 1}, Columns: []joins.Column{{Side: joins.Left, Column: 0}},
	})
	for name, tt := range map[string]struct {
		state dataflow.Operator
		apart dataflow.Time // event times of two rows
	}{
		"groups": {hour(aggregates.Spec{Fn: "sum", Arg: x, Text: "sum(x)"}), 0}, "sessions": {session, 1}, "windows": {moment, 1}, "buckets of a join": {joined, 1000},
		"tallies": {hour(aggregates.Spec{Fn: "mode", Arg: x, Text: "mode(x)"}), 0},
		"uniques": {hour(aggregates.Spec{Fn: "count_distinct", Arg: x, Text: "count_distinct(x)"}), 0},
		"lists":   {hour(aggregates.Spec{Fn: "collect", Arg: x, Text: "collect(x)"}), 0},
	} {
		b := &dataflow.Batch{Rows: many, Times: make([]dataflow.Time, many)}
		b.Columns.Reset(many, 1)
		b.Watermarks, b.Windows, b.Order = make([]dataflow.Time, many), make([]dataflow.Time, many), make([]log.Offset, many)
		for row := range b.Rows {
			b.Columns.Cols[0].Set(row, codecs.IntValue(int64(row)))
			b.Times[row], b.Watermarks[row] = dataflow.Time(row)*tt.apart, dataflow.MinTime
			b.Order[row], b.Selected = log.Offset(row), append(b.Selected, int32(row))
			if name == "windows" {
				b.Windows[row] = b.Times[row]
			}
		}
		before := heap()
		if err := tt.state.Process(0, b, ignore{}); err != nil {
			t.Fatal(err)
		}
		counted := endEpoch(tt.state)
		taken := heap() - before
		t.Logf("%s: %d bytes, counted %d", name, taken, counted)
		if taken > counted*3/2 || counted > 3*taken {
			t.Errorf("%s take %d bytes, and %d are counted", name, taken, counted)
		}
		runtime.KeepAlive(tt.state)
		runtime.KeepAlive(b)
	}
}

// pairsAt returns a batch of n rows with two integers and an event time each. Their windows are 1 ms long.
func pairsAt(n int, row func(i int) (key, x int, t dataflow.Time)) *dataflow.Batch {
	b := &dataflow.Batch{Rows: n, Values: make([][]byte, n), Offsets: make([]log.Offset, n)}
	b.Columns.Reset(n, 2)
	for i := range n {
		key, x, t := row(i)
		b.Columns.Cols[0].Set(i, codecs.IntValue(int64(key)))
		b.Columns.Cols[1].Set(i, codecs.IntValue(int64(x)))
		b.Times, b.Watermarks = append(b.Times, t), append(b.Watermarks, dataflow.MinTime)
		b.Selected = append(b.Selected, int32(i))
	}
	b.Windows = b.Times
	return b
}

// TestGarbageIsFreed: what StateBytes does not count, such as values that were retracted and memory that was kept for
// reuse, does not pile up while the state changes.
func TestGarbageIsFreed(t *testing.T) {
	type operator interface {
		dataflow.Operator
		dataflow.WatermarkHandler
		dataflow.ChangeHandler
	}
	must := func(op operator, err error) operator {
		if err != nil {
			t.Fatal(err)
		}
		return op
	}
	greatest := []aggregates.Spec{{Fn: "max", Arg: dataflow.Column(1), Text: "max(x)"}}
	const rows = 10_000
	for name, tt := range map[string]struct {
		op    operator
		spare int64 // memory that the operator may keep for reuse
		round func(n int) (b *dataflow.Batch, watermark dataflow.Time)
	}{
		"values that are replaced": {
			op: must(running.New(running.Config{Keys: []int{0}, Aggregates: greatest, Changes: true, Table: true})),
			round: func(n int) (*dataflow.Batch, dataflow.Time) {
				b := pairsAt(rows, func(i int) (int, int, dataflow.Time) { return i / 2, n + i%2, 0 })
				for i := range rows {
					b.Retracted = append(b.Retracted, n > 0 && i%2 == 0)
				}
				return b, 0
			},
		},
		"small windows that inherit the memory of large ones": {
			op:    must(windows.New(windows.Config{SizeMs: 1, EveryMs: 1, Keys: []int{0}, Aggregates: greatest})),
			spare: 18 << 20,
			round: func(n int) (*dataflow.Batch, dataflow.Time) {
				if n%2 == 1 { // a window that stays open
					return pairsAt(1, func(int) (int, int, dataflow.Time) { return 0, 0, dataflow.Time(1000 + n) }), 0
				}
				return pairsAt(2*rows, func(i int) (int, int, dataflow.Time) { return i, 0, dataflow.Time(n) }), dataflow.Time(n + 1)
			},
		},
	} {
		before := heap()
		for n := range 50 {
			b, w := tt.round(n)
			err := tt.op.Process(0, b, ignore{})
			for done := false; !done && err == nil; {
				done, err = tt.op.OnChanges(ignore{})
			}
			for done := false; !done && err == nil; {
				done, err = tt.op.OnWatermark(w, ignore{})
			}
			if err != nil {
				t.Fatal(err)
			}
			endEpoch(tt.op)
		}
		taken, counted := heap()-before, endEpoch(tt.op)
		t.Logf("%s: %d bytes, counted %d", name, taken, counted)
		if taken > 2*counted+tt.spare+1<<20 {
			t.Errorf("%s take %d bytes, and %d are counted", name, taken, counted)
		}
	}
}
