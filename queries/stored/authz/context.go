package authz

import (
	"context"

	"leat/queries/stored/catalogue"
)

type schemaTopicsKey struct{}

// WithSchemasOf returns a context in which specs may only use the registered schemas of topics that start with one of
// the prefixes. Other schemas are treated as unregistered, even if a record refers to them. A query created in this
// context stays restricted to these prefixes.
func WithSchemasOf(ctx context.Context, prefixes []string) context.Context {
	return context.WithValue(ctx, schemaTopicsKey{}, prefixes)
}

// SchemasOf returns the topic prefixes set by WithSchemasOf, or nil if schemas are not restricted.
func SchemasOf(ctx context.Context) []string {
	prefixes, _ := ctx.Value(schemaTopicsKey{}).([]string)
	return prefixes
}

type accessKey struct{}

// WithAccess returns a context in which specs may only read the queries and tables for which check returns no error.
func WithAccess(ctx context.Context, check func(name string, t Touched) error) context.Context {
	return context.WithValue(ctx, accessKey{}, check)
}

// checkAccess calls the permission check set by WithAccess. Without one, it allows everything.
func checkAccess(ctx context.Context, name string, t Touched) error {
	if check, ok := ctx.Value(accessKey{}).(func(string, Touched) error); ok {
		return check(name, t)
	}
	return nil
}

// CheckQuery returns an error if the permission check in ctx (see WithAccess) denies access to the stored query q.
func CheckQuery(ctx context.Context, q *catalogue.Query) error {
	return checkAccess(ctx, q.Name, TouchedByQuery(q))
}

// CheckTable returns an error if the permission check in ctx (see WithAccess) denies access to the named topic,
// namespace or view.
func CheckTable(ctx context.Context, name string) error {
	return checkAccess(ctx, name, Touched{Topics: []string{name}, Table: true})
}

// Unrestricted returns a context without the restrictions of WithAccess and WithSchemasOf. It is used to replan the
// queries that depend on a changed object. Those queries are subject to the permissions of their creators (see
// CheckCreatorMayRead), not those of the caller.
func Unrestricted(ctx context.Context) context.Context {
	return context.WithValue(WithSchemasOf(ctx, nil), accessKey{}, nil)
}
