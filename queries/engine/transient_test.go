package engine

import (
	"fmt"
	"slices"
	"testing"

	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// idTable is a table with the ids from 0 to 1499. That is more than a join has in one batch.
const idTable = `{"topic":"in","until":"end","table":{"key":"id"}}`

func idRows(t *testing.T) *fakebus.Bus {
	var records []string
	for id := range 1500 {
		records = append(records, fmt.Sprintf(`{"id":%d}`, id))
	}
	return querytest.Bus(t, records)
}

// successors joins each row with the next one.
func successors(kind string) string {
	return `"join":{"type":"` + kind + `","on":[["id + 1","id"]],"left":` + idTable + `,"right":` + idTable + `}`
}

// TestNoTransientRows: the first load of tables writes each final row once, and nothing else. That also holds if epochs
// end, and the waiting changes are moved to disk, while the joins are emitting.
func TestNoTransientRows(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]int{
		successors("inner"): 1499,
		successors("left"):  1500,
		successors("right"): 1500,
		successors("full"):  1501,
		successors("anti"):  1,
		successors("left") + `,"filter":"right == nil"`:                                    1,
		`"with":{"s":{` + successors("anti") + `}},"source":{"query":"s"}`:                 1,
		`"with":{"s":{` + successors("anti") + `}},"source":[{"query":"s"},{"query":"s"}]`: 2,
	} {
		for _, o := range []Options{{}, {EpochBytes: 4000, KeyedMemory: 100_000}} {
			b := idRows(t)
			config := trialConfig(b, querytest.Plan(t, b, `{"name":"q",`+fields+`}`), o)
			config.HoldCopy = func() Copy { return &fakebus.Copy{Bus: b, ID: config.ID} }
			got, err := RunTrial(t.Context(), config, nil)
			if err != nil || len(got.Results) != want {
				t.Errorf("%s with %+v: %d rows, want %d; %v", fields, o, len(got.Results), want, err)
			}
		}
	}
}

// TestStateNumbersOfJoin: the operator that removes transient rows is not among the numbers that a query stores.
func TestStateNumbersOfJoin(t *testing.T) {
	t.Parallel()
	b := idRows(t)
	config := trialConfig(b, querytest.Plan(t, b, `{"name":"q",`+successors("full")+`}`), Options{})
	var numbers []int
	for _, n := range config.Plan.StatefulNodes() {
		numbers = append(numbers, n.Number)
	}
	if !slices.Equal(numbers, []int{4, 7, 8}) {
		t.Errorf("the state has the numbers %v", numbers)
	}
	if got, err := RunTrial(t.Context(), config, nil); err != nil || len(got.Results) != 1501 {
		t.Errorf("%d rows, want 1501; %v", len(got.Results), err)
	}
}
