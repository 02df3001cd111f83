package consolidation

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/internal/testenv"
	"leat/operators/internal/statetest"
)

// rig feeds a Consolidator with rows of an id and a value, and applies its output to a table.
type rig struct {
	dataflow.Emitter
	*statetest.Rig[*Consolidator]
	t        *testing.T
	onlyAdds bool
	room     int

	input, output map[int64]int64
	emitted       []int64 // ids, one for each change
}

// newRig returns a rig whose Consolidator has 2, 7 and 1 workers in turn, from restart to restart.
func newRig(t *testing.T) *rig {
	starts := 0
	r := &rig{t: t, input: map[int64]int64{}, output: map[int64]int64{}}
	r.Rig = statetest.New(t, func() *Consolidator {
		n := New(Config{Identity: []int{0}, OnlyAdds: func() bool { return r.onlyAdds }})
		if starts++; starts%3 > 0 {
			n.Divide(crew.New(crew.Config{Size: 5*(starts%3) - 3}))
		}
		return n
	})
	return r
}

func (r *rig) Emit(b *dataflow.Batch) error {
	if len(b.Selected) > r.room {
		return dataflow.ErrFull
	}
	for i, row := range b.Selected {
		id, value := b.Columns.Cols[0].Value(int(row)).Int(), b.Columns.Cols[1].Value(int(row)).Int()
		if old, there := r.output[id]; there != b.Retracted[row] || there && old != value {
			r.t.Fatalf("row %d with value %d, retracted %t, does not fit %v", id, value, b.Retracted[row], r.output)
		}
		r.output[id] = value
		if b.Retracted[row] {
			delete(r.output, id)
		}
		if i == 0 || r.emitted[len(r.emitted)-1] != id {
			r.emitted = append(r.emitted, id)
		}
	}
	return nil
}

// feed passes a batch that sets the values of some rows, given as id and value. A negative value deletes the row.
func (r *rig) feed(changes ...[2]int64) {
	b := &dataflow.Batch{Source: -1}
	b.Columns.Reset(2*len(changes), 2)
	add := func(id, value int64, retracted bool) {
		b.Columns.Cols[0].Set(b.Rows, codecs.IntValue(id))
		b.Columns.Cols[1].Set(b.Rows, codecs.IntValue(value))
		b.Selected, b.Retracted = append(b.Selected, int32(b.Rows)), append(b.Retracted, retracted)
		b.Rows++
	}
	for _, c := range changes {
		if old, there := r.input[c[0]]; there {
			add(c[0], old, true)
		}
		delete(r.input, c[0])
		if c[1] >= 0 {
			r.input[c[0]] = c[1]
			add(c[0], c[1], false)
		}
	}
	if err := r.Op.Process(0, b, r); err != nil {
		r.t.Fatal(err)
	}
}

// step calls OnChanges with room for some rows.
func (r *rig) step(room int) (done bool) {
	r.room = room
	done, err := r.Op.OnChanges(r)
	if err != nil {
		r.t.Fatal(err)
	}
	return done
}

// TestNet: a round emits one change for each row that differs from before the round, whatever happens to the state in
// between. Rounds that are interrupted by further input still end with the right rows.
func TestNet(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, r := rand.New(rand.NewPCG(seed, 1)), newRig(t)
			feed := func() {
				var changes [][2]int64
				for range random.IntN(12) {
					changes = append(changes, [2]int64{random.Int64N(20), random.Int64N(4) - 2})
				}
				r.feed(changes...)
				r.Disturb(random)
			}
			for round := range 6 {
				before, interrupted := maps.Clone(r.output), round%2 == 1
				for r.emitted = nil; random.IntN(8) > 0; {
					feed()
				}
				for !r.step(random.IntN(8)) {
					r.Disturb(random)
					if interrupted && random.IntN(10) == 0 {
						feed()
					}
				}
				if !maps.Equal(r.output, r.input) || r.Bytes() != 0 {
					t.Fatalf("got %v, want %v; %d bytes of state are left", r.output, r.input, r.Bytes())
				}
				if got, want := slices.Sorted(slices.Values(r.emitted)), differences(before, r.input); !interrupted &&
					!slices.Equal(got, want) {
					t.Fatalf("changes of the rows %v, want %v", got, want)
				}
			}
		})
	}
}

// differences returns the ids whose rows are not the same in two tables.
func differences(a, b map[int64]int64) (ids []int64) {
	for id := range int64(20) {
		x, inA := a[id]
		if y, inB := b[id]; inA != inB || x != y {
			ids = append(ids, id)
		}
	}
	return ids
}

// TestOrder: rows leave in the order of their first changes, also through several chunks of the stored queue.
func TestOrder(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	var want []int64
	for id := int64(3 * maxChanges); id > 0; id-- {
		want = append(want, id)
		r.feed([2]int64{id, 1}, [2]int64{3 * maxChanges, id})
		if id == maxChanges/2 {
			r.Commit(false)
			r.Restart(true)
		}
	}
	for !r.step(700) {
	}
	if !slices.Equal(r.emitted, want) {
		t.Errorf("got %v", r.emitted)
	}
}

// TestFinalRowsDoNotWait: while rows are only added they pass, and those for which there is no room leave next.
func TestFinalRowsDoNotWait(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.onlyAdds, r.room = true, 1
	r.feed([2]int64{1, 1})
	if len(r.output) != 1 || r.Op.Backlogged() {
		t.Fatalf("a final row waits")
	}
	r.feed([2]int64{2, 1}, [2]int64{3, 1})
	if len(r.output) != 1 || !r.Op.Backlogged() {
		t.Fatalf("final rows without room are not due")
	}
	r.feed([2]int64{1, -1})
	if r.Op.Backlogged() {
		t.Fatalf("a row that is retracted is due, although it may be added again")
	}
}
