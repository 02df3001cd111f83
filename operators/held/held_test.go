package held

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
)

// TestExchangedRows: rows of an exchange are passed on at once. If the batch is refused, the decisions are undone, and
// there are no dead letters yet.
func TestExchangedRows(t *testing.T) {
	t.Parallel()
	keys := []string{"a", "b", strings.Repeat("k", operators.MaxKeyBytes+1), "a"}
	h := New(Config{Step: "distinct", By: []int{0}})
	judge, out := &once{}, &taker{refuses: errors.New("refused")}
	for _, want := range []error{out.refuses, nil} {
		b := &dataflow.Batch{
			Source: -1, Rows: len(keys), Times: make([]dataflow.Time, len(keys)), Selected: []int32{0, 1, 2, 3},
		}
		b.Columns.Reset(len(keys), 1)
		for i, key := range keys {
			b.Columns.Cols[0].Set(i, codecs.StringValue(key))
		}
		out.refuses = want
		if err := h.Process(b, judge, out); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
		if want != nil && (len(judge.seen) > 0 || out.dead != nil) {
			t.Errorf("a refused batch leaves %d keys and the dead letters %v", len(judge.seen), out.dead)
		}
	}
	if !slices.Equal(out.rows, []int32{0, 1}) || !slices.Equal(out.dead, []int{2}) {
		t.Errorf("the rows %v are passed on, and %v are dead letters", out.rows, out.dead)
	}
}

// once drops rows whose key has been passed on.
type once struct{ seen, before []string }

func (o *once) Commit()                                { o.before = o.seen }
func (o *once) Undo()                                  { o.seen = o.before }
func (o *once) Drops(key []byte, _ dataflow.Time) bool { return slices.Contains(o.seen, string(key)) }
func (o *once) Passed(key []byte, _ dataflow.Time)     { o.seen = append(o.seen, string(key)) }

// taker takes batches, unless it refuses them.
type taker struct {
	dataflow.Emitter
	refuses error
	rows    []int32
	dead    []int
}

func (t *taker) Emit(b *dataflow.Batch) error {
	if t.refuses == nil {
		t.rows = append(t.rows, b.Selected...)
	}
	return t.refuses
}

func (t *taker) Dead(_ *dataflow.Batch, row int, _ string) { t.dead = append(t.dead, row) }
