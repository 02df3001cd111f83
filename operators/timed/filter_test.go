package timed

import (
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
	"leat/operators/internal/entry"
	"leat/operators/internal/operatortest"
	"leat/operators/internal/statetest"
)

// columns is the Period of rows whose two columns are their interval.
type columns struct{}

func (columns) Of(b *dataflow.Batch, row int) (dataflow.Interval, error) {
	at := func(c int) dataflow.Time { return dataflow.Time(b.Columns.Cols[c].Value(row).Int()) }
	return dataflow.Interval{From: at(0), Until: at(1)}, nil
}

func newFilter(stream bool) *Filter {
	return New(Config{
		Period: columns{}, Names: []string{"from", "until", "number"}, Kept: []int{0, 1}, Stream: stream, Number: 2,
	})
}

func batchOf(rows []dataflow.Interval, retracted []bool) *dataflow.Batch {
	b := &dataflow.Batch{Source: -1, Rows: len(rows), Retracted: retracted}
	b.Columns.Reset(len(rows), 2)
	for row, in := range rows {
		b.Columns.Cols[0].Set(row, codecs.IntValue(int64(in.From)))
		b.Columns.Cols[1].Set(row, codecs.IntValue(int64(in.Until)))
		b.Selected = append(b.Selected, int32(row))
	}
	return b
}

// result is the table that the emitted rows add up to.
type result struct {
	operatortest.Collector
	t       *testing.T
	now     dataflow.Time
	rows    map[dataflow.Interval]int
	numbers map[int64]dataflow.Interval // of the rows of a stream
}

func (r *result) Emit(b *dataflow.Batch) error {
	if err := r.Collector.Emit(b); err != nil {
		return err
	}
	for _, row := range b.Selected {
		in, _ := columns{}.Of(b, int(row))
		if !b.Retracted[row] {
			r.rows[in]++
			if in.From > r.now || in.Until <= r.now {
				r.t.Fatalf("%v enters at %d", in, r.now)
			}
		} else if r.rows[in]--; r.rows[in] == 0 {
			delete(r.rows, in)
		}
		if r.numbers == nil {
			continue
		}
		number := b.Columns.Cols[2].Value(int(row)).Int()
		if before, known := r.numbers[number]; known != b.Retracted[row] || known && before != in {
			r.t.Fatalf("row %d is %v and %v", number, before, in)
		}
		r.numbers[number] = in
	}
	return nil
}

func randomInterval(random *rand.Rand, now dataflow.Time) dataflow.Interval {
	in := dataflow.Always()
	if random.IntN(3) > 0 {
		in.From = now + dataflow.Time(random.IntN(12)-4)
	}
	if random.IntN(4) > 0 {
		in.Until = now + dataflow.Time(random.IntN(16)-3)
	}
	return in
}

// TestFilter: after each step of the time, the output has the rows whose intervals include it, and the state has only
// rows that are still to enter or leave. That also holds with full outputs, evictions and restarts.
func TestFilter(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 40) {
		random, stream := rand.New(rand.NewPCG(seed, 1)), seed%2 == 0
		rig := statetest.New(t, func() *Filter { return newFilter(stream) })
		out := &result{t: t, rows: map[dataflow.Interval]int{}}
		if stream {
			out.numbers = map[int64]dataflow.Interval{}
		}
		var input []dataflow.Interval
		var now dataflow.Now
		for range 60 {
			now.Settled, now.Time = now.Time, now.Time+dataflow.Time(random.IntN(5))
			out.now, out.Room = now.Time, random.IntN(4)
			rig.Op.SetNow(now)
			var rows []dataflow.Interval
			var retracted []bool
			for range random.IntN(12) {
				if back := !stream && len(input) > 0 && random.IntN(3) == 0; back {
					at := random.IntN(len(input))
					rows, retracted = append(rows, input[at]), append(retracted, true)
					input = slices.Delete(input, at, at+1)
					continue
				}
				input = append(input, randomInterval(random, now.Time))
				rows, retracted = append(rows, input[len(input)-1]), append(retracted, false)
			}
			offer(t, rig.Op, rows, retracted, out)
			for _, emit := range []func(*Filter, dataflow.Emitter) (bool, error){(*Filter).OnChanges, (*Filter).OnTime} {
				for done := false; !done; {
					rig.Disturb(random)
					rig.Op.SetNow(now)
					done, _ = emit(rig.Op, out)
				}
			}
			check(t, rig.Op, input, out)
		}
	}
}

// offer passes rows to a filter, in smaller batches if the output has no room for them.
func offer(t *testing.T, f *Filter, rows []dataflow.Interval, retracted []bool, out *result) {
	err := f.Process(0, batchOf(rows, retracted), out)
	half := len(rows) / 2
	if errors.Is(err, dataflow.ErrFull) {
		offer(t, f, rows[:half], retracted[:half], out)
		offer(t, f, rows[half:], retracted[half:], out)
	} else if err != nil {
		t.Fatal(err)
	}
}

