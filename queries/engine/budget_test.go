package engine

import (
	"encoding/json"
	"fmt"
	"testing"

	"leat/log/bus"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// TestWarnsBeforeStateIsFull: the checkpoints have a warning while more than 80 % of the limit are in use.
func TestWarnsBeforeStateIsFull(t *testing.T) {
	t.Parallel()
	var rows []string
	for i := range 4_000 {
		rows = append(rows, fmt.Sprintf(`{"t":1,"v":%d}`, i))
	}
	var most int64
	for _, share := range []int64{0, 90, 130} { // of the limit that is in use at most, in percent; 0 = the usual limit
		b := querytest.Bus(t, append(rows, `{"t":100000,"v":1}`, `{"t":200000,"v":1}`))
		config := trialConfig(b, querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},
			"window":{"tumbling":"1s"},"aggregate":{"n":"count_distinct(v)"}}`), Options{EpochRows: 500, BatchRows: 500, FixedEpochs: true})
		if share > 0 {
			config.Options.StateLimit = most * 100 / share
		}
		var warned int
		var last spec.Warnings
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			for _, put := range txn.Puts {
				var saved checkpoint.Checkpoint
				if json.Unmarshal(put.Value, &saved) != nil {
					continue
				}
				if last = saved.Warnings; len(last) > 0 {
					warned++
				}
				most = max(most, saved.StateBytes)
			}
			return fakebus.Pass
		})
		err := NewJob(config).Run(t.Context())
		if (err != nil) != (share > 100) || (warned > 0) != (share > 0) || len(last) > 0 && err == nil {
			t.Errorf("%d %%: %v, %d checkpoints with a warning, the last with %q", share, err, warned, last)
		}
	}
}
