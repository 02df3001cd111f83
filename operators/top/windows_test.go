package top

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/log"
	"leat/operators/internal/operatortest"
	"leat/operators/internal/statetest"
	"leat/operators/windows"
)

// The rows of these tests have the columns of a sample, the bounds of the window, and a text.
const startColumn, endColumn, textColumn = 4, 5, 6

// textOf returns the text of a row. Some fill blocks, and some have entries of their own.
func textOf(id int64) string {
	return strings.Repeat(fmt.Sprintf("%05d", id), []int{0, 1, 150, 300}[id%4])
}

// perOf is the column per. It fails for some rows. If it is shifted, it depends on the window too.
type perOf struct{ shifted bool }

func (p perOf) of(r sample, end int64) int64 {
	if p.shifted {
		return (r.per + end) % 3
	}
	return r.per
}

func failsFor(id int64) bool { return id%23 == 22 }

func (p perOf) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	cell := func(c int) int64 { return b.Columns.Cols[c].Value(row).Int() }
	if failsFor(cell(0)) {
		return codecs.Value{}, errors.New(fmt.Sprint(cell(0)))
	}
	return codecs.IntValue(p.of(sample{per: cell(3)}, cell(endColumn))), nil
}

// windowsRun drives a Windows, and has what it should emit.
type windowsRun struct {
	operatortest.Collector
	t       *testing.T
	config  WindowsConfig
	per     perOf
	byEnd   map[int64][]sample
	emitted [][2]int64 // the end of the window and the ID
}

func (w *windowsRun) Emit(b *dataflow.Batch) error {
	if len(b.Selected) > w.Room {
		return dataflow.ErrFull
	}
	for _, row := range b.Selected {
		cell := func(c int) codecs.Value { return b.Columns.Cols[c].Value(int(row)) }
		id, end := cell(0).Int(), cell(endColumn).Int()
		if cell(textColumn).Str != textOf(id) || cell(startColumn).Int() != end-w.config.SizeMs || !b.Final {
			w.t.Fatalf("row %d has other cells", id)
		}
		w.emitted = append(w.emitted, [2]int64{end, id})
	}
	return nil
}

// batch makes a batch of rows, and adds them to their windows.
func (w *windowsRun) batch(rows []sample) *dataflow.Batch {
	b := &dataflow.Batch{Source: rows[0].source, Rows: len(rows)}
	b.Columns.Reset(len(rows), textColumn+1)
	for row, r := range rows {
		for c, v := range []int64{r.id, r.a, r.b, r.per} {
			b.Columns.Cols[c].Set(row, codecs.IntValue(v))
		}
		b.Columns.Cols[textColumn].Set(row, codecs.StringValue(textOf(r.id)))
		_, first := windows.TumblingWindow(r.t.Minus(w.config.SizeMs), w.config.EveryMs)
		b.Selected, b.Times, b.Order = append(b.Selected, int32(row)), append(b.Times, r.t), append(b.Order, log.Offset(r.id))
		b.Windows = append(b.Windows, first)
		for start := int64(first); start <= int64(r.t) && !failsFor(r.id); start += w.config.EveryMs {
			end, placed := start+w.config.SizeMs, r
			placed.per = w.per.of(r, end)
			w.byEnd[end] = append(w.byEnd[end], placed)
		}
	}
	return b
}

// check compares the rows that have been emitted with the first ones of the windows that have closed.
func (w *windowsRun) check(mark dataflow.Time) {
	var want [][2]int64
	for _, end := range slices.Sorted(maps.Keys(w.byEnd)) {
		if dataflow.Time(end) <= mark {
			for _, id := range firstIDs(w.byEnd[end], w.config.Config) {
				want = append(want, [2]int64{end, id})
			}
			delete(w.byEnd, end)
		}
	}
	if !slices.Equal(w.emitted, want) {
		w.t.Fatalf("at %d: %v, want %v", mark, w.emitted, want)
	}
	w.emitted = nil
}

