package statements

import (
	"cmp"
	"context"

	"leat/queries/manage"
	"leat/queries/manage/status"
	"leat/queries/sink"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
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
	// CheckTouched is the check of authz.WithAccess.
	CheckTouched(name string, t authz.Touched) error
	// CheckSpec checks that the client may create a query. kinds are needed to find what its sink writes.
	CheckSpec(spec []byte, kinds sink.Kinds) error
	// SchemaPrefixes returns the prefixes for authz.WithSchemasOf; nil if the client may read all schemas.
	SchemaPrefixes() []string
	// Reading returns the guard for statements that change no definition. It may give the right Read for more names.
	Reading() Guard
	// Audit is called after each attempt to change a query or a plain view.
	Audit(authz.Change)
}

// audit reports an attempt to change an object. Changes of tables are audited through the right Administer.
func (e *execution) audit(action string, o object, err error) {
	switch o.kind {
	case sql.KindMaterializedView:
		e.Guard.Audit(authz.Change{Action: action, Kind: "query", Name: o.name, Err: err})
	case sql.KindView:
		e.Guard.Audit(authz.Change{Action: action, Kind: "view", Name: o.name, Err: err})
	}
}

// Limited returns a context in which the manager of queries finds only what a guard allows to be read. g may be nil.
func Limited(ctx context.Context, g Guard) context.Context {
	g = cmp.Or[Guard](g, unguarded{})
	if prefixes := g.SchemaPrefixes(); prefixes != nil {
		ctx = authz.WithSchemasOf(ctx, prefixes)
	}
	return authz.WithAccess(ctx, g.CheckTouched)
}

// audience returns what the client may be told about objects that it has not named itself.
func (e *execution) audience() *status.Audience { return AudienceOf(e.Guard, e.queries) }

// AudienceOf returns the audience of a client with a guard, which may be nil.
func AudienceOf(g Guard, m *manage.Manager) *status.Audience {
	if g == nil || g.CheckTouched("", authz.Touched{}) == nil { // only a token without a prefix covers this
		return nil
	}
	return &status.Audience{
		Touched:     m.Dependencies.Touched,
		CoversQuery: func(t authz.Touched) bool { return g.CheckTouched("", t) == nil },
		CoversName:  func(name string) bool { return g.Allows(Read, name) || g.Allows(Write, name) },
	}
}

// hideForeign removes the names that the client may not know from the error of a statement.
func (e *execution) hideForeign(err error) error {
	s := sqlstate.As(err)
	if s == nil || s.Code != sqlstate.LockNotAvailable && s.Code != sqlstate.ObjectNotInPrerequisiteState {
		return e.audience().Error(err)
	}
	audience, shown := e.audience(), *s // it says what a table or a view waits for
	shown.Message, shown.Hint = audience.Text(s.Message), audience.Text(s.Hint)
	if shown.Message == s.Message && shown.Hint == s.Hint {
		return err
	}
	return &shown
}

type unguarded struct{}

func (unguarded) Check(Right, string) error                { return nil }
func (unguarded) Allows(Right, string) bool                { return true }
func (unguarded) CheckTouched(string, authz.Touched) error { return nil }
func (unguarded) CheckSpec([]byte, sink.Kinds) error       { return nil }
func (unguarded) SchemaPrefixes() []string                 { return nil }
func (u unguarded) Reading() Guard                         { return u }
func (unguarded) Audit(authz.Change)                       {}
