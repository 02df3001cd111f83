package tables

import (
	"errors"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/internal/operatortest"
	"leat/operators/internal/statetest"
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

// TestLookupRetractsWhatItAdded also restores the operator after each row, and offers each row twice.
func TestLookupRetractsWhatItAdded(t *testing.T) {
	t.Parallel()
	for _, how := range statetest.Origins() {
		retractWhatWasAdded(t, how)
	}
}

func retractWhatWasAdded(t *testing.T, how statetest.Origin) {
	const dropped = "(dropped)"
	table := &oneValue{}
	var l *Lookup
	k := statetest.New(t, func() *Lookup {
		c := operators.LookupConfig{Key: dataflow.Column(0), Inner: true, Columns: []int{1}, Tables: []operators.LookupTable{table}}
		l = NewLookup(c, []int{0}, false, 2)
		return l
	})
	k.InStateLog, k.EncodeStateLog = how == statetest.FromStateLog, encodeLookup03
	for i, step := range []struct {
		id          int64
		retracted   bool
		value, want string
	}{
		{1, false, "old", "old"}, {2, false, "", dropped},
		{1, true, "new", "old"}, {2, true, "new", dropped},
		{1, false, "new", "new"}, {1, true, "", "new"},
	} {
		table.value = step.value
		batch := func() *dataflow.Batch {
			b := operatortest.Column(codecs.IntValue(step.id))
			b.Retracted = []bool{step.retracted}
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
		k.Resume(how)
	}
	if bytes := k.Usage().Bytes; bytes != 0 {
		t.Errorf("%d bytes are left without rows", bytes)
	}
}

// TestLookupRetractsInAnyWidth: a filter with now() emits the rows that have waited with all columns, also the empty
// ones that later operators fill. It passes on other rows without those.
func TestLookupRetractsInAnyWidth(t *testing.T) {
	t.Parallel()
	const width = 4
	for _, widths := range [][2]int{{2, 2}, {2, 4}, {4, 2}, {3, 4}, {4, 3}} {
		tables := []operators.LookupTable{&oneValue{"found"}}
		l := NewLookup(operators.LookupConfig{Key: dataflow.Column(0), Columns: []int{1}, Tables: tables}, []int{0}, true, width)
		passes := func(width int, retracted bool) bool {
			b := operatortest.Column(codecs.IntValue(1))
			b.Columns.Widen(width)
			b.Retracted = []bool{retracted}
			if err := l.Process(0, b, &operatortest.Collector{}); err != nil {
				t.Fatal(err)
			}
			return len(b.Selected) == 1
		}
		added := passes(widths[0], false)
		retracted := passes(widths[1], true)
		again := passes(widths[1], true)
		if !added || !retracted || again {
			t.Errorf("widths %v: added = %v, retracted = %v, retracted again = %v", widths, added, retracted, again)
		}
	}
}

// brokenStore is a LookupTable that cannot be read.
type brokenStore struct {
	oneValue
	reads int
}

func (s *brokenStore) Find([]byte) ([]codecs.Value, error) {
	s.reads++
	return nil, operators.ErrLookupFailed
}

func TestLookupFailsIfTheStoreCannotBeRead(t *testing.T) {
	t.Parallel()
	store, out := &brokenStore{}, &operatortest.Collector{}
	c := operators.LookupConfig{Key: dataflow.Column(0), Columns: []int{1}, Tables: []operators.LookupTable{store}}
	b := operatortest.Column(codecs.IntValue(1), codecs.IntValue(2))
	b.Retracted = make([]bool, b.Rows)
	err := NewLookup(c, []int{0}, false, 2).Process(0, b, out)
	if !errors.Is(err, operators.ErrLookupFailed) || store.reads != 1 || len(out.Reasons) > 0 {
		t.Errorf("error %v after %d reads, with the dead letters %q", err, store.reads, out.Reasons)
	}
}
