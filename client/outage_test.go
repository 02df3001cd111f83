package client_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"leat/client"
)

// dialReporting returns a client, and for each call of OnStale whether it had a cause.
func dialReporting(t *testing.T, servers ...string) (*client.Client, *[]bool) {
	var reports []bool
	c, err := client.New(client.Options{
		Servers: servers, Retry: -1, OnStale: func(s *client.Stale) { reports = append(reports, s != nil) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, &reports
}

func TestCallsLeaveAStaleNode(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string][]bool{"cut_off": {true, false}, "no_leader": {true}, "source_paused": nil} {
		stale := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Leat-Stale", fmt.Sprintf(`{"reason":%q}`, reason))
			fmt.Fprintf(w, `{"stale":{"reason":%q}}`, reason)
		})
		c, reports := dialReporting(t, stale, serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
		for _, wantStale := range []bool{true, reason != "cut_off"} {
			if page, err := c.Fetch(t.Context(), client.Fetch{Topic: "t"}); err != nil || (page.Stale != nil) != wantStale {
				t.Errorf("%s: %+v, %v", reason, page, err)
			}
		}
		if !slices.Equal(*reports, want) {
			t.Errorf("%s: the reports are %v", reason, *reports)
		}
	}
}

func TestStreamMovesOnlyToAFreshNode(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]string{"": "moved after 7", `{"reason":"cut_off"}`: "stayed"} {
		first := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintln(w, `{"heartbeat":{"version":7,"stale":{"reason":"cut_off"}}}`)
			fmt.Fprintln(w, `{"heartbeat":{"version":7}}`)
			fmt.Fprintln(w, `{"key":"stayed","cas":8}`)
		})
		c, reports := dialReporting(t, first, serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Leat-Stale", header)
			fmt.Fprintf(w, `{"key":"moved after %s","cas":8}`+"\n", r.FormValue("after"))
		}))
		watcher, err := c.KV("n").Watch(t.Context(), client.WatchOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := watcher.Next(); err != nil || got.Key != want || !slices.Equal(*reports, []bool{true, false}) {
			t.Errorf("got %q and %v with the reports %v, want %q", got.Key, err, *reports, want)
		}
		watcher.Close()
	}
}
