package joins

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/internal/testenv"
	"leat/log"
	"leat/operators"
)

// moody is a condition that holds for some pairs, and fails for a few.
type moody struct{}

func (moody) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	cells := b.Columns.Cols
	n := crc32.ChecksumIEEE([]byte(nameOf(cells[0].Value(row))+nameOf(cells[1].Value(row)))) % 16
	if n == 0 {
		return codecs.Value{}, errors.New("no answer")
	}
	return codecs.BoolValue(n > 5), nil
}

// nameOf returns the name of a row without its padding.
func nameOf(v codecs.Value) string { return v.Str[:min(len(v.Str), 12)] }

// asJoined passes rows on as if they came from another join.
type asJoined struct{}

func (asJoined) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	b.Source, b.Order = -1, nil
	return out.Emit(b)
}

// graphRun runs a Join in a graph. It is the sink of that graph, and records all that happens.
type graphRun struct {
	t       *testing.T
	config  Config
	graph   *dataflow.Graph
	join    *Join
	room    int // most rows of a batch; 0 = any
	events  []string
	used    int
	log     []log.Block
	rewrite int // index in log at which the current rewrite began; -1 = none

	unmatched sideCounts
}

// start makes a new graph, and restores the state log.
func (r *graphRun) start(workers int) {
	r.graph, r.join = dataflow.NewGraph(dataflow.Input{Partitions: 2}, dataflow.Input{Partitions: 2}), New(r.config)
	from := []int{0, 1}
	for side, behind := range [2]bool{r.config.Behind, r.config.RightBehind} {
		if behind {
			from[side] = r.graph.Add("earlier", "", asJoined{}, side)
		}
	}
	r.graph.Add("join", "", r.join, from...)
	members := crew.New(crew.Config{Size: workers})
	r.t.Cleanup(members.Wait)
	r.graph.Divide(members, dataflow.NewLocalExchange(members))
	if r.config.Behind || r.config.RightBehind {
		if _, _, err := r.graph.Advance(dataflow.MinTime, r); err != nil { // sets the sink for the rows of asJoined
			r.t.Fatal(err)
		}
	}
	r.rewrite = -1
	for _, block := range r.log {
		cursor := block.Records(0, 0)
		for record, ok := cursor.Next(); ok; record, ok = cursor.Next() {
			if err := r.graph.Restore(record.Key, record.Value); err != nil {
				r.t.Fatal(err)
			}
		}
	}
}

// commit writes the state in one of the ways that a job has, and may then restart with other workers.
func (r *graphRun) commit(random *rand.Rand) {
	w := dataflow.StateWriter{ChunkBytes: 4 << 10, Full: random.IntN(6) == 0}
	done, err := w.Full, r.graph.Snapshot(&w)
	if w.Full {
		r.rewrite = len(r.log)
	} else if r.rewrite >= 0 && err == nil {
		done, err = r.graph.Rewrite(&w, 1+random.Int64N(8<<10))
	}
	if err != nil {
		r.t.Fatal(err)
	}
	r.log = append(r.log, w.Chunks...)
	if done {
		r.log, r.rewrite = r.log[r.rewrite:], -1
	} else if r.rewrite < 0 && random.IntN(3) == 0 {
		r.rewrite = len(r.log)
		r.graph.BeginRewrite()
	}
	if random.IntN(3) == 0 {
		r.start([]int{1, 2, 7}[random.IntN(3)])
	}
}

// feed passes rows of a source to the graph. Their names are padded to a length.
func (r *graphRun) feed(source int, w dataflow.Time, rows []givenRow, length int) {
	b := &dataflow.Batch{Source: source, Rows: len(rows)}
	b.Columns.Reset(len(rows), 2)
	for i, row := range rows {
		if row.key >= 0 {
			b.Columns.Cols[0].Set(i, codecs.IntValue(row.key))
		}
		if row.key == 1 && row.offset%8 == 0 {
			b.Columns.Cols[0].Set(i, codecs.StringValue(strings.Repeat("k", operators.MaxKeyBytes)))
		}
		b.Columns.Cols[1].Set(i, codecs.StringValue(fmt.Sprintf("%d/%-*d", source, length, row.offset)))
		b.Times, b.Order = append(b.Times, row.t), append(b.Order, row.offset)
		b.Watermarks, b.Selected = append(b.Watermarks, w), append(b.Selected, int32(i))
	}
	if err := r.graph.Process(b, r); err != nil {
		r.t.Fatal(err)
	}
}

// advance passes a watermark. With random, it commits now and then, also between two batches.
func (r *graphRun) advance(w dataflow.Time, random *rand.Rand) {
	for done := false; !done; {
		var err error
		if done, _, err = r.graph.Advance(w, r); err != nil {
			r.t.Fatal(err)
		}
		if random != nil && random.IntN(5) == 0 {
			r.commit(random)
			done = false // a restored join has yet to act on the watermark
		}
	}
	r.events = append(r.events, fmt.Sprint(r.used, " used, bytes: ", r.graph.StateBytes()))
}

func (r *graphRun) text(b *dataflow.Batch, row int) string {
	left, right := b.Columns.Cols[0].Value(row), b.Columns.Cols[1].Value(row)
	return fmt.Sprint(left.Kind, nameOf(left), len(left.Str), right.Kind, nameOf(right), len(right.Str), b.Times[row])
}

