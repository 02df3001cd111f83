package joins

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/internal/testenv"
)

// meteredDisk counts the bytes of the values that are read.
type meteredDisk struct {
	keyedtest.Disk
	loaded int
}

type meteredCursor struct {
	keyed.Cursor
	disk *meteredDisk
}

func (d *meteredDisk) NewCursor() (keyed.Cursor, error) {
	c, err := d.Disk.NewCursor()
	return meteredCursor{c, d}, err
}

func (c meteredCursor) Next() bool {
	c.disk.loaded += len(c.Value())
	return c.Cursor.Next()
}

// sameEnding holds for about one pair in a thousand: those whose offsets of four digits differ only in the first.
type sameEnding struct{}

func (sameEnding) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	return codecs.BoolValue(b.Columns.Cols[0].Value(row).Str[3:6] == b.Columns.Cols[1].Value(row).Str[3:6]), nil
}

// TestStepsOfAHotKey: no step reads or writes more than a few MiB of a key with 16 MiB on a side, even after a restart.
func TestStepsOfAHotKey(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const many, wide = 256, 64 << 10
	for _, kind := range []struct {
		name          string
		config        Config
		rows, lengths [2]int
	}{
		{"left side", Config{}, [2]int{many, 1}, [2]int{wide, 12}},
		{"right side", Config{}, [2]int{1, many}, [2]int{12, wide}},
		{"wide partner", Config{}, [2]int{many, 1}, [2]int{12, wide}},
		{"table", Config{Table: true}, [2]int{many, 1}, [2]int{12, wide}},
		{"on arrival", Config{OnArrival: true}, [2]int{1, many}, [2]int{12, wide}},
		{"full", Config{Outer: [2]bool{true, true}, Condition: sameEnding{}}, [2]int{many, many + 9}, [2]int{wide, wide}},
		{"once", Config{Outer: [2]bool{true, true}, Once: true}, [2]int{many, many}, [2]int{wide, wide}},
		{"semi", Config{Existence: Semi}, [2]int{many, many}, [2]int{wide, wide}},
		{"anti", Config{Existence: Anti, Condition: sameEnding{}}, [2]int{many + 9, many}, [2]int{wide, wide}},
	} {
		c, usual := kind.config, newJoinRun(t, Windows(nil, 1), [2]bool{}, false).config
		c.Keys, c.Columns, c.Partitions, c.Counts = usual.Keys, usual.Columns, usual.Partitions, true
		alone := [2]bool{c.Outer[Left] || c.Existence != Pairs, c.Outer[Right]}
		reaches := []Reach{Interval(5000, 5000, alone, c.Once), Windows(nil, 5000)}
		if c.Table {
			reaches = []Reach{Interval(5000, 0, alone, false)}
		}
		for _, c.Reach = range reaches {
			t.Run(fmt.Sprintf("%s, %T", kind.name, c.Reach), func(t *testing.T) {
				plain, spilled := newSpillRun(t, c, hotKeyBytes), newSpillRun(t, c, hotKeyBytes)
				for _, r := range []*spillRun{plain, spilled} {
					r.feedKey(Right, 1000, kind.rows[Right], kind.lengths[Right])
					r.feedKey(Left, 2000, kind.rows[Left], kind.lengths[Left])
				}
				spilled.save(true)
				spilled.limitSteps(testenv.Rand(t), hotKeyBytes+5*stepBytes)
				plain.drain(dataflow.MaxTime)
				spilled.drain(dataflow.MaxTime)
				spilled.wantResultsOf(plain)
			})
		}
	}
}

// limitSteps fails the test if a step reads and writes more than some bytes. The run restarts now and then.
func (r *spillRun) limitSteps(random *rand.Rand, limit int) {
	rarity := 10
	r.disk.loaded, r.disk.Written = 0, 0
	r.afterStep = func() (restarted bool) {
		r.save(false)
		if r.disk.loaded+r.disk.Written > limit {
			r.t.Fatalf("a step has read %d bytes and written %d", r.disk.loaded, r.disk.Written)
		}
		r.disk.loaded, r.disk.Written = 0, 0
		if random.IntN(rarity) > 0 {
			return false
		}
		rarity *= 3
		r.restart()
		return true
	}
}

// TestPairsOfAHotKeyDoNotPileUp: an interval join emits its pairs while it makes them.
func TestPairsOfAHotKeyDoNotPileUp(t *testing.T) {
	t.Parallel()
	const n = 300
	r := newSpillRun(t, newJoinRun(t, Interval(n, n, [2]bool{}, false), [2]bool{}, false).config, 16<<10)
	r.feedKey(Left, 0, n, 12)
	r.feedKey(Right, 0, n, 12)
	r.save(true)
	var most int64
	r.afterStep = func() (restarted bool) {
		most = max(most, r.graph.SpilledBytes())
		return false
	}
	r.drain(dataflow.MaxTime)
	if pairs, all := len(r.events)-1, r.join.disk.added; pairs != n*n || most > all/5 {
		t.Errorf("%d pairs of %d have %d bytes, and the state had up to %d", pairs, n*n, all, most)
	}
}
