package joins

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"leat/dataflow"
	"leat/internal/testenv"
	"leat/log"
)

// indexRun is a spillRun whose index keeps its settings over restarts.
type indexRun struct {
	*spillRun
	limit    int64
	keepsOld bool
}

func newIndexRun(t *testing.T, c Config, hotBytes int, keepsOld bool) *indexRun {
	r := &indexRun{spillRun: newSpillRun(t, c, hotBytes), limit: math.MaxInt64, keepsOld: keepsOld}
	r.configure = func(j *Join) {
		if r.keepsOld {
			swapLists(j)
			j.LimitIndex(0)
		} else {
			j.LimitIndex(r.limit)
		}
	}
	r.configure(r.join)
	return r
}

// swapLists exchanges the old lists of a join with the present ones. Without room for blocks, such a join stores its
// rows as release 0.7 did, and converts none.
func swapLists(j *Join) {
	o := &j.disk.index.overflow
	o.old, o.expiring = o.expiring, o.old
}

// upgrade ends the old format.
func (r *indexRun) upgrade() {
	if r.keepsOld {
		r.keepsOld = false
		swapLists(r.join)
		r.join.LimitIndex(r.limit)
	}
}

func (r *indexRun) index() *rowIndex { return r.join.disk.index }

func (r *indexRun) setLimit(bytes int64) {
	r.limit = bytes
	if !r.keepsOld {
		r.join.LimitIndex(bytes)
	}
}

// hasOldRows reports whether rows have yet to be converted.
func (r *indexRun) hasOldRows() bool {
	old := r.index().overflow.old
	return min(firstTime(old[Left]), firstTime(old[Right])) < dataflow.MaxTime
}

// wantRowsOf compares a finished run with that of an ordered join. Pairs on arrival come earlier, and in any order.
func (r *indexRun) wantRowsOf(plain *spillRun) {
	r.t.Helper()
	if r.config.OnArrival {
		for _, run := range []*spillRun{plain, r.spillRun} {
			run.events = slices.DeleteFunc(run.events, func(e string) bool { return strings.HasPrefix(e, "unmatched") })
			run.events = append(run.events, fmt.Sprint("unmatched: ", run.unmatched))
			slices.Sort(run.events)
		}
	}
	r.wantResultsOf(plain)
	if left := r.join.StateBytes(); left != 0 {
		r.t.Fatalf("%d bytes of state are left", left)
	}
}

// inOrder returns a run of the same join that waits for the watermark, and stays in memory.
func inOrder(t *testing.T, c Config) *spillRun {
	c.OnArrival = false
	return newSpillRun(t, c, hotKeyBytes)
}

// randomIndexedConfig returns a join that has an index, with times a hundred times those of randomConfig. So a block
// ends for its time span now and then.
func randomIndexedConfig(random *rand.Rand) Config {
	c := randomConfig(random)
	for c.Table {
		c = randomConfig(random)
	}
	c.Unordered, c.Counts = false, random.IntN(4) > 0
	if c.OnArrival = c.Existence != Anti && random.IntN(2) == 0; c.OnArrival {
		c.Once, c.Counts, c.Behind, c.RightBehind, c.First, c.Partitions = false, true, false, false, 0, [2]int{2, 2}
		if c.Existence == Semi {
			c.Condition = nil
		}
	}
	alone := [2]bool{c.Outer[Left] || c.Existence != Pairs, c.Outer[Right]}
	c.Reach = Interval(100*random.Int64N(30), 100*random.Int64N(30), alone, c.Once)
	if c.OnArrival && random.IntN(4) == 0 {
		c.Reach = Windows(nil, 100+100*random.Int64N(30))
	}
	return c
}

