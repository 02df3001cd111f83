package aggregates

import (
	"bytes"
	"fmt"
	"testing"

	"leat/codecs"
	"leat/dataflow"
)

// placed compiles calls of column 0 in the given places.
func placed(t *testing.T, places []Place, at ...int) *List {
	t.Helper()
	var specs []Spec
	for _, k := range at {
		s := Spec{Fn: places[k].Fn, Param: places[k].Param, Arg: dataflow.Column(0), Text: places[k].Fn}
		if second := Named(s.Fn).Second; second != nil && second.IsExpr() {
			s.By = s.Arg
		}
		specs = append(specs, s)
	}
	specs, err := InPlaces(specs, places, at)
	if err != nil {
		t.Fatal(err)
	}
	l, err := Compile(specs)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// addInts adds rows to a partial, as a whole batch or one by one.
func addInts(l *List, to Partial, asBatch bool, values ...int64) {
	b := &dataflow.Batch{Rows: len(values), Times: make([]dataflow.Time, len(values))}
	b.Columns.Reset(len(values), 1)
	target := Target{Groups: to.Groups}
	for row, v := range values {
		b.Columns.Cols[0].Set(row, codecs.IntValue(v))
		b.Selected, target.Slots = append(b.Selected, int32(row)), append(target.Slots, to.Slot)
	}
	if asBatch {
		var in Prepared
		l.Prepare(&in, b)
		l.AddRows(&in, b, b.Selected, target, target)
		return
	}
	for row := range values {
		in := l.NewOperands()
		l.Evaluate(in, b, row)
		l.Add(to.Groups, to.Slot, in)
	}
}

func emptyPartial(l *List) Partial {
	p := l.NewGroups()
	return p.Partial(p.AddSlot(0), 0)
}

// restoredIn returns a partial of l with what another list stores of p.
func restoredIn(t *testing.T, l, from *List, p Partial) Partial {
	t.Helper()
	restored := emptyPartial(l)
	if err := l.Restore(from.Append(nil, p.Groups, p.Slot), restored.Groups, restored.Slot); err != nil {
		t.Fatal(err)
	}
	return restored
}

func wantResults(t *testing.T, what string, l *List, want string, parts ...Partial) {
	t.Helper()
	var got []string
	for i := range l.Len() {
		v, err := l.Result(i, parts)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, string(codecs.AppendJSON(nil, v)))
	}
	if fmt.Sprint(got) != want {
		t.Errorf("%s: results %s, want %s", what, got, want)
	}
}

// TestAddedPlaces: an added aggregate is null for a group that had rows before, however that is stored and joined.
func TestAddedPlaces(t *testing.T) {
	t.Parallel()
	places := []Place{{Fn: "sum"}, {Fn: "max"}, {Fn: "count", Edit: 1}, {Fn: "count_distinct", Edit: 2}}
	first, second, third := placed(t, places[:2], 0, 1), placed(t, places[:3], 2, 0), placed(t, places, 3, 2, 0, 0)
	for _, asBatch := range []bool{false, true} {
		old, younger, young := emptyPartial(first), emptyPartial(second), emptyPartial(third)
		addInts(first, old, asBatch, 1, 2)
		old = restoredIn(t, second, first, old)
		addInts(second, old, asBatch, 4)
		addInts(second, younger, asBatch, 8, 8)
		addInts(third, young, asBatch, 16, 16)
		wantResults(t, "after one edit", second, "[null 7]", old)
		old, younger = restoredIn(t, third, second, old), restoredIn(t, third, second, younger)
		for range 2 {
			wantResults(t, "the oldest group", third, "[null null 7 7]", old)
			wantResults(t, "the group between the edits", third, "[null 2 16 16]", younger)
			wantResults(t, "the newest group", third, "[1 2 32 32]", young)
			wantResults(t, "merged", third, "[null 4 48 48]", young, younger)
			old, younger = restoredIn(t, third, third, old), restoredIn(t, third, third, younger)
			young = restoredIn(t, third, third, young)
		}
		third.Join(young.Groups, young.Slot, younger)
		wantResults(t, "joined", third, "[null 4 48 48]", young)
		third.Join(old.Groups, old.Slot, young)
		wantResults(t, "all joined", third, "[null null 55 55]", old)
		third.Reset(old.Groups, old.Slot)
		wantResults(t, "reset", third, "[0 0 null null]", old)
		if first.Restore(third.Append(nil, young.Groups, young.Slot), emptyPartial(first).Groups, 0) == nil {
			t.Error("the list before the edits accepts a later entry")
		}
	}
}

// TestRemovedPlaces: the place of each function keeps its bytes and gets no rows, and the places after it stay readable.
func TestRemovedPlaces(t *testing.T) {
	t.Parallel()
	for _, f := range allFunctions {
		places := []Place{{Fn: f.Name, Param: 3}, {Fn: "count"}}
		before, after, without := placed(t, places, 0, 1), placed(t, places, 1), placed(t, places)
		for _, asBatch := range []bool{false, true} {
			p := emptyPartial(before)
			if f.Only != codecs.Bool {
				addInts(before, p, asBatch, 5, 6)
			}
			stored := before.Append(nil, p.Groups, p.Slot)
			p = restoredIn(t, without, before, p)
			addInts(without, p, asBatch, 7)
			if got := without.Append(nil, p.Groups, p.Slot); !bytes.Equal(got, stored) {
				t.Errorf("%s: the entry has changed from %x to %x", f.Name, stored, got)
			}
			p = restoredIn(t, after, without, p)
			addInts(after, p, asBatch, 7)
			wantResults(t, f.Name, after, fmt.Sprint([]byte{stored[len(stored)-1] + 1}), p)
		}
	}
}

// TestPlacesWithNotations: the accumulator for notations stays before the places that later edits add.
func TestPlacesWithNotations(t *testing.T) {
	t.Parallel()
	places := []Place{{Fn: "notated_mode", Notations: true}, {Fn: "sum"}, {Fn: "count", Edit: 1}}
	before, after := placed(t, places[:2], 0, 1), placed(t, places, 1, 2)
	p := emptyPartial(before)
	addInts(before, p, true, 1, 2)
	p = restoredIn(t, after, before, p)
	addInts(after, p, true, 4)
	wantResults(t, "restored", after, "[7 null]", restoredIn(t, after, after, p))
}

func TestAggregatesThatDoNotFitTheirPlaces(t *testing.T) {
	t.Parallel()
	specs, places := []Spec{callOf("sum", 0)}, []Place{{Fn: "count"}, {Fn: "sum"}}
	for _, at := range [][]int{{}, {0}, {2}, {1, 1}} {
		if _, err := InPlaces(specs, places, at); err == nil {
			t.Errorf("sum fits at %v", at)
		}
	}
}
