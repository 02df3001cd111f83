package api

import (
	"net/http"

	"leat/api/httperror"
	"leat/api/transport"
)

// handler returns the handler of the route. After an unknown outcome, only idempotent requests are called retryable.
func (r *route) handler() transport.Handler {
	return func(req *transport.Request) error {
		err := r.call.handle(req)
		if err == nil {
			return nil
		}
		key, _ := idempotencyKey(req) // an invalid key counts as none
		if r.isIdempotent(key != "" || hasCloudEvents(req)) {
			return err
		}
		return httperror.Unrepeatable(err)
	}
}

// isIdempotent reports whether sending a request twice leaves the same state as sending it once. keyed says whether it
// has an idempotency key. The routes of the schema registry are omitted, because their errors have no "retryable".
func (r *route) isIdempotent(keyed bool) bool {
	if r.method != http.MethodPost {
		return true
	}
	switch r.path {
	case "/broker/topics/:topic/produce", "/broker/topics/:topic/produce-ndjson":
		return keyed
	case "/hooks/:topic":
		return true // the handler marks the errors of deliveries without an ID
	case "/broker/query", "/broker/join", "/queries/validate", "/queries/preview", "/queries/run", "/sources/validate":
		return true // they only read
	case "/cluster/members", "/cluster/balance", "/cluster/transfer",
		"/broker/topics", "/broker/retention", "/broker/delete-before",
		"/broker/commit", "/broker/ack", "/broker/nack", "/broker/extend", "/broker/retry",
		"/broker/queue/:topic/:group", "/kv/:namespace/*", "/definitions",
		"/queries", "/queries/:query/pause", "/queries/:query/resume", "/queries/:query/retry",
		"/sources", "/sources/:source/pause", "/sources/:source/resume":
		return true
	}
	return false
}
