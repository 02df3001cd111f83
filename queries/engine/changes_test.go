package engine

import (
	"fmt"
	"strings"
	"testing"

	"leat/log/bus"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// TestChangesBeyondAnEpoch: changes that take several epochs all come out, each once.
func TestChangesBeyondAnEpoch(t *testing.T) {
	t.Parallel()
	var rows []string
	for i := range 9000 {
		rows = append(rows, fmt.Sprintf(`{"t":1,"k":"key-%d"}`, i))
	}
	b := querytest.Bus(t, rows)
	epochs := 0
	b.Interfere(func(int, bus.Txn) fakebus.Outcome { epochs++; return fakebus.Pass })
	spec := strings.Replace(countSpec, `"group_by"`, `"emit":"changes","group_by"`, 1)
	got := runTrial(t, b, spec, Options{EpochRows: 3000, EpochBytes: 100_000, FixedEpochs: true})
	last := map[string]int{}
	for _, r := range got.Results {
		last[string(r)]++
	}
	if len(last) != 9000 || got.Rows.Out != 9000 || b.BiggestTxn() > 600_000 {
		t.Errorf("%d rows of %d groups in %d epochs, up to %d bytes", got.Rows.Out, len(last), epochs, b.BiggestTxn())
	}
}

// TestEmptyRecordsAreSkipped: what a query with changes has written where a row was
// withdrawn is no dead letter for the next one, and stops it as little.
func TestEmptyRecordsAreSkipped(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"t":1,"k":"a","v":1}`, "", `{"t":2,"k":"a","v":2}`, ""})
	got := runTrial(t, b, strings.Replace(countSpec, `"group_by"`, `"on_error":"stop","group_by"`, 1), Options{})
	checkConservation(t, got)
	querytest.WantRows(t, "results", got.Results, `{"k":"a","n":2,"s":3,"window_start":0,"window_end":10}`)
	if got.Rows.In != 4 || got.Rows.Filtered != 2 || got.Rows.DeadLettered != 0 {
		t.Errorf("rows %+v", got.Rows)
	}
}
