package querycmd

import (
	"strings"
	"testing"

	"leat/client"
)

// TestQueryListHasNotes: the list has a further column, and warnings, only if something is wrong with a query.
func TestQueryListHasNotes(t *testing.T) {
	t.Parallel()
	waiting := client.Query{Name: "q", State: "running", Waiting: []client.Wait{{Reason: "partition"}}, Warnings: []string{"why"}}
	for _, c := range []struct {
		query          client.Query
		note, warnings string
	}{
		{client.Query{Name: "q", State: "running", Warnings: []string{"a field does not fit"}}, "", ""},
		{waiting, "waiting (partition)", "warning: q: why\n"},
		{client.Query{Name: "q", Sinks: []client.Sink{{Skipped: 1}}, Warnings: []string{"why"}}, "sink skipped rows", "warning: q: why\n"},
		{client.Query{Name: "q", State: "failed", Error: "why"}, "has failed", "warning: q: why\n"},
		{client.Query{Name: "q", Rebuild: &waiting}, "rebuild waiting (partition)", "warning: q: why\n"},
	} {
		var table, warnings strings.Builder
		err := printQueries(&table, &warnings, []client.Query{{Name: "other", State: "running"}, c.query})
		if err != nil || strings.Contains(table.String(), "NOTE") != (c.note != "") ||
			!strings.HasSuffix(table.String(), c.note+"\n") || warnings.String() != c.warnings {
			t.Errorf("%v\n%s%s", err, &table, &warnings)
		}
	}
}
