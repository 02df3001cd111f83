package queries

import (
	"testing"
	"testing/synctest"

	"leat/queries/querytest"
)

// TestAwaitBegin: a query that starts at the latest record reads everything that is appended after AwaitBegin, unless
// AwaitBegin returns a warning.
func TestAwaitBegin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"v":1}`})
		m := startManager(t, b, "one")
		m.create(`{"name":"q","source":{"topic":"in","start":"latest"}}`)
		if warnings := m.Changes.AwaitBegin(t.Context(), "q"); warnings != nil {
			t.Errorf("the warnings are %q", warnings)
		}
		querytest.Append(t, b, 0, `{"v":2}`)
		m.wantResults(`{"v":2}`)

		m.stop()
		if err := m.restartAnyway(t.Context(), "q"); err != nil {
			t.Fatal(err)
		}
		if m.Changes.AwaitBegin(t.Context(), "q") == nil {
			t.Error("no warning, although no node runs the query")
		}
		m.create(`{"name":"all","source":{"topic":"in"}}`)
		if warnings := m.Changes.AwaitBegin(t.Context(), "all"); warnings != nil {
			t.Errorf("a query that reads all records has the warnings %q", warnings)
		}
	})
}
