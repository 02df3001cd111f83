package sink

import (
	"testing"

	"leat/log"
	"leat/queries/output"
)

// TestOnlyResultsAreRetried: the sinks of late rows and of dead letters may be of the same kind as that of the results.
func TestOnlyResultsAreRetried(t *testing.T) {
	t.Parallel()
	for _, of := range []output.Log{output.Results, output.Late, output.Dead} {
		var c Config
		c.Sink.Kind, c.Sink.Log = "topic", of
		var letters log.Block
		c.AddLetter(&letters, &log.Record{Key: output.AppendRoute(nil, 0), Value: []byte(`{"a":1}`)}, "refused")
		cursor := letters.Records(0, 0)
		letter, ok := cursor.Next()
		if !ok {
			t.Fatalf("%s: there is no dead letter", of)
		}
		if row := refusedRow(&letter, "topic"); (row != nil) != (of == output.Results) {
			t.Errorf("%s: a retry sends %v", of, row)
		}
	}
}
