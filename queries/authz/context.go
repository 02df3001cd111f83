package authz

import (
	"context"

	"leat/queries/catalogue"
)

type schemaTopicsKey struct{}

// WithSchemasOf returns a context in which specs may only use the registered schemas of topics that start with one of
// the prefixes. Other schemas count as not registered, even if a record refers to them. A query keeps the limit with
// which it was created.
func WithSchemasOf(ctx context.Context, prefixes []string) context.Context {
	return context.WithValue(ctx, schemaTopicsKey{}, prefixes)
}

// SchemasOf returns the limit set by WithSchemasOf, nil for none.
func SchemasOf(ctx context.Context) []string {
	prefixes, _ := ctx.Value(schemaTopicsKey{}).([]string)
	return prefixes
}

type accessKey struct{}

// WithAccess returns a context in which specs may only read the queries and tables for which check returns no error.
func WithAccess(ctx context.Context, check func(name string, t Touched) error) context.Context {
	return context.WithValue(ctx, accessKey{}, check)
}

// checkAccess applies the limit set by WithAccess.
func checkAccess(ctx context.Context, name string, t Touched) error {
	if check, ok := ctx.Value(accessKey{}).(func(string, Touched) error); ok {
		return check(name, t)
	}
	return nil
}

// CheckQuery applies the limit set by WithAccess to a stored query.
func CheckQuery(ctx context.Context, q *catalogue.Query) error {
	return checkAccess(ctx, q.Name, TouchedByQuery(q))
}

// CheckTable applies the limit set by WithAccess to a topic, a namespace or a view.
func CheckTable(ctx context.Context, name string) error {
	return checkAccess(ctx, name, Touched{Topics: []string{name}, Table: true})
}

// Unrestricted removes the limits set by WithAccess and WithSchemasOf. It is used to plan the dependents of a change,
// to which the caller's limits do not apply. CheckCreatorMayRead applies their own limits instead.
func Unrestricted(ctx context.Context) context.Context {
	return context.WithValue(WithSchemasOf(ctx, nil), accessKey{}, nil)
}
