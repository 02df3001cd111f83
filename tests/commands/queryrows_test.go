package commands

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestFollowExplainsPauses: each reason for a pause is printed once, and not among the rows.
func TestFollowExplainsPauses(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for offset, reason := range []string{"partition", "watermark", "watermark"} {
			fmt.Fprintf(w, `{"heartbeat":{"no_rows":{"reason":%q,"message":"%[1]s","advice":"do"}}}`+"\n", reason)
			fmt.Fprintf(w, `{"offset":%d,"row":{"n":%[1]d}}`+"\n", offset)
		}
	}))
	defer server.Close()
	got := leat(t, "", nil, "query", "results", "q", "--follow", "--limit", "3", "--server", server.URL)
	want := outcome{out: "n\n0\n1\n2\n", err: "leat: no new rows: partition\n  do\nleat: no new rows: watermark\n  do\n"}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// TestMissingRowsAreExplained: an empty view, and results that lack rows, get a note on standard error.
func TestMissingRowsAreExplained(t *testing.T) {
	t.Parallel()
	const row, none = `{"rows":[{"n":1}]}`, `{"rows":[],"no_rows":{"reason":"source","message":"copy","advice":"wait"}}`
	const lacking = `{"rows":[{"n":1}],"warnings":["rows are left out"]}`
	for _, c := range []struct{ command, results, status, want string }{
		{"view q", none, "", "leat: no new rows: copy\n  wait\n"},
		{"view q --limit 5", none, "", "leat: no new rows: copy\n  wait\n"},
		{"view q", row, "", "leat: the view has no rows\n"},
		{"view q --filter n>1", none, "", ""},
		{"results q --limit 1", row, `"rows":{"in":9}`, ""},
		{"results q --limit 1", lacking, "", "warning: rows are left out\n"},
		{"results q --limit 1 --offset 1", lacking, "", "warning: rows are left out\n"},
		{"results q --limit 1 -o json", lacking, "", ""},
		{"results q --limit 1", row, `"results_from":2`, "leat: the rows before offset 2 are from before the last rebuild; " +
			`"--offset 2" prints only the new ones` + "\n"},
		{"results q --limit 1 --offset 2", row, `"results_from":2`, ""},
	} {
		answers := map[string]string{"/queries/q": "{" + c.status + "}", "/queries/q/view": `{"rows":[]}`,
			"/queries/q/results": c.results}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, answers[r.URL.Path])
		}))
		got := leat(t, "", nil, strings.Fields("query "+c.command+" --server "+server.URL)...)
		server.Close()
		if got.err != c.want {
			t.Errorf("%s with %s: got %q, want %q", c.command, c.status, got.err, c.want)
		}
	}
}
