package commands

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestEditOfAStaleSpec: the spec from a node that is cut off may be outdated, and must not be sent to another node.
func TestEditOfAStaleSpec(t *testing.T) {
	t.Parallel()
	sent := make(chan string, 2)
	serve := func(stale, filter string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				body, _ := io.ReadAll(r.Body)
				sent <- string(body)
			}
			w.Header().Set("Leat-Stale", stale)
			fmt.Fprintf(w, `{"name":"q","spec":{"filter":%q}}`, filter)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	cutOff, fresh := serve(`{"reason":"cut_off"}`, "old"), serve("", "new")
	leaderless := serve(`{"reason":"no_leader"}`, "new")
	for servers, want := range map[string]outcome{
		cutOff:               {exit: exitUnavailable},
		cutOff + "," + fresh: {out: `{"filter":"new"}`},
		leaderless:           {out: `{"filter":"new"}`},
	} {
		got := leat(t, "", map[string]string{"EDITOR": "true"}, "query", "edit", "q", "--server", servers)
		spec := ""
		if len(sent) > 0 {
			spec = <-sent
		}
		if got.exit != want.exit || spec != want.out {
			t.Errorf("%s: sent %q, want %q: %+v", servers, spec, want.out, got)
		}
	}
}