// TestPlacesOfRowsChangeNoResult: rows, dead letters and counts are those of a join in memory, whether the rows are in
// blocks, in the overflow or in the old format, and whenever they move or the join restarts.
func TestPlacesOfRowsChangeNoResult(t *testing.T) {
	t.Parallel()
	random, mixed := testenv.Rand(t), 0
	for range testenv.Count(20, 150) {
		c, keys := randomIndexedConfig(random), []int{3, 20, 100}[random.IntN(3)]
		plain, r := inOrder(t, c), newIndexRun(t, c, 4<<(8+random.IntN(8)), random.IntN(3) == 0)
		r.index().blocks.summary.next = []uint64{0, 1<<25 - 3, 1<<32 - 3}[random.IntN(3)]
		r.room = 5 + random.IntN(100)
		r.disturb(random)
		disturb, changes := r.afterStep, 0
		r.afterStep = func() bool {
			if changes > 0 && random.IntN(8) == 0 {
				changes--
				r.setLimit([]int64{0, random.Int64N(2000), math.MaxInt64, math.MaxInt64}[random.IntN(4)])
				if random.IntN(3) == 0 {
					r.upgrade()
				}
			}
			mixed += bit(r.index().blocks.journal.Len() > 0 && !r.index().overflow.isEmpty())
			return disturb()
		}
		w, offset := dataflow.Time(0), log.Offset(0)
		for step := range 20 {
			source, rows := (step+random.IntN(2))%4, make([]givenRow, random.IntN(30))
			for i := range rows {
				offset += log.Offset(1 + random.IntN(50))
				rows[i] = givenRow{w + dataflow.Time(100*random.IntN(20)), offset, 2 * int64(random.IntN(keys)-1)}
			}
			next, length := w+dataflow.Time(100*random.IntN(8)), []int{12, 12, 12, 300, maxBlockRowBytes}[random.IntN(5)]
			changes = 1
			for _, run := range []*spillRun{plain, r.spillRun} {
				run.feed(source, w, rows, length)
				run.drain(next)
			}
			w = next
		}
		plain.drain(dataflow.MaxTime)
		r.drain(dataflow.MaxTime)
		r.wantRowsOf(plain)
	}
	if mixed < 100 {
		t.Errorf("only %d steps had flags in the journal and rows in the overflow", mixed)
	}
}

// eachIndexedJoin runs a test for a full join that has spilled, and for one that pairs its rows on arrival.
func eachIndexedJoin(t *testing.T, reachMs int64, test func(t *testing.T, c Config)) {
	full := [2]bool{true, true}
	for name, onArrival := range map[string]bool{"spilled": false, "on arrival": true} {
		t.Run(name, func(t *testing.T) {
			c := newJoinRun(t, Interval(reachMs, reachMs, full, false), full, false).config
			c.Counts, c.OnArrival = true, onArrival
			test(t, c)
		})
	}
}

// feedKeys passes n rows to a side, with the times and offsets from first on. Their keys are the multiples of a number.
func (r *spillRun) feedKeys(side, first, n int, multiple int64) {
	rows := make([]givenRow, n)
	for i := range rows {
		rows[i] = givenRow{dataflow.Time(first + i), log.Offset(first + i), 2 + multiple*int64(i)}
	}
	r.feed(2*side, 0, rows, 12)
}

// crashAfterEachChange restarts the run after each step that has changed the store, and bounds the size of the changes.
func (r *indexRun) crashAfterEachChange() (crashes *int) {
	crashes = new(int)
	r.afterStep = func() (restarted bool) {
		changed := r.graph.Store().Usage().Changed
		if changed > 2*stepBytes {
			r.t.Fatalf("a step has changed %d bytes", changed)
		}
		if changed == 0 {
			return false
		}
		*crashes++
		r.save(false)
		r.restart()
		return true
	}
	return crashes
}

// TestRowsMoveInSteps: old rows are converted, and rows leave a table that has become too large. The join is killed
// after each step of either, and marks survive.
func TestRowsMoveInSteps(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const n, reach = 12_000, 50_000
	eachIndexedJoin(t, reach, func(t *testing.T, c Config) {
		plain, r := inOrder(t, c), newIndexRun(t, c, hotKeyBytes, true)
		both := func(first int, multiples [2]int64, w dataflow.Time) {
			r.afterStep = nil
			for _, run := range []*spillRun{plain, r.spillRun} {
				run.feedKeys(Left, first, n, multiples[Left])
				run.feedKeys(Right, first, n, multiples[Right])
				run.save(run != plain)
				run.drain(w)
			}
			r.save(false)
		}
		crashing := func(w dataflow.Time) (crashes int) {
			count := r.crashAfterEachChange()
			plain.drain(w)
			r.drain(w)
			return *count
		}
		w := dataflow.Time(n + reach*bit(!c.OnArrival)) // all pairs are made, and no row has expired
		both(0, [2]int64{2, 3}, w)
		r.upgrade()
		if all, _ := r.join.IndexBytes(); all > 0 || !r.hasOldRows() {
			t.Fatalf("the join has not kept the old format, and has a table of %d bytes", all)
		}
		if crashes := crashing(w); crashes < 3 || r.hasOldRows() || !r.index().overflow.isEmpty() {
			t.Fatalf("after %d crashes, %d rows are not in blocks", crashes, r.index().overflow.rows.Len())
		}
		all, _ := r.join.IndexBytes()
		r.setLimit(all / 10)
		if _, inMemory := r.join.IndexBytes(); all < 2*n*tableRowBytes || all > r.join.StateBytes() || inMemory > 0 {
			t.Fatalf("the table has %d bytes, and %d stay in memory above the limit", all, inMemory)
		}
		crashes := crashing(w)
		if all, inMemory := r.join.IndexBytes(); crashes < 2 || all > r.limit || all < r.limit/2 || inMemory != all {
			t.Fatalf("after %d crashes, the table has %d bytes, %d in memory, of %d", crashes, all, inMemory, r.limit)
		}
		if c.OnArrival {
			both(n, [2]int64{5, 7}, w)
		}
		r.afterStep = nil
		plain.drain(dataflow.MaxTime)
		r.drain(dataflow.MaxTime)
		r.wantRowsOf(plain)
	})
}

