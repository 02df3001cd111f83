package stages

import (
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/operators/internal/operatortest"
	"leat/operators/internal/statetest"
)

// timedRows returns a batch whose rows have the values as their only column, and a tenth of them as their event times.
// Their watermark is 2.
func timedRows(source int, values ...int64) *dataflow.Batch {
	var cells []codecs.Value
	for _, v := range values {
		cells = append(cells, codecs.IntValue(v))
	}
	b := operatortest.Column(cells...)
	for i, v := range values {
		b.Times[i], b.Watermarks, b.Order = dataflow.Time(v/10), append(b.Watermarks, 2), append(b.Order, log.Offset(i))
	}
	b.Source = source
	return b
}

// TestMergeOrder: rows leave by event time, then input, lane and position. The output has room for two at a time.
func TestMergeOrder(t *testing.T) {
	t.Parallel()
	for _, from := range []statetest.Origin{statetest.FromLog, statetest.FromDisk} {
		r := statetest.New(t, func() *Merge { return NewMerge([]string{"v"}) })
		out := &lastColumn{Collector: operatortest.Collector{Room: 2}}
		add := func(input int, b *dataflow.Batch) {
			if err := r.Op.Process(input, b, out); err != nil {
				t.Fatal(err)
			}
			r.Resume(from)
		}
		advance := func(w dataflow.Time, want string) {
			t.Helper()
			out.Rows = nil
			for done, err := false, error(nil); !done; {
				if done, err = r.Op.OnWatermark(w, out); err != nil {
					t.Fatal(err)
				}
			}
			if got := strings.Join(out.Rows, " "); got != want {
				t.Errorf("before %d: %s, want %s", w, got, want)
			}
		}
		add(1, timedRows(-1, 21, 34))
		add(1, timedRows(-1, 35, 50))
		add(0, timedRows(1, 40, 32, 10, 33))
		add(0, timedRows(0, 31, 20))
		advance(4, "20 21 31 32 33 34 35")
		advance(dataflow.MaxTime, "40 50")
		if !slices.Equal(out.LateRows, []int{2}) || out.UsedRows != 5 || r.Bytes() != 0 {
			t.Errorf("late rows %v, %d used, %d bytes of state", out.LateRows, out.UsedRows, r.Bytes())
		}
	}
}
