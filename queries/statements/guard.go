package statements

import (
	"context"

	"leat/queries"
)

// Right is something that a client may do with a topic, a table or a namespace.
type Right uint8

// The rights.
const (
	Read       Right = iota // select its rows, and define views
	ReadKeys                // select the rows of a namespace
	Write                   // insert, update and delete rows
	Administer              // create and drop it as a table
)

// Guard knows what the client of a request may do. Its errors are Forbidden faults. Guards have to be comparable, and
// equal ones always allow the same.
type Guard interface {
	// Check checks a right for a name. With the name "", the right for any name is enough.
	Check(right Right, name string) error
	// Allows is like Check for a right that the client does not use now, so it leaves no trace in the audit log.
	Allows(right Right, name string) bool
	// CheckTouched is the check of queries.WithAccess.
	CheckTouched(name string, t queries.Touched) error
	// CheckSpec checks that the client may create a query.
	CheckSpec(spec []byte) error
	// SchemaPrefixes returns the prefixes for queries.WithSchemasOf; nil if the client may read all schemas.
	SchemaPrefixes() []string
}

// limited returns a context in which the manager of queries finds only what a guard allows to be read.
func limited(ctx context.Context, g Guard) context.Context {
	if prefixes := g.SchemaPrefixes(); prefixes != nil {
		ctx = queries.WithSchemasOf(ctx, prefixes)
	}
	return queries.WithAccess(ctx, g.CheckTouched)
}

type unguarded struct{}

func (unguarded) Check(Right, string) error                  { return nil }
func (unguarded) Allows(Right, string) bool                  { return true }
func (unguarded) CheckTouched(string, queries.Touched) error { return nil }
func (unguarded) CheckSpec([]byte) error                     { return nil }
func (unguarded) SchemaPrefixes() []string                   { return nil }