// runWindows returns the size of the state after some batches, and the counts and dead letters. Each restart has the next
// number of workers.
func runWindows(t *testing.T, seed uint64, workers ...int) (trace []string) {
	random, disturbing := rand.New(rand.NewPCG(seed, 3)), rand.New(rand.NewPCG(seed, uint64(workers[0])))
	w := &windowsRun{t: t, per: perOf{shifted: seed%4 == 1}, byEnd: map[int64][]sample{}}
	w.config = WindowsConfig{Config: randomRanking(random), SizeMs: 10, EveryMs: []int64{10, 5, 4}[seed%3],
		Start: startColumn, End: endColumn, ReadsBounds: w.per.shifted}
	w.config.Per, w.config.N = []dataflow.Expr{w.per}, []int{1, 2, 3, 5, 12}[seed%5]
	var in dataflow.Operator
	rig := statetest.New(t, func() *Windows {
		op := NewWindows(w.config)
		in, workers = operatortest.Divide(op, workers[0], 3), append(workers[1:], workers[0])
		return op
	})
	for step, id := 0, int64(0); step < 30; step++ {
		mark, source := dataflow.Time(step), random.IntN(3)
		rows := make([]sample, 1+random.IntN(20))
		for i := range rows {
			rows[i], id = randomSample(random, id), id+1
			rows[i].t, rows[i].source = mark+dataflow.Time(random.IntN(4)), source
			if seed%2 == 0 {
				rows[i].source = -1
			}
		}
		feed(t, in, w.batch(rows), w)
		if step == 29 {
			mark = dataflow.MaxTime
		}
		if step%3 == 0 { // in between, rankings stay open
			trace = append(trace, fmt.Sprint(rig.Bytes()))
		}
		for done := false; !done; {
			rig.Disturb(disturbing)
			w.Room = disturbing.IntN(9)
			var err error
			if done, err = rig.Op.OnWatermark(mark, w); err != nil {
				t.Fatal(err)
			}
		}
		w.check(mark)
	}
	if left := rig.Bytes(); left != 0 {
		t.Fatalf("seed %d: %d bytes are left", seed, left)
	}
	return append(trace, fmt.Sprint(w.UsedRows, w.Missed, w.Reasons))
}

// TestWindows: each window gives its first rows once and in order, and leaves no state, for any number of workers.
func TestWindows(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 30) {
		if one, several := runWindows(t, seed, 1), runWindows(t, seed, 2, 7, 1); !slices.Equal(one, several) {
			t.Fatalf("seed %d: several workers give %v, one gives %v", seed, several, one)
		}
	}
}

// TestWindowsListRankingsInRounds closes more rankings at once than a round lists.
func TestWindowsListRankingsInRounds(t *testing.T) {
	t.Parallel()
	for _, workers := range []int{1, 7} {
		w := &windowsRun{t: t, byEnd: map[int64][]sample{}}
		w.Room, w.config = maxRows, WindowsConfig{SizeMs: 10, EveryMs: 10, Start: startColumn, End: endColumn,
			Config: Config{By: by(1, true), N: 2, Per: []dataflow.Expr{w.per}}}
		op, random := NewWindows(w.config), rand.New(rand.NewPCG(1, 2))
		rows := make([]sample, 6000)
		for i := range rows {
			rows[i] = sample{id: int64(4 * i), per: random.Int64N(20), t: dataflow.Time(random.IntN(2000))}
		}
		slices.SortFunc(rows, func(x, y sample) int { return cmp.Compare(x.per, y.per) })
		feed(t, operatortest.Divide(op, workers, 1), w.batch(rows), w)
		for _, mark := range []dataflow.Time{1500, dataflow.MaxTime} {
			for done := false; !done; {
				var err error
				if done, err = op.OnWatermark(mark, w); err != nil {
					t.Fatal(err)
				}
			}
			w.check(mark)
		}
	}
}

// TestWindowsKeepFewRows: a ranking has fewer than 2N candidates, even if each row is better than the ones before.
func TestWindowsKeepFewRows(t *testing.T) {
	t.Parallel()
	w := &windowsRun{t: t, byEnd: map[int64][]sample{}}
	w.config = WindowsConfig{Config: Config{By: by(1, true), N: 3}, SizeMs: 10, EveryMs: 10, Start: startColumn,
		End: endColumn}
	rig := statetest.New(t, func() *Windows { return NewWindows(w.config) })
	for i := range int64(100) {
		feed(t, rig.Op, w.batch([]sample{{id: 4*i + 3, a: i}}), w)
		if rig.Bytes() > 6*int64(len(textOf(3))+150) {
			t.Fatalf("%d bytes after %d rows", rig.Bytes(), i+1)
		}
	}
}
