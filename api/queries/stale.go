package queries

import (
	"leat/api/access"
	"leat/api/node"
	"leat/api/transport"
	"leat/queries/engine/monitor"
)

// mayExplain reports whether a token may read the status of a query, whose messages may quote records.
func (h *Handler) mayExplain(req *transport.Request, query string) bool {
	return req.Grants.Have(access.Query) && h.covers(query)(req.Grants) == nil
}

// stale says how old the result of a query is, or returns nil if it is fresh. It has to be called before the rows are
// read, so that old rows are never called fresh.
func (h *Handler) stale(req *transport.Request, query string) *monitor.Stale {
	return h.staleFor(query, req.Grants, func() bool { return h.mayExplain(req, query) })
}

// newFreshness returns the Freshness of a stream of the rows of a query.
func (h *Handler) newFreshness(req *transport.Request, query string) *node.Freshness {
	grants, explains := req.Grants, h.mayExplain(req, query) // a stream outlives its request
	return h.node.NewFreshness(req, func() *monitor.Stale {
		return h.staleFor(query, grants, func() bool { return explains })
	})
}

// staleFor is like stale, without a request. mayExplain is only called for a stale result.
func (h *Handler) staleFor(query string, grants access.Grants, mayExplain func() bool) *monitor.Stale {
	s := h.queries.Status.Stale(query)
	switch {
	case s == nil:
		return nil
	case !mayExplain():
		return s.WithoutDetails()
	}
	return AudienceOf(grants, h.queries).Stale(s)
}