func check(t *testing.T, f *Filter, input []dataflow.Interval, out *result) {
	t.Helper()
	want, due, stored := map[dataflow.Interval]int{}, dataflow.MaxTime, int64(0)
	for _, in := range input {
		switch {
		case in.Empty() || in.Until <= out.now:
		case in.From > out.now:
			due, stored = min(due, in.From), stored+1
		default:
			want[in]++
			if in.Until != dataflow.MaxTime {
				due, stored = min(due, in.Until), stored+1
			}
		}
	}
	if !maps.Equal(out.rows, want) || f.Due() != due || f.waiting.Len()+f.passing.Len() > stored {
		t.Fatalf("at %d: %v, due at %d, %d stored; want %v, %d, %d", out.now, out.rows, f.Due(),
			f.waiting.Len()+f.passing.Len(), want, due, stored)
	}
}

// notes is a Table whose rows have an interval, a key and a note.
type notes map[string][]byte

func (notes) AppendKey(dst []byte, columns *codecs.Columns, row int) []byte {
	return codecs.AppendKey(dst, columns.Cols[2].Value(row))
}

func (n notes) Emitted(key []byte) []byte { return n[string(key)] }

// noted is the table that the emitted notes add up to, by key.
type noted struct {
	operatortest.Collector
	t    *testing.T
	rows map[int64]string
}

func (n *noted) Emit(b *dataflow.Batch) error {
	if err := n.Collector.Emit(b); err != nil {
		return err
	}
	size := 0
	for _, row := range b.Selected {
		if size >= maxBytes && b.Source < 0 {
			n.t.Fatalf("a batch has more than %d bytes", size)
		}
		key, note := b.Columns.Cols[2].Value(int(row)).Int(), b.Columns.Cols[3].Value(int(row)).Str
		if before, known := n.rows[key]; known != b.Retracted[row] || known && before != note {
			n.t.Fatalf("row %d has had %.20q, and now has %.20q; retracted: %v", key, before, note, b.Retracted[row])
		}
		n.rows[key], size = strings.Clone(note), size+len(note)
		if b.Retracted[row] {
			delete(n.rows, key)
		}
	}
	return nil
}

// TestRowsOfATable: wide rows enter and leave with their own cells, although the filter stores only their keys. It
// begins without its table, so that it also has copies of some of them.
func TestRowsOfATable(t *testing.T) {
	t.Parallel()
	type row struct {
		dataflow.Interval
		note string
	}
	const keys = 30
	random, table, rows := rand.New(rand.NewPCG(1, 2)), notes{}, map[int64]row{}
	c := Config{Period: columns{}, Names: []string{"from", "until", "key", "note"}, Kept: []int{0, 1, 2, 3}}
	rig, out := statetest.New(t, func() *Filter { return New(c) }), &noted{t: t, rows: map[int64]string{}}
	change := func(key int64, r row, retracted bool) {
		b := &dataflow.Batch{Rows: 1, Selected: []int32{0}, Retracted: []bool{retracted}}
		b.Columns.Reset(1, 4)
		var cells []byte
		for i, v := range []codecs.Value{
			codecs.IntValue(int64(r.From)), codecs.IntValue(int64(r.Until)), codecs.IntValue(key), codecs.StringValue(r.note),
		} {
			b.Columns.Cols[i].Set(0, v)
			cells = entry.AppendValue(cells, v)
		}
		if err := rig.Op.Process(0, b, out); err != nil {
			t.Fatal(err)
		}
		table[string(table.AppendKey(nil, &b.Columns, 0))] = cells
	}
	for step := range dataflow.Time(60) {
		if step == 10 {
			c.Table = table
			rig.Resume(statetest.FromLog)
		}
		now := dataflow.Now{Time: 4 * step, Settled: 4*step - 4}
		rig.Op.SetNow(now)
		for range keys / 2 {
			key := random.Int64N(keys)
			if old, known := rows[key]; known {
				change(key, old, true)
			}
			note := strings.Repeat(fmt.Sprint(random.IntN(10)), 1+random.IntN(2)*maxBytes/2)
			rows[key] = row{randomInterval(random, now.Time), note}
			change(key, rows[key], false)
		}
		for done := false; !done; {
			rig.Disturb(random)
			rig.Op.SetNow(now)
			done, _ = rig.Op.OnTime(out)
		}
		want := map[int64]string{}
		for key, r := range rows {
			if r.From <= now.Time && now.Time < r.Until {
				want[key] = r.note
			}
		}
		if !maps.Equal(out.rows, want) {
			t.Fatalf("at %d the rows %v pass, want %v", now.Time, slices.Sorted(maps.Keys(out.rows)),
				slices.Sorted(maps.Keys(want)))
		}
		if size := rig.Bytes(); step > 20 && size > keys*300 {
			t.Fatalf("at %d the state has %d bytes", now.Time, size)
		}
	}
}

// TestHistoryOfStream: the state stays within the span although no changes are emitted.
func TestHistoryOfStream(t *testing.T) {
	t.Parallel()
	f := newFilter(true)
	for now := range dataflow.Time(1000) {
		f.SetNow(dataflow.Now{Time: now})
		offer(t, f, []dataflow.Interval{{From: dataflow.MinTime, Until: now + 10}}, nil, &result{})
	}
	if f.waiting.Len() != 10 {
		t.Errorf("%d rows are stored", f.waiting.Len())
	}
}
