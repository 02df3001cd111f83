package api

import (
	"net/http"
	"strings"
	"testing"

	"leat/api/groups"
	"leat/log/bus"
)

// TestWritesAtLaggingNode: a write is decided after the node has applied what other nodes acknowledged before it.
func TestWritesAtLaggingNode(t *testing.T) {
	t.Parallel()
	const spec = `{"name":"q","source":{"topic":"t"}}`
	clients := groups.ClientsKey("g")
	deleteTopic := func(s *testServer) { _ = s.node.DeleteTopic(s.t.Context(), "t") }
	deleteQuery := func(s *testServer) { _ = s.queries.Delete(s.t.Context(), "q") }
	kafkaJoins := func(s *testServer) { s.node.write(bus.Txn{Puts: []bus.Doc{{Key: clients}}}) }
	for name, c := range map[string]struct {
		before, earlier func(*testServer) // earlier takes effect when the node has caught up `after` times
		after           int64
		request, body   string
		want            int
	}{
		"reset": {
			earlier: deleteTopic, request: "POST /broker/commit", want: http.StatusNotFound,
			body: `{"topic":"t","group":"g","partition":9,"offset":0,"reset":true}`,
		},
		"retry": {
			earlier: deleteTopic, request: "POST /broker/retry", body: `{"topic":"t","group":"g"}`, want: http.StatusNotFound,
		},
		"delete a group": {
			earlier: kafkaJoins, after: 2, request: "DELETE /broker/topics/t/groups/g", want: http.StatusConflict,
		},
		"join a group": {
			before: kafkaJoins, earlier: func(s *testServer) { s.node.write(bus.Txn{Deletes: []string{clients}}) },
			request: "GET /broker/consume/t/g?member=m", want: http.StatusOK,
		},
		"a key at the limit": {
			before:  func(s *testServer) { s.node.set(func(h *hooks) { h.docBytes = 1 << 60 }) },
			earlier: func(s *testServer) { s.node.set(func(h *hooks) { h.docBytes = 0 }) },
			request: "POST /kv/n/k", body: "v", want: http.StatusOK,
		},
		"put a query": {earlier: deleteQuery, request: "PUT /queries/q?state=keep", body: spec, want: http.StatusCreated},
	} {
		t.Run(name, func(t *testing.T) {
			s := withTopic(t, nil)
			s.want(http.StatusCreated, "", "POST", "/queries", spec)
			if c.before != nil {
				c.before(s)
			}
			s.node.confirms.Store(0)
			s.node.set(func(h *hooks) {
				h.confirmed = func() {
					if s.node.confirms.Load() == c.after+1 {
						c.earlier(s)
					}
				}
			})
			method, path, _ := strings.Cut(c.request, " ")
			s.want(c.want, "", method, path, c.body)
		})
	}
}
