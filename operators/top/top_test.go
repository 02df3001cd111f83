package top

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/log"
)

// taker takes rows of a group, a value and the bounds of a window. It is full after most rows, if that is not 0.
type taker struct {
	dataflow.Emitter
	rows []string
	most int
}

func (k *taker) Emit(b *dataflow.Batch) error {
	if k.most > 0 && len(k.rows)+b.Rows > k.most {
		return dataflow.ErrFull
	}
	for _, row := range b.Selected {
		k.rows = append(k.rows, fmt.Sprint(b.Columns.Cols[0].Value(int(row)).Int(), b.Columns.Cols[1].Value(int(row)).Int()))
	}
	return nil
}

// failing is an expression that no row has a value for.
type failing struct{}

func (failing) Eval(*dataflow.Batch, int) (codecs.Value, error) {
	return codecs.Value{}, errors.New("no value")
}

// TestTopOfAnotherSpec: rows that wait to be written survive an edit of what they are ranked by, even if that fails.
func TestTopOfAnotherSpec(t *testing.T) {
	t.Parallel()
	config := Config{By: by(1, true), N: 2, Per: []dataflow.Expr{dataflow.Column(2)}, Keys: 1}
	state := stateOf(t, config)
	config.By, config.Per = []Order{{Expr: failing{}}}, []dataflow.Expr{failing{}}
	if got, want := rowsOf(t, restored(t, config, state)), []string{"1 7", "2 6"}; !slices.Equal(got, want) {
		t.Errorf("rows %q, want %q", got, want)
	}
}

// TestTopOfRepeatedState: a part of the state log that was written twice is there once, also after another snapshot.
func TestTopOfRepeatedState(t *testing.T) {
	t.Parallel()
	config := Config{By: by(1, true), N: 2, Keys: 1}
	state := stateOf(t, config)
	again := restored(t, config, append(state, state...))
	var w dataflow.StateWriter
	again.Snapshot(&w)
	if w.Bytes() > 0 {
		t.Errorf("%d bytes have changed", w.Bytes())
	}
	if got, want := rowsOf(t, again), []string{"1 7", "2 6"}; !slices.Equal(got, want) {
		t.Errorf("rows %q, want %q", got, want)
	}
}

// TestTopAcrossRestores: the first rows of each window and value of Per come out in order, wherever the state is saved
// and restored while rows come in and go out.
func TestTopAcrossRestores(t *testing.T) {
	t.Parallel()
	seed := testenv.Seed(t)
	random := rand.New(rand.NewPCG(seed, seed))
	for range 100 {
		config := Config{By: by(1, false), N: 1 + random.IntN(4), Per: []dataflow.Expr{dataflow.Column(2)}, Keys: 1}
		var rows [][]int64 // per, by, key
		for key := range random.Int64N(100) {
			rows = append(rows, []int64{random.Int64N(9), random.Int64N(20), key})
		}
		random.Shuffle(len(rows), reflect.Swapper(rows)) // of rows that tie, a later one may have the lower key
		op, state, got := New(config), []log.Block(nil), []string(nil)
		rewriteFrom := -1 // in state
		restart := func() {
			if random.IntN(3) > 0 {
				return
			}
			w := dataflow.StateWriter{ChunkBytes: 1 << 20, Full: rewriteFrom < 0 && random.IntN(4) == 0}
			w.Snapshot(op)
			if w.Full {
				state = nil
			}
			w.Allow(200)
			if rewriteFrom >= 0 && op.Rewrite(&w) {
				state, rewriteFrom = state[rewriteFrom:], -1
			}
			state = append(state, w.Chunks...)
			if rewriteFrom < 0 && random.IntN(3) == 0 {
				rewriteFrom = len(state)
				op.BeginRewrite()
			}
			if rewriteFrom >= 0 {
				return
			}
			held := op.StateBytes()
			if op = restored(t, config, state); op.StateBytes() != held {
				t.Fatalf("seed %d: %d bytes after a restore, %d before", seed, op.StateBytes(), held)
			}
		}
		for part := range slices.Chunk(rows, 10) {
			if err := op.Process(0, batchOf(part), &taker{}); err != nil {
				t.Fatal(err)
			}
			restart()
		}
		for done := false; !done; restart() {
			out := taker{most: 1 + random.IntN(10)}
			var err error
			if done, err = op.OnWatermark(10, &out); err != nil {
				t.Fatal(err)
			}
			got = append(got, out.rows...)
		}
		slices.SortFunc(rows, slices.Compare)
		var want []string
		for i, r := range rows {
			if i < config.N || rows[i-config.N][0] != r[0] {
				want = append(want, fmt.Sprint(r[2], r[1]))
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: rows %q, want %q", seed, got, want)
		}
	}
}

// batchOf returns rows of a window, each from its value of Per, its value and its group.
func batchOf(rows [][]int64) *dataflow.Batch {
	b := &dataflow.Batch{Source: -1, Rows: len(rows)}
	b.Columns.Reset(len(rows), 5)
	for row, r := range rows {
		b.Selected = append(b.Selected, int32(row))
		for c, v := range []int64{r[2], r[1], r[0], 0, 10} {
			b.Columns.Cols[c].Set(row, codecs.IntValue(v))
		}
	}
	return b
}

// stateOf is the snapshot of a Top that has three rows of a window.
func stateOf(t *testing.T, c Config) []log.Block {
	t.Helper()
	op := New(c)
	b := &dataflow.Batch{Source: -1, Rows: 3, Selected: []int32{0, 1, 2}}
	b.Columns.Reset(3, 4)
	for row, value := range []int64{5, 7, 6} {
		for c, v := range []int64{int64(row), value, 0, 10} {
			b.Columns.Cols[c].Set(row, codecs.IntValue(v))
		}
	}
	if err := op.Process(0, b, &taker{}); err != nil {
		t.Fatal(err)
	}
	if changed := op.ChangedBytes(); changed != op.StateBytes() || changed == 0 {
		t.Errorf("%d of %d bytes have changed", changed, op.StateBytes())
	}
	w := dataflow.StateWriter{ChunkBytes: 1 << 20}
	op.Snapshot(&w)
	if op.ChangedBytes() != 0 || op.StateBytes() == 0 {
		t.Errorf("after a snapshot %d bytes have changed", op.ChangedBytes())
	}
	return w.Chunks
}

func restored(t *testing.T, c Config, state []log.Block) *Top {
	t.Helper()
	op := New(c)
	for _, chunk := range state {
		records := chunk.Records(0, 0)
		for r, ok := records.Next(); ok; r, ok = records.Next() {
			if err := op.Restore(dataflow.StateEntry{Key: r.Key[2:], Value: r.Value[1:], Deleted: r.Value[0] == 0}); err != nil {
				t.Fatal(err)
			}
		}
	}
	return op
}

func rowsOf(t *testing.T, op *Top) []string {
	t.Helper()
	var out taker
	for done := false; !done; {
		var err error
		if done, err = op.OnWatermark(10, &out); err != nil {
			t.Fatal(err)
		}
	}
	return out.rows
}
