package held

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/log"
	"leat/operators"
	"leat/operators/internal/operatortest"
)

// passed is an Emitter that lists the places of the rows that it gets.
type passed struct {
	operatortest.Collector
	t      *testing.T
	places []place
}

func (p *passed) Emit(b *dataflow.Batch) error {
	if len(b.Selected) > p.Room {
		return dataflow.ErrFull
	}
	for _, row := range b.Selected {
		at := place{b.Times[row], b.Source, int64(b.Order[row])}
		if text := fmt.Sprint(at); string(b.Values[row]) != text || b.Columns.Cols[0].Value(int(row)).Str != text {
			p.t.Fatalf("the row at %v has the record %q", at, b.Values[row])
		}
		p.places = append(p.places, at)
	}
	return nil
}

// batchAt makes a batch of rows after w, some of them far ahead, and lists those whose key is not too long.
func batchAt(r *rand.Rand, w dataflow.Time, first int) (b *dataflow.Batch, held []place) {
	b = &dataflow.Batch{Source: r.IntN(2), Rows: r.IntN(1000)}
	b.Columns.Reset(b.Rows, 1)
	for row := range b.Rows {
		at := place{w + dataflow.Time(r.IntN(3)+r.IntN(50)/49*6), b.Source, int64(first + row)}
		key := fmt.Sprint(at)
		b.Values, b.Times = append(b.Values, []byte(key)), append(b.Times, at.t)
		b.Order, b.Selected = append(b.Order, log.Offset(at.order)), append(b.Selected, int32(row))
		if row%400 == 399 {
			key = strings.Repeat("k", operators.MaxKeyBytes)
		} else {
			held = append(held, at)
		}
		b.Columns.Cols[0].Set(row, codecs.StringValue(key))
	}
	b.Offsets = b.Order
	return b, held
}

// TestLargeBatches: rows are passed on in order, with any number of workers, little room, rewrites and restarts.
func TestLargeBatches(t *testing.T) {
	t.Parallel()
	for _, workers := range []int{1, 2, 7} {
		r, out := rand.New(rand.NewPCG(1, uint64(workers))), &passed{t: t}
		var h Rows
		var state []dataflow.StateEntry
		restart := func() {
			h = New(Config{Step: "lag", By: []int{0}, Partitions: 2})
			h.Divide(crew.New(crew.Config{Size: workers}))
			for _, e := range state {
				if err := h.Restore(e); err != nil {
					t.Fatal(err)
				}
			}
		}
		restart()
		var want []place
		rows, rewriteFrom := 0, -1
		for w := range dataflow.Time(24) {
			b, held := batchAt(r, w, rows)
			if w < 15 {
				if err := h.Process(b, All{}, out); err != nil {
					t.Fatal(err)
				}
				want, rows = append(want, held...), rows+b.Rows
			}
			for done := false; !done; {
				out.Room = r.IntN(600)
				done, _ = h.Release(w, All{}, out)
				state = operatortest.Snapshot(t, &h, state, false)
				if rewriteFrom < 0 {
					h.BeginRewrite()
					rewriteFrom = len(state)
				}
				var rewritten bool
				if state, rewritten = operatortest.Rewrite(&h, state, 20_000); rewritten {
					state, rewriteFrom = state[rewriteFrom:], -1
				}
				before := h.StateBytes()
				if r.IntN(8) == 0 {
					restart()
					if h.StateBytes() != before {
						t.Fatalf("%d bytes are restored as %d", before, h.StateBytes())
					}
					rewriteFrom = -1
				}
			}
		}
		slices.SortFunc(want, func(x, y place) int {
			return cmp.Or(cmp.Compare(x.t, y.t), cmp.Compare(x.source, y.source), cmp.Compare(x.order, y.order))
		})
		if !slices.Equal(out.places, want) || len(out.Reasons) != rows-len(want) || h.StateBytes() != 0 {
			t.Errorf("%d workers: %d of %d rows, %d dead letters, %d bytes left", workers, len(out.places), len(want),
				len(out.Reasons), h.StateBytes())
		}
	}
}
