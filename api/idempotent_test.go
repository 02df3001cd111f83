package api

import (
	"context"
	"slices"
	"testing"

	"leat/api/schemas"
	"leat/internal/fault"
	"leat/log/bus"
)

// TestUnsafeRoutes pins the table in docs/http/cluster.md. A new POST route appears here until it is classified.
func TestUnsafeRoutes(t *testing.T) {
	t.Parallel()
	var got []string
	for _, r := range routeTable(handlers{}) {
		if !r.isIdempotent(true) && !schemas.Owns(r.path) {
			got = append(got, r.path)
		}
	}
	want := []string{"/v1/logs", "/v1/traces", "/v1/metrics", "/otlp/:prefix/v1/logs", "/otlp/:prefix/v1/traces",
		"/otlp/:prefix/v1/metrics", "/transactions/abort", "/sql", "/queries/:query/restart", "/sources/:source/copy"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPartlyWrittenEnvelopesNeedAKeyToBeRetryable(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.node.failAppends(func(_ context.Context, a bus.Append) error {
		if a.Partition == 2 {
			return fault.New(fault.Unavailable, "no_quorum", "not now")
		}
		return nil
	})
	for key, want := range map[string]bool{"": false, "&idempotency_key=k": true} {
		m := s.wantError(503, "no_quorum", "POST", "/broker/topics/t/produce-ndjson?envelope=1"+key,
			`{"partition":1,"value":1}`+"\n"+`{"partition":2,"value":1}`)
		if m["retryable"] != want {
			t.Errorf("with %q: %v", key, m)
		}
	}
}
