package catalogue

import (
	"encoding/json"
	"testing"

	"leat/queries/plan"
)

// TestDecodeStamp: the fields that each release has stored select a revision and the choices.
func TestDecodeStamp(t *testing.T) {
	t.Parallel()
	const (
		since04 = `{"sessions":1,"release":"0.4"`
		since07 = since04 + `,"exact_keys":true,"records_after_06":true`
	)
	plain := plan.Choices{KeepsFilters: true, OrderedJoins: true}
	unranked := plan.Choices{KeepsFilters: true, OrderedJoins: true, UnrankedComparisons: true}
	for _, c := range []struct {
		stored   string
		revision int
		choices  plan.Choices
	}{
		{`{}`, 0, plain},
		{`{"sessions":1}`, 0, plain},
		{since04 + `,"pushes_filters":true}`, 0, plan.Choices{OrderedJoins: true}},
		{since04 + `,"exact_keys":true,"sql":{"planner":1}}`, 0, unranked},
		{since04 + `,"exact_keys":true,"sql":{"planner":5}}`, 0, plain},
		{since04 + `,"records_after_06":true}`, 0, plain},
		{since07 + `,"sql":{"planner":2}}`, 0, unranked},
		{since07 + `,"sql":{"planner":3}}`, 0, plain},
		{since07 + `,"sql":{"planner":5}}`, 1, plain},
		{since07 + `,"pushes_filters":true,"joins_after_06":true}`, 1, plan.Choices{}},
		{`{"revision":1,"choices":{"ordered_joins":true},"sql":{"planner":2}}`, 1, plan.Choices{OrderedJoins: true}},
	} {
		var v Version
		if err := json.Unmarshal([]byte(c.stored), &v); err != nil {
			t.Fatal(err)
		}
		if d := v.decodeStamp(); d.revision != c.revision || d.semantics.Choices != c.choices {
			t.Errorf("%s has revision %d and %+v, want %d and %+v", c.stored, d.revision, d.semantics.Choices, c.revision, c.choices)
		} else if (d.oldRules == oldRules{}) != (c.revision > 0) { // a later revision must not act on them again
			t.Errorf("%s has the rules %+v", c.stored, d.oldRules)
		}
	}
}

// TestStampSurvivesAnOlderNode: a node of release 0.8 drops the fields that it does not know when it writes an entry.
func TestStampSurvivesAnOlderNode(t *testing.T) {
	t.Parallel()
	for _, choices := range []plan.Choices{{}, {KeepsFilters: true}, {OrderedJoins: true}} {
		v := Version{Stamp: Stamp{Markers: NewStamp(plan.Semantics{Choices: choices}).Markers}}
		if d := v.decodeStamp(); d.revision != 1 || d.semantics.Choices != choices {
			t.Errorf("%+v became revision %d with %+v", choices, d.revision, d.semantics.Choices)
		}
	}
}
