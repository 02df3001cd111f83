package queries

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/schemas"
	"leat/api/transport"
	"leat/queries/adhoc/statements"
	"leat/queries/sink"
	"leat/queries/stored/authz"
)

// sqlGuard implements statements.Guard with the grants of a token. It is safe for concurrent use.
type sqlGuard struct {
	grants access.Grants
	// adds is access.Read in the result of Reading, where that scope counts as the scope query. It is 0 otherwise.
	adds    access.Scope
	reading *sqlGuard
	// administers is set for a session, whose guard remembers nothing.
	administers func(name string)
	changes     func(authz.Change) // writes to the audit log; may be nil
	*passedChecks
}

// passedChecks is what the guards of a request remember.
type passedChecks struct {
	mu           sync.Mutex
	passed       map[string]func(access.Grants) error // by what they check, because a script may repeat that often
	administered []string                             // tables and topics
}

func newSQLGuard(grants access.Grants, administers func(name string), changes func(authz.Change)) *sqlGuard {
	g := &sqlGuard{grants: grants, administers: administers, changes: changes, passedChecks: &passedChecks{}}
	reading := *g
	reading.grants, reading.adds = grants.Adding(access.Query, access.Read), access.Read
	g.reading, reading.reading = &reading, &reading
	return g
}

// SessionGuard returns the guard for all statements of a session. It calls audit, with keys and values for the audit
// log, at each use of the scope admin and at each change of a query or a view.
func SessionGuard(grants access.Grants, audit func(details ...any)) statements.Guard {
	return newSQLGuard(grants, func(table string) { audit("table", httperror.Clip(table)) }, auditChanges(audit))
}

// Audit implements statements.Guard.
func (g *sqlGuard) Audit(c authz.Change) {
	if g.changes != nil {
		g.changes(c)
	}
}

// Reading implements statements.Guard.
func (g *sqlGuard) Reading() statements.Guard { return g.reading }

// check applies a check, and remembers it for recheck. what has the values on which its result depends.
func (g *sqlGuard) check(allow func(access.Grants) error, what ...any) error {
	err := allow(g.grants)
	if err == nil && g.administers == nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.passed == nil {
			g.passed = map[string]func(access.Grants) error{}
		}
		g.passed[fmt.Sprintf("%d %q", g.adds, what)] = func(grants access.Grants) error {
			return allow(grants.Adding(access.Query, g.adds))
		}
	}
	return err
}

// recheck repeats all checks so far with the grants that the token has after a change of the tokens.
func (g *sqlGuard) recheck(grants access.Grants) (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, allow := range g.passed {
		err = cmp.Or(err, allow(grants))
	}
	return err
}

// audit puts a request into the audit log if it has used the scope admin.
func (g *sqlGuard) audit(req *transport.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.administered != nil {
		req.Administers("tables", slices.Compact(g.administered))
	}
}

// Check implements statements.Guard.
func (g *sqlGuard) Check(right statements.Right, name string) error {
	scope := [...]access.Scope{
		statements.Read: access.Query, statements.ReadKeys: access.KV, statements.Write: access.Produce,
		statements.Administer: access.Admin,
	}[right]
	err := g.check(func(grants access.Grants) error {
		if name == "" && grants.Have(scope) || grants.Allow(scope, name) {
			return nil
		}
		return access.Forbidden(scope, name)
	}, scope, name)
	switch {
	case err != nil || right != statements.Administer:
	case g.administers != nil:
		g.administers(name)
	default:
		g.mu.Lock()
		defer g.mu.Unlock()
		g.administered = append(g.administered, name)
	}
	return err
}

// Allows implements statements.Guard.
func (g *sqlGuard) Allows(right statements.Right, name string) bool {
	return (&sqlGuard{grants: g.grants, administers: func(string) {}}).Check(right, name) == nil
}

// CheckTouched implements statements.Guard.
func (g *sqlGuard) CheckTouched(name string, t authz.Touched) error {
	return g.check(func(grants access.Grants) error { return checkTouched(grants, g.adds, name, t) },
		t.Topics, t.Subjects)
}

// CheckSpec implements statements.Guard.
func (g *sqlGuard) CheckSpec(spec []byte, kinds sink.Kinds) error {
	return checkSpec(g.grants, spec, kinds)
}

// SchemaPrefixes implements statements.Guard.
func (g *sqlGuard) SchemaPrefixes() []string {
	if !g.grants.Limited(schemas.Readers) {
		return nil
	}
	return g.grants.Prefixes(schemas.Readers)
}
