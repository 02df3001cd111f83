package queries

import (
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/querytest"
)

// TestReadersHaveUniqueKeys: a reader gets all rows of a query that does not select its key, and a full join of the groups of
// other queries keeps both rows whose keys are null.
func TestReadersHaveUniqueKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"id":1,"a-b":1,"v":1}`, `{"id":2,"a-b":2,"v":2}`}), "one")
		defer m.stop()
		m.create(named("q", `"source":{"topic":"in","table":{"key":"[\"a-b\"]"}},"select":{"x":"a - b","v":"v"}`))
		m.create(named("w", tableIn+`,`+sumBy))
		m.create(named("reader", `"source":{"query":"q"},"select":{"v":"v"}`))
		m.create(named("joined", `"join":{"type":"full","on":[["k","k"]],"left":{"query":"w"},"right":{"query":"w"}},`+
			`"select":{"l":"left.v","r":"right.v"}`))
		for name, want := range map[string]string{"reader": `{"v":1} {"v":2}`, "joined": `{"l":3,"r":null} {"l":null,"r":3}`} {
			if got := strings.Join(m.tableOf(name), " "); got != want {
				t.Errorf("%s has %s, want %s", name, got, want)
			}
		}
	})
}