// tableMemory returns what the hash tables and the descriptions of the blocks really take.
func (x *rowBlocks) tableMemory() (bytes int64) {
	for side := range x.sides {
		s := &x.sides[side]
		bytes += int64(cap(s.blocks))*int64(unsafe.Sizeof(rowBlock{})) + 4*int64(cap(s.expiring))
		for _, shard := range s.table.shards {
			bytes += 8 * int64(cap(shard.slots))
		}
	}
	return bytes
}

// TestBlocksOfASteadyJoin: rows share their entries. Neither the store nor the table grows with time, although each
// step has a row that outlives the test. The table takes about the memory that it counts.
func TestBlocksOfASteadyJoin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const n, steps = 1000, 80
	eachIndexedJoin(t, 5*n, func(t *testing.T, c Config) {
		c.Outer, c.Reach = [2]bool{}, Interval(5*n, 5*n, [2]bool{}, false)
		r, early := newIndexRun(t, c, hotKeyBytes, false), int64(0)
		x, rows := &r.index().blocks, make([]givenRow, n)
		size := func() int64 { return x.store.Bytes() + x.journal.Bytes() + x.summary.tableBytes() }
		for step := range steps {
			for i := range rows {
				at := step*n + i
				rows[i] = givenRow{dataflow.Time(at), log.Offset(at), int64(2 + at)}
			}
			rows[n-1].t += 1 << 30
			r.feed(0, 0, rows, 12)
			r.feed(2, 0, rows, 12)
			r.save(true)
			r.drain(dataflow.Time(step * n))
			r.events = nil
			if step == 40 {
				early = size()
			}
			if counted, real := x.summary.tableBytes(), x.tableMemory(); step >= 10 && (real > 2*counted || real < counted/2) {
				t.Fatalf("step %d: the table counts %d bytes, and takes %d", step, counted, real)
			}
		}
		const lastingBytes = 2 * (steps - 40) * 400 // the long-lived rows, with a block each
		if late := size(); late > early+lastingBytes {
			t.Errorf("the index has grown from %d to %d bytes", early, late)
		}
		if entries := x.store.Len() + x.journal.Len(); entries > x.summary.rows/20 || !r.index().overflow.isEmpty() {
			t.Errorf("%d rows have %d entries, and %d have overflowed", x.summary.rows, entries, r.index().overflow.rows.Len())
		}
	})
}

// TestSearchOfAHotKey: the work for a row does not grow with the rows of its key that it does not need.
func TestSearchOfAHotKey(t *testing.T) {
	t.Parallel()
	const n = 3000
	c := newJoinRun(t, Interval(n, n, [2]bool{true, false}, false), [2]bool{}, false).config
	c.Existence, c.Counts, c.OnArrival = Semi, true, true
	r := newIndexRun(t, c, hotKeyBytes, false)
	r.feedKey(Right, 0, n, 12)
	r.drain(0)
	r.save(false)
	r.disk.Read.Store(0)
	r.feedKey(Left, n, 1, 12)
	r.drain(0)
	if inBlocks, read := r.index().blocks.summary.rows, r.disk.Read.Load(); inBlocks > keyRows || read > 200 {
		t.Errorf("%d rows of the key are in blocks, and a probe has read %d entries", inBlocks, read)
	}
	if rows := len(r.events) - 2; rows != 1 {
		t.Errorf("%d joined rows, want 1", rows)
	}
}
