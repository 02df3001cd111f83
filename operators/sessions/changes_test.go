package sessions

import (
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/operatortest"
	"leat/operators/internal/statetest"
)

// TestSessionsWithdrawTheirStarts: the row of a session that has become part of one that
// begins before is withdrawn, before the row of that one is given.
func TestSessionsWithdrawTheirStarts(t *testing.T) {
	t.Parallel()
	a, err := New(Config{
		GapMs: 10, Keys: []int{0}, Aggregates: []aggregates.Spec{{Fn: "count", Text: "count()"}}, Having: always{}, Partitions: 1, Changes: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		rows []sessionRow
		want []string
	}{
		{[]sessionRow{{key: 1, t: 20}, {key: 2, t: 20}}, []string{"upsert 1 at 20", "upsert 2 at 20"}},
		{nil, nil},
		{[]sessionRow{{key: 1, t: 40}}, []string{"upsert 1 at 40"}},
		// It joins the sessions of key 1 that begin at 20 and at 40.
		{[]sessionRow{{key: 1, t: 11}, {key: 1, t: 29}, {key: 1, t: 35}}, []string{"withdraw 1 at 20", "withdraw 1 at 40", "upsert 1 at 11"}},
		{[]sessionRow{{key: 1, t: 12}}, []string{"replace 1 at 11"}},
	} {
		for i := range step.rows {
			step.rows[i].value = codecs.IntValue(0)
		}
		var out operatortest.Changelog
		if len(step.rows) > 0 {
			if err := a.Process(0, batchOfSessions(0, step.rows), &out); err != nil {
				t.Fatal(err)
			}
		}
		for done := false; !done; {
			if done, err = a.OnChanges(&out); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(out.Lines, step.want) {
			t.Errorf("after %v: %q, want %q", step.rows, out.Lines, step.want)
		}
	}
}

// always is true.
type always struct{}

func (always) Eval(*dataflow.Batch, int) (codecs.Value, error) { return codecs.BoolValue(true), nil }

// TestChangesOfAKeyThatIsReadBack: a session that spills before its change has been emitted still gets its row, even if
// the end of an earlier session has meanwhile brought the last key back from disk.
func TestChangesOfAKeyThatIsReadBack(t *testing.T) {
	t.Parallel()
	rig := statetest.New(t, func() *Aggregate {
		count := []aggregates.Spec{{Fn: "count", Text: "count()"}}
		a, err := New(Config{GapMs: 10, Keys: []int{0}, Aggregates: count, Partitions: 1, Changes: true})
		if err != nil {
			t.Fatal(err)
		}
		return a
	})
	rig.Ordered = true
	var out operatortest.Changelog
	rows := []sessionRow{{key: 1, t: 20, value: codecs.IntValue(0)}, {key: 1, t: 50, value: codecs.IntValue(0)}}
	err := rig.Op.Process(0, batchOfSessions(0, rows), &out)
	if err == nil && !rig.Spill() {
		t.Fatal("the sessions have not spilled")
	}
	for done := false; !done && err == nil; {
		done, err = rig.Op.OnWatermark(40, &out)
	}
	for done := false; !done && err == nil; {
		done, err = rig.Op.OnChanges(&out)
	}
	if err != nil {
		t.Fatal(err)
	}
	if len(out.Lines) != 2 || out.Lines[1] != "upsert 1 at 50" {
		t.Errorf("the rows are %q, want the final one at 20 and the present one at 50", out.Lines)
	}
}
