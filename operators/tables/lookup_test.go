package tables

import (
	"errors"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/internal/operatortest"
)

// oneValue is a LookupTable in which every key has the same value. "" means none.
type oneValue struct{ value string }

func (*oneValue) End()       {}
func (*oneValue) Added() int { return 0 }

func (o *oneValue) Find([]byte) ([]codecs.Value, error) {
	if o.value == "" {
		return nil, nil
	}
	return []codecs.Value{codecs.StringValue(o.value)}, nil
}

// noRoom is an Emitter that refuses every batch.
type noRoom struct{ dataflow.Emitter }

func (noRoom) Emit(*dataflow.Batch) error { return dataflow.ErrFull }

// TestLookupTakesBackWhatItAdded also restores the operator after each row, and offers each row twice.
func TestLookupTakesBackWhatItAdded(t *testing.T) {
	t.Parallel()
	const dropped = "(dropped)"
	table := &oneValue{}
	create := func() *Lookup {
		c := operators.LookupConfig{Key: dataflow.Column(0), Inner: true, Columns: []int{1}, Tables: []operators.LookupTable{table}}
		return NewLookup(c, []int{0}, false)
	}
	l := create()
	var log []dataflow.StateEntry
	for i, step := range []struct {
		id          int64
		takenBack   bool
		value, want string
	}{
		{1, false, "old", "old"}, {2, false, "", dropped},
		{1, true, "new", "old"}, {2, true, "new", dropped},
		{1, false, "new", "new"}, {1, true, "", "new"},
	} {
		table.value = step.value
		batch := func() *dataflow.Batch {
			b := operatortest.Column(codecs.IntValue(step.id))
			b.TakenBack = []bool{step.takenBack}
			return b
		}
		if err := l.Process(0, batch(), noRoom{}); !errors.Is(err, dataflow.ErrFull) {
			t.Fatal(err)
		}
		b, got := batch(), dropped
		if err := l.Process(0, b, &operatortest.Collector{}); err != nil {
			t.Fatal(err)
		}
		if len(b.Selected) > 0 {
			got = b.Columns.Cols[1].Value(0).Str
		}
		if got != step.want {
			t.Errorf("step %d: %q, want %q", i, got, step.want)
		}
		log = operatortest.Snapshot(t, l, log, i == 3)
		l = create()
		restoreAll(t, l, log)
	}
	if l.StateBytes() != 0 {
		t.Errorf("%d bytes are left without rows", l.StateBytes())
	}
}
