package api

import (
	"net/http"

	"leat/api/node"
	"leat/api/transport"
)

// isOverview reports whether the route may read any shard without a quorum. The other routes that need no quorum know
// their shards, and call node.MarkStale themselves.
func (r *route) isOverview() bool {
	switch r.path {
	case "/broker/topics", "/broker/topics/:topic", "/broker/topics/:topic/groups", "/broker/groups",
		"/broker/topics/:topic/records", "/broker/topics/:topic/search", "/broker/topics/:topic/columns",
		"/queries", "/queries/:query", "/queries/:query/history", "/queries/:query/open",
		"/transactions", "/kv", "/sources", "/sources/:source":
		return r.method == http.MethodGet
	case "/broker/query", "/broker/join", "/queries/preview":
		return true
	}
	return false
}

// markingStale returns a handler whose responses have node.StaleHeader unless n serves all shards.
func markingStale(n *node.Node, handle transport.Handler) transport.Handler {
	return func(req *transport.Request) error {
		node.MarkStale(req, n.StaleAnywhere())
		return handle(req)
	}
}
