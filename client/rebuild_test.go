package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// TestRebuildIsRepeated: the call survives an unknown outcome, because a node continues a rebuild with the same spec.
func TestRebuildIsRepeated(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if calls.Add(1) == 1 {
			w.WriteHeader(http.StatusGatewayTimeout)
			return
		}
		_, _ = io.WriteString(w, `{"ok":true,"name":"q"}`)
	}))
	defer node.Close()
	c, err := New(Options{Servers: []string{node.URL}})
	if err != nil {
		t.Fatal(err)
	}
	if done, err := c.Queries().Rebuild(t.Context(), "q", []byte(`{}`)); err != nil || done.Name != "q" {
		t.Errorf("after %d calls: %+v, %v", calls.Load(), done, err)
	}
}
