package engine

import (
	"fmt"
	"slices"
	"testing"

	"leat/log"
	"leat/queries/output"
	"leat/queries/querytest"
)

// TestPostponedResults: during a backlog, the results of groups after a join do not make the job write every row that
// waits in the join. They are the same as without a backlog.
func TestPostponedResults(t *testing.T) {
	t.Parallel()
	const source = `{"topic":"in","until":"end","event_time":"t","max_out_of_orderness":100}`
	var records []string
	for i := range 3000 {
		records = append(records, fmt.Sprintf(`{"k":%d,"t":%d,"text":"%040d"}`, i/2, i, i))
	}
	for _, groups := range []string{`"ttl":300`, `"window":{"session":300}`} {
		spec := `{"name":"q","join":{"on":[["k","k"]],"window":{"within":1},"left":` + source + `,"right":` + source +
			`},"group_by":[{"k":"left.k"}],` + groups + `,"aggregate":{"text":"last(right.text)"}}`
		run := func(backlog int) (results []string, written log.Offset) {
			b := querytest.Bus(t, records)
			o := Options{Backlog: backlog, BatchRows: 20, EpochRows: 2000, EpochBytes: 4000, FixedEpochs: true}
			got := runTrial(t, b, spec, o)
			state, err := b.Partition(output.State.Topic("q1"), 0)
			if err != nil {
				t.Fatal(err)
			}
			return stringsOf(got.Results), state.Next
		}
		want, usual := run(len(records) + 1)
		got, written := run(1)
		if len(want) != len(records)/2 || !slices.Equal(got, want) {
			t.Errorf("%s: the %d results differ from the %d without a backlog", groups, len(got), len(want))
		}
		if written > usual*2/3 {
			t.Errorf("%s: %d entries were written, and %d without a backlog", groups, written, usual)
		}
	}
}
