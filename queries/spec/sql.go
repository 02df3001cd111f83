package spec

import (
	"regexp"
	"slices"

	"leat/codecs"
	"leat/internal/howto"
)

// SQLAdvice is the message for an SQL statement in place of a query.
const SQLAdvice = "to run SQL once, use " + howto.RunSQL + "; a query that keeps running has it in a spec like " +
	`{"name": "totals", "sql": "SELECT customer, sum(amount) AS total FROM orders GROUP BY customer"}`

// sqlStart matches the beginning of a statement, after any comments.
var sqlStart = regexp.MustCompile(`(?is)^(\s|\(|--[^\n]*\n|/\*.*?\*/)*(select[\s*(]|with\s+\S+.*\bas\s*\(|from\s|` +
	`(create|insert|update|delete|drop|alter|explain|show|describe)\s+\w)`)

// IsSQL reports whether a text seems to be an SQL statement.
func IsSQL(text string) bool {
	const enough = 4 << 10
	return sqlStart.MatchString(text[:min(len(text), enough)])
}

// refuseSQL reports a problem if the value of a node, which may be nil, is an SQL statement.
func (r *Reporter) refuseSQL(n *Node) (refused bool) {
	if refused = n != nil && n.Kind == codecs.String && IsSQL(n.Value.Str); refused {
		r.Invalid(n, "%s", SQLAdvice)
	}
	return refused
}

// RefuseWrappedSQL reports a problem if a body is an SQL statement in JSON, as other systems take it: a string, or an
// object like {"sql": "select …"}.
func (r *Reporter) RefuseWrappedSQL(root *Node) (refused bool) {
	if root.Kind != codecs.Object {
		return r.refuseSQL(root)
	}
	if root.Member("source") != nil || root.Member("join") != nil || root.Member("left") != nil {
		return false
	}
	return slices.ContainsFunc(root.Children, r.refuseSQL)
}
