package access

import (
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
)

// Grants are the rights of one token. They are immutable.
type Grants []grant

// grant is a scope over the topics, namespaces or subjects with a prefix.
type grant struct {
	scope  Scope
	prefix string
}

// All returns the grants of every request to a server that has no tokens configured.
func All() Grants { return Grants{{scope: Any}} }

// Allow reports whether the grants cover one of the scopes for a topic, namespace or subject.
func (g Grants) Allow(scopes Scope, name string) bool {
	return slices.ContainsFunc(g, func(one grant) bool {
		return one.scope&scopes != 0 && strings.HasPrefix(name, one.prefix)
	})
}

// Knows reports whether errors and statuses may name a topic or a transactional ID.
func (g Grants) Knows(name string) bool { return g.Allow(Admin|Produce|Consume|Query, name) }

// Have reports whether the grants include one of the scopes, whatever its prefix.
func (g Grants) Have(scopes Scope) bool {
	return slices.ContainsFunc(g, func(one grant) bool { return one.scope&scopes != 0 })
}

// Adding returns grants that also include a scope wherever these include one of the others.
func (g Grants) Adding(scope, others Scope) Grants {
	more := slices.Clone(g)
	for i := range more {
		if more[i].scope&others != 0 {
			more[i].scope |= scope
		}
	}
	return more
}

// Each yields the scopes and the prefix of every grant.
func (g Grants) Each(yield func(scopes Scope, prefix string) bool) {
	for i := range g {
		if !yield(g[i].scope, g[i].prefix) {
			return
		}
	}
}

// Key returns a text that two Grants have in common only if they give the same rights.
func (g Grants) Key() string {
	parts := make([]string, len(g))
	for i, one := range g {
		parts[i] = fmt.Sprintf("%d%q", one.scope, one.prefix)
	}
	slices.Sort(parts)
	return strings.Join(parts, "")
}

// Limited reports whether the grants cover none of the scopes for all names.
func (g Grants) Limited(scopes Scope) bool { return !g.Allow(scopes, "") }

// Prefixes returns the name prefixes of the grants that include one of the scopes.
func (g Grants) Prefixes(scopes Scope) []string {
	prefixes := []string{}
	for i := range g {
		if g[i].scope&scopes != 0 {
			prefixes = append(prefixes, g[i].prefix)
		}
	}
	return prefixes
}

// RequireAdmin returns an error unless the grants include the scope admin for all names.
func (g Grants) RequireAdmin() error {
	if g.Limited(Admin) {
		return Forbidden(Admin, "*")
	}
	return nil
}

// Unauthorized returns the error for a request without a valid token.
func Unauthorized() *fault.Error {
	return fault.New(fault.Unauthorized, "unauthorized", "A valid token is required: Authorization: Bearer TOKEN")
}

// Forbidden returns the error for a token that lacks the scopes. The message names the topic unless it is "".
func Forbidden(scopes Scope, topic string) *fault.Error {
	if topic == "" {
		return lacking(scopes, "The token lacks the scope %s", scopes)
	}
	return lacking(scopes, "The token lacks the scope %s for topic %q", scopes, topic)
}

// ForbiddenTransaction returns the error for a token that lacks the scopes for a transactional ID.
func ForbiddenTransaction(scopes Scope, id string) *fault.Error {
	const quotedBytes = 256
	return lacking(scopes, "The token lacks the scope %s for transactional ID %q", scopes, fault.Clip(id, quotedBytes))
}

func lacking(scopes Scope, format string, args ...any) *fault.Error {
	return fault.New(fault.Forbidden, "forbidden", format, args...).With("scope", scopes.String())
}
