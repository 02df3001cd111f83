package queries

import (
	"context"
	"fmt"
	"slices"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/schemas"
	"leat/api/transport"
	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/stored/authz"
)

const maxQueryName = 128

// queryName decodes and checks the name of the query in the path.
func queryName(req *transport.Request) (string, error) {
	name, ok := req.Path("query")
	if !ok || !node.ValidName(name, maxQueryName) {
		return "", fault.New(fault.Invalid, "invalid_query_name", "%q is not a valid query name: %s",
			httperror.Clip(name), node.NameRule(maxQueryName))
	}
	return name, nil
}

// query is like queryName, but also checks that the token covers the query. All tokens share one namespace of
// queries, so for a query that the token does not cover, the error is Forbidden, not NotFound.
func (h *Handler) query(req *transport.Request) (name string, err error) {
	return h.queryWith(req, access.Query)
}

// queryWith is like query, for a call that one of several scopes allows.
func (h *Handler) queryWith(req *transport.Request, scopes access.Scope) (name string, err error) {
	if name, err = queryName(req); err != nil {
		return "", err
	}
	if err := h.retryUnknown(req, func() error { return h.coversWith(name, scopes)(req.Grants) }); err != nil {
		return "", err
	}
	return name, nil
}

// retryUnknown calls do. If do fails because a query or topic is unknown, it may just have been created through another
// node of the cluster: retryUnknown waits until this node has caught up and calls do once more.
func (h *Handler) retryUnknown(req *transport.Request, do func() error) error {
	err := do()
	if !isUnknown(err) {
		return err
	}
	switch others, failed := h.node.CatchUp(req); {
	case failed != nil:
		return failed
	case !others:
		return err
	}
	return do()
}

// isUnknown reports whether an error is about a query that does not exist, or a topic that a spec names and that does
// not exist.
func isUnknown(err error) bool {
	f := fault.As(err)
	if f == nil {
		return false
	}
	problems, _ := f.Detail["problems"].([]spec.Problem)
	return f.Code == "unknown_query" || slices.ContainsFunc(problems,
		func(p spec.Problem) bool { return p.Code == "unknown_topic" })
}

// foreignTo returns a topic or namespace that a query reads or writes and that the grants do not cover. A query that
// touches nothing is foreign to all limited grants.
func foreignTo(grants access.Grants, t authz.Touched) (topic string, foreign bool) {
	for _, topic := range t.Topics {
		if !grants.Allow(access.Query, topic) {
			return topic, true
		}
	}
	return "", len(t.Topics) == 0 && !t.Queries && grants.Limited(access.Query)
}

// coversQuery reports whether grants cover all that a query touches: its sources, lookups and sinks, and their schemas.
func coversQuery(grants access.Grants, t authz.Touched) bool {
	for _, subject := range t.Subjects {
		if !grants.Allow(schemas.Readers, registry.Topic(subject)) {
			return false
		}
	}
	_, foreign := foreignTo(grants, t)
	return !foreign
}

// errUncovered returns the error for a table or a query that the token does not cover. It does not reveal what a query
// reads or writes. The error names the scope "read" if that allows the call and the token has it for other names.
func errUncovered(grants access.Grants, allowing access.Scope, name string, isTable bool) error {
	lacking := access.Query
	if allowing&access.Read != 0 && grants.Have(access.Read) {
		lacking = access.Read
	}
	what := fmt.Sprintf("something that query %q reads or writes", httperror.Clip(name))
	if isTable {
		what = fmt.Sprintf("topic %q", name)
	}
	return fault.New(fault.Forbidden, "forbidden", "The token lacks the scope %s for %s", lacking, what).
		With("scope", lacking.String())
}

// withSchemas returns a context in which query specs may only use the schemas that the token may read.
func withSchemas(ctx context.Context, req *transport.Request) context.Context {
	if !req.Grants.Limited(schemas.Readers) {
		return ctx
	}
	return authz.WithSchemasOf(ctx, req.Grants.Prefixes(schemas.Readers))
}

// withLimits returns a context in which a query spec may only use the schemas and read the queries that the token may.
func withLimits(ctx context.Context, req *transport.Request) context.Context {
	return WithGrants(withSchemas(ctx, req), req.Grants)
}

// WithGrants returns a context in which only the queries and tables that the grants cover may be read or named.
func WithGrants(ctx context.Context, grants access.Grants) context.Context {
	return authz.WithAccess(ctx, func(name string, t authz.Touched) error {
		return checkTouched(grants, access.Query, name, t)
	})
}

// checkTouched returns an error unless grants cover a query or a table. allowing is as for errUncovered.
func checkTouched(grants access.Grants, allowing access.Scope, name string, t authz.Touched) error {
	if coversQuery(grants, t) {
		return nil
	}
	return errUncovered(grants, allowing, name, t.Table)
}

// checkSpec returns an error unless grants cover what a spec names itself.
func checkSpec(grants access.Grants, spec []byte, kinds sink.Kinds) error {
	if grants.Limited(access.Query) {
		if topic, foreign := foreignTo(grants, authz.TouchedBySpec(spec, kinds)); foreign {
			return access.Forbidden(access.Query, topic)
		}
	}
	return nil
}

// covers checks that grants cover all that a query reads and writes.
func (h *Handler) covers(name string) func(access.Grants) error {
	return h.coversWith(name, access.Query)
}

// coversWith is like covers, for a call that allows one of several scopes in place of the scope query.
func (h *Handler) coversWith(name string, scopes access.Scope) func(access.Grants) error {
	return func(grants access.Grants) error {
		if scopes != access.Query {
			grants = grants.Adding(access.Query, scopes)
		}
		t, err := h.queries.Dependencies.Touched(name)
		if err != nil {
			return err
		}
		if !coversQuery(grants, t) {
			return errUncovered(grants, scopes, name, false)
		}
		return nil
	}
}
