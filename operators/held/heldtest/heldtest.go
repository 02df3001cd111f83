// Package heldtest runs operators whose results depend on the order of rows, with random watermarks, room for output,
// snapshots, evictions and restarts.
package heldtest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/operators/internal/statetest"
)

// Operator is what the package runs. It gets the columns key and value.
type Operator interface {
	dataflow.Operator
	dataflow.WatermarkHandler
	dataflow.Stateful
	dataflow.Keyed
}

// Row is a row that an operator got.
type Row struct {
	Time      dataflow.Time
	Partition int
	Offset    log.Offset
	Key       string
}

// String returns the row as it is in Output.Rows, before the columns that the operator has added.
func (r Row) String() string {
	return fmt.Sprintf("%s %d/%d at %d", r.Key, r.Partition, r.Offset, r.Time)
}

// Output takes what an operator emits.
type Output struct {
	Rows    []string
	Dropped int // rows that were filtered
	waiting int
	room    int // rows of a batch that it takes at most; 0 = any number
}

// Emit implements dataflow.Emitter.
func (o *Output) Emit(b *dataflow.Batch) error {
	if o.room > 0 && len(b.Selected) > o.room {
		return dataflow.ErrFull
	}
	for _, at := range b.Selected {
		cols := b.Columns.Cols
		text := Row{b.Times[at], b.Source, b.Offsets[at], cols[0].Value(int(at)).Str}.String()
		if want := Value(b.Source, b.Offsets[at]); string(b.Values[at]) != want || cols[1].Value(int(at)).Str != want {
			return fmt.Errorf("%s has the record %q and the value %q", text, b.Values[at], cols[1].Value(int(at)).Str)
		}
		for c := range cols[2:] {
			text += " " + string(codecs.AppendJSON(nil, cols[2+c].Value(int(at))))
		}
		o.Rows = append(o.Rows, text)
	}
	return nil
}

// Filtered implements dataflow.Emitter, as the following methods do.
func (o *Output) Filtered(n int) { o.Dropped += n }

// Waiting counts the rows that are held back.
func (o *Output) Waiting(n int) { o.waiting += n }

func (o *Output) Used(int)                                                {}
func (o *Output) Unnested(int)                                            {}
func (o *Output) LateWindows(int64)                                       {}
func (o *Output) Full() bool                                              { return false }
func (o *Output) Late(*dataflow.Batch, int, dataflow.Time, dataflow.Time) {}
func (o *Output) Dead(*dataflow.Batch, int, string)                       {}

// Value returns the value of a row, which is also its record.
func Value(partition int, offset log.Offset) string { return fmt.Sprintf("%d/%d", partition, offset) }

// MaxWithinMs is the longest time for which an operator in Run may keep a key.
const MaxWithinMs = 60

// Run gives an operator random rows, and returns them in order. create makes the operator, also after a restart.
func Run(t *testing.T, random *rand.Rand, partitions int, create func() Operator) (rows []Row, out *Output) {
	t.Helper()
	rig, out := statetest.New(t, create), &Output{room: random.IntN(3)}
	rig.InStateLog, rig.EncodeStateLog = random.IntN(2) == 0, EncodeStateLog
	advance := func(w dataflow.Time) {
		for done := false; !done; rig.Disturb(random) {
			var err error
			if done, err = rig.Op.OnWatermark(w, out); err != nil {
				t.Fatal(err)
			}
		}
	}
	offsets := make([]log.Offset, partitions)
	w := dataflow.Time(0)
	for range 60 {
		p := random.IntN(partitions)
		r := Row{w + dataflow.Time(random.IntN(20)), p, offsets[p], fmt.Sprint("k", random.IntN(4))}
		offsets[p]++
		rows = append(rows, r)
		Give(t, rig.Op, out, r)
		rig.Disturb(random)
		if random.IntN(4) == 0 {
			w += dataflow.Time(random.IntN(10))
			advance(w)
		}
	}
	rig.InStateLog = false
	advance(w + 20 + MaxWithinMs)
	rig.Commit(false)
	if out.waiting != 0 || rig.Bytes() != 0 || rig.Disk.Len() != 0 {
		t.Fatalf("%d rows wait, %d bytes are left, and %d entries on disk", out.waiting, rig.Bytes(), rig.Disk.Len())
	}
	slices.SortFunc(rows, func(a, b Row) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	return rows, out
}

// Give passes a row to an operator.
func Give(t *testing.T, op Operator, out *Output, r Row) {
	t.Helper()
	value := Value(r.Partition, r.Offset)
	b := &dataflow.Batch{
		Source: r.Partition, Rows: 1, Values: [][]byte{[]byte(value)}, Offsets: []log.Offset{r.Offset},
		Order: []log.Offset{r.Offset}, Times: []dataflow.Time{r.Time}, Selected: []int32{0},
	}
	b.Columns.Reset(1, 2)
	b.Columns.Cols[0].Set(0, codecs.StringValue(r.Key))
	b.Columns.Cols[1].Set(0, codecs.StringValue(value))
	if err := op.Process(0, b, out); err != nil {
		t.Fatal(err)
	}
}

// Advance passes a watermark to an operator until it is done.
func Advance(t *testing.T, op dataflow.WatermarkHandler, out *Output, w dataflow.Time) {
	t.Helper()
	for {
		done, err := op.OnWatermark(w, out)
		if err != nil {
			t.Fatal(err)
		}
		if done {
			return
		}
	}
}