func (r *graphRun) Rows(b *dataflow.Batch) error {
	if r.room > 0 && b.Rows > r.room {
		return dataflow.ErrFull
	}
	for _, row := range b.Selected {
		r.events = append(r.events, r.text(b, int(row)))
	}
	return nil
}

func (r *graphRun) Late(b *dataflow.Batch, row int, start, end dataflow.Time) {
	r.events = append(r.events, fmt.Sprint("late: ", r.text(b, row), start, end))
}

func (r *graphRun) Dead(b *dataflow.Batch, row int, _, reason string) {
	r.events = append(r.events, "dead: "+r.text(b, row)+reason)
}

func (r *graphRun) Used(rows int)        { r.used += rows }
func (r *graphRun) Filtered(int)         {}
func (r *graphRun) Unnested(int)         {}
func (r *graphRun) Waiting(int)          {}
func (r *graphRun) LateWindows(int64)    {}
func (r *graphRun) Full() bool           { return false }
func (r *graphRun) Enter(int) int        { return 0 }
func (r *graphRun) Passed(int, int, int) {}

func (r *graphRun) Unmatched(_ int, rows [2]int64) { r.unmatched.take((*sideCounts)(&rows)) }

// byLog returns the rejected rows, and all other events. Only the order within each of these lists is defined.
func (r *graphRun) byLog() (logs [2][]string) {
	for _, e := range r.events {
		rejected := bit(strings.HasPrefix(e, "dead") || strings.HasPrefix(e, "late"))
		logs[rejected] = append(logs[rejected], e)
	}
	return logs
}

// randomConfig returns a join of any kind.
func randomConfig(random *rand.Rand) Config {
	coin := func() bool { return random.IntN(2) == 0 }
	seldom := func() bool { return random.IntN(4) == 0 }
	c := Config{
		Keys: [2][]int{{0}, {0}}, Outer: [2]bool{coin(), coin()}, Once: seldom(), Partitions: [2]int{2, 2},
		Columns: []Column{{Side: Left, Column: 1, Whole: true}, {Side: Right, Column: 1}},
		Table:   seldom(), Behind: seldom(), RightBehind: seldom(),
	}
	before, after := random.Int64N(30), random.Int64N(30)
	if c.Table {
		c.Outer[Right], c.Once, after = false, false, 0
	}
	alone := c.Outer
	if seldom() {
		c.Existence, c.Outer, c.Once, alone = Semi+Existence(random.IntN(2)), [2]bool{}, false, [2]bool{true, false}
	}
	c.Reach = Interval(before, after, alone, c.Once)
	if !c.Table && coin() {
		c.Reach, c.Unordered = Windows(nil, 1+before), seldom()
	}
	if coin() {
		c.Condition = moody{}
	}
	if c.Behind {
		c.Partitions[Left], c.First = 1, 2
	}
	if c.RightBehind {
		c.Partitions[Right] = 1
	}
	return c
}

// TestAnyNumberOfWorkers: rows, rejects, counts and the size of the state are those of one worker, also with a full
// sink, and with restarts that change the number of workers.
func TestAnyNumberOfWorkers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	random := testenv.Rand(t)
	for turn := range 120 {
		c, steps, most, keys, length := randomConfig(random), 20, 12, 2+random.IntN(20), 12
		room := 1 + random.IntN(8)
		switch turn % 30 {
		case 0: // queues run low
			c.Once, c.Table, c.Existence, c.Reach = false, false, Pairs, Windows(nil, 100)
			steps, most, keys, room = 8, 150, 6, 700
		case 1: // Route does not encode all rows
			steps, most, keys, length = 3, 40, 40, maxPrepared/16
		}
		var runs []*graphRun
		for _, workers := range []int{1, 2, 7, 7} {
			runs = append(runs, &graphRun{t: t, config: c})
			runs[len(runs)-1].start(workers)
		}
		runs[3].room = room
		w, offset := dataflow.Time(0), log.Offset(0)
		for step := range steps {
			source, rows := (step+random.IntN(2))%4, make([]givenRow, random.IntN(most))
			for i := range rows {
				rows[i] = givenRow{w - 2 + dataflow.Time(random.IntN(20)), offset, int64(random.IntN(keys)) - 1}
				offset++
			}
			next := w + dataflow.Time(random.IntN(10))
			if step == steps-1 {
				next = dataflow.MaxTime
			}
			for i, r := range runs {
				r.feed(source, w, rows, length)
				r.advance(next, []*rand.Rand{3: random}[i])
			}
			w = next
		}
		for i, r := range runs[1:] {
			for k, want := range runs[0].byLog() {
				if got := r.byLog()[k]; !slices.Equal(got, want) {
					t.Fatalf("run %d of %+v:\n%.4000s\nwant\n%.4000s", i+1, c, strings.Join(got, "|"), strings.Join(want, "|"))
				}
			}
		}
	}
}

// TestRowsWithoutKeysAreSpread: the unmatched rows of an outer join do not all go to one owner.
func TestRowsWithoutKeysAreSpread(t *testing.T) {
	t.Parallel()
	r := &graphRun{t: t, config: newJoinRun(t, Windows(nil, 10), [2]bool{true, false}, false).config}
	r.start(7)
	rows := make([]givenRow, 700)
	for i := range rows {
		rows[i] = givenRow{1, log.Offset(i), -1}
	}
	r.feed(0, 0, rows, 1)
	for i, o := range r.join.owners {
		if n := len(o.share(0).waiting.all()); n < 80 || n > 120 {
			t.Errorf("owner %d has %d of 700 rows", i, n)
		}
	}
}
