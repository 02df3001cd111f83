package aggregates

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/internal/testenv"
)

// spillTwins add the same values to a group of several partials that spill, and to one that stays in memory.
type spillTwins struct {
	*testing.T
	spec   Spec
	list   *List
	values *SpilledValues
	store  *keyed.Store
	disk   keyedtest.Disk
	parts  []Partial
	plain  Partial
}

const twinsExpire = 100

func newSpillTwins(t *testing.T, spec Spec, partials int) *spillTwins {
	w := &spillTwins{T: t, spec: spec, store: &keyed.Store{}}
	w.restart()
	w.plain = w.newPartial()
	for range partials {
		w.parts = append(w.parts, w.newPartial())
	}
	return w
}

func (w *spillTwins) check(err error) {
	if err != nil {
		w.Fatal(err)
	}
}

func (w *spillTwins) newPartial() Partial {
	groups := w.list.NewGroups()
	return groups.Partial(groups.AddSlot(0), 0)
}

func (w *spillTwins) commit() {
	w.store.Snapshot(&w.disk, false)
	w.store.Evict(&w.disk, 0)
}

// restart continues with the sets of the last commit.
func (w *spillTwins) restart() {
	list, err := Compile([]Spec{w.spec})
	w.check(err)
	list.Repeat()
	sizes := w.store.Sizes()
	w.list, w.values, w.store = list, NewSpilledValues(list), &keyed.Store{}
	w.store.Add(0, w.values.Space())
	w.store.Attach(&w.disk, sizes)
}

func (w *spillTwins) add(part int, v codecs.Value) {
	for _, p := range []Partial{w.parts[part], w.plain} {
		w.list.Add(p.Groups, p.Slot, Operands{{v: v}})
	}
}

// spill spills all partials, and reads them back. The first two share a set.
func (w *spillTwins) spill() {
	for i, p := range w.parts {
		w.values.Spill(p, 0, []byte{byte(i / 2)}, nil, twinsExpire)
		w.parts[i] = w.newPartial()
		w.check(w.list.Restore(w.list.Append(nil, p.Groups, p.Slot), w.parts[i].Groups, 0))
	}
	w.commit()
}

func (w *spillTwins) compare() {
	w.Helper()
	got, err := w.list.Result(0, w.parts)
	w.check(err)
	if want, _ := w.list.Result(0, []Partial{w.plain}); got != want {
		w.Fatalf("the result is %.200v, want %.200v", got, want)
	}
}

// expire deletes the sets, with a restart after some of the steps.
func (w *spillTwins) expire(random *rand.Rand) {
	for w.values.Tidy(twinsExpire) {
		w.commit()
		if random.IntN(2) == 0 {
			w.restart()
		}
	}
	if u := w.store.Usage(); u.Bytes != 0 {
		w.Errorf("%d bytes are left", u.Bytes)
	}
}

// TestSpilledValues: no result depends on when values spill, runs are compacted, or partials are joined.
func TestSpilledValues(t *testing.T) {
	t.Parallel()
	fraction := func(x float64) int64 { return int64(math.Float64bits(x)) }
	for _, spec := range []Spec{
		callOf("count_distinct", 0), callOf("mode", 0), callOf("top_k", 7), callOf("percentile", 0),
		callOf("percentile", 100_000), callOf("percentile_cont", 33_333), callOf("at_fraction", fraction(-0.9)),
		callOf("around_fraction", fraction(0.37)), callOf("around_fraction", fraction(-0.37)),
	} {
		t.Run(spec.Fn, func(t *testing.T) {
			w, random := newSpillTwins(t, spec, 3), testenv.Rand(t)
			for range 80 {
				for range random.IntN(150) {
					n := random.IntN(1000) - 500
					all := []codecs.Value{
						codecs.IntValue(int64(n)), codecs.FloatValue(float64(n) / 2),
						codecs.StringValue(fmt.Sprintf("%-60d", n)), codecs.StringValue(fmt.Sprintf("%60d", n)),
					}
					if Named(spec.Fn).Numbers {
						all = all[:2]
					}
					w.add(random.IntN(len(w.parts)), all[random.IntN(len(all))])
				}
				switch random.IntN(8) {
				case 0, 1:
					w.spill()
				case 2, 3:
					w.values.Tidy(twinsExpire - 1)
				case 4:
					w.list.Join(w.parts[0].Groups, 0, w.parts[2])
					w.parts[2] = w.newPartial()
				}
				w.compare()
			}
			w.expire(random)
		})
	}
}

// TestCompactionOfSpilledValues: values that keep coming again take a bounded space. Their counts are right after each
// step, also if the compaction is abandoned.
func TestCompactionOfSpilledValues(t *testing.T) {
	t.Parallel()
	const values, width = 300, 3000
	w, random := newSpillTwins(t, callOf("top_k", values), 1), testenv.Rand(t)
	interrupted := 0
	for range 16 {
		for n := range values {
			if random.IntN(10) > 0 { // so that steps end within blocks
				w.add(0, codecs.StringValue(fmt.Sprintf("%-*d", width, n)))
			}
		}
		w.spill()
		for w.values.Tidy(0) {
			w.commit()
			w.compare()
			if w.values.compaction != nil && interrupted < 2 {
				interrupted++
				w.restart()
			}
		}
		if size := w.store.Usage().Encoded; size > (mergeFactor+2)*values*width {
			t.Fatalf("%d bytes of values take %d", values*width, size)
		}
	}
	if interrupted < 2 {
		t.Errorf("%d compactions have been interrupted", interrupted)
	}
	w.expire(random)
}

// TestRepeatedCountOfSpilledValues: a further result of count_distinct reads only the blocks of the new values.
func TestRepeatedCountOfSpilledValues(t *testing.T) {
	t.Parallel()
	w := newSpillTwins(t, callOf("count_distinct", 0), 1)
	for n := range int64(100_000) {
		w.add(0, codecs.IntValue(2*n))
	}
	w.spill()
	w.compare()
	if !w.values.TakeRescanned() {
		t.Error("the first result does not report that it has read all values")
	}
	before := w.store.Usage().Misses
	w.add(0, codecs.IntValue(70_000))
	w.add(0, codecs.IntValue(70_011))
	w.compare()
	if reads := w.store.Usage().Misses - before; reads > 3 || w.values.TakeRescanned() {
		t.Errorf("two new values have taken %d reads", reads)
	}
	w.values.Discard(w.parts)
	for w.values.Tidy(dataflow.MinTime) {
	}
	if left := w.values.Space().Len(); left != 1 {
		t.Errorf("%d entries are left of a discarded set, want only its later expiry", left)
	}
}
