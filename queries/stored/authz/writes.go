package authz

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
)

// Besides the names in Touched, a query occupies its own name, and may write to the tables of a database. A token has
// to cover both to give the query a spec. It needs neither to read, pause or delete the query.

// CheckNewSpec returns a Forbidden fault unless the caller covers the name and the databases of the spec in body. It
// does not look at the node's connections, so a refusal does not reveal them.
func CheckNewSpec(ctx context.Context, body []byte, kinds sink.Kinds) error {
	if !isRestricted(ctx) {
		return nil
	}
	q, sinks := parse(body, kinds)
	if q == nil {
		return nil // the compiler refuses the spec
	}
	return cmp.Or(CheckName(ctx, q.Name), CheckDatabases(ctx, sinks))
}

// CheckPreview is like CheckNewSpec for a spec that is not stored, and so occupies no name.
func CheckPreview(ctx context.Context, body []byte, kinds sink.Kinds) error {
	if !isRestricted(ctx) {
		return nil
	}
	_, sinks := parse(body, kinds)
	return CheckDatabases(ctx, sinks)
}

// isRestricted reports whether the caller's token has a prefix. Only a token without one covers an empty Touched.
func isRestricted(ctx context.Context) bool { return checkAccess(ctx, "", Touched{}) != nil }

// CheckName returns a Forbidden fault unless the caller may give a query the name. A name without a dot is in no
// team's schema, so every caller may use it.
func CheckName(ctx context.Context, name string) error {
	if !strings.Contains(name, ".") || CheckTable(ctx, name) == nil {
		return nil
	}
	return forbidden("The token lacks the scope query for the name %q; begin the name with the token's prefix, or use "+
		"one without a dot", fault.Clip(name, quotedBytes))
}

// CheckDatabases returns a Forbidden fault unless the caller covers the connection of each sink to a database. As for
// a source, the prefix has to cover the name of the connection followed by a dot.
func CheckDatabases(ctx context.Context, sinks []sink.Sink) error {
	for i := range sinks {
		if name := sinks[i].Database; name != "" && CheckTable(ctx, name+".") != nil {
			return forbidden("The token lacks the scope query for connection %q", fault.Clip(name, quotedBytes))
		}
	}
	return nil
}

// CheckStart returns a Forbidden fault unless the caller may resume or restart q, which makes its sinks write.
func CheckStart(ctx context.Context, q *catalogue.Query) (err error) {
	for _, v := range q.Jobs() {
		err = cmp.Or(err, CheckDatabases(ctx, v.Sinks))
	}
	return err
}

// quotedBytes limits a name in a message.
const quotedBytes = 200

func forbidden(format string, args ...any) error {
	return fault.New(fault.Forbidden, "forbidden", format, args...).With("scope", "query")
}

// CreatorWarnings returns a warning for the name and for each database of q that its creator's token did not cover.
// Only old stored queries can be in that state.
func CreatorWarnings(q *catalogue.Query) (warnings []string) {
	hasForeignName := !creatorCovers(q, q.Name)
	if q.Claim != nil {
		hasForeignName = q.Claim.Foreign
	}
	if hasForeignName && strings.Contains(q.Name, ".") {
		warnings = append(warnings, "the token that created the query does not cover its name, and can no longer edit it; "+
			"create the query under another name, and delete this one")
	}
	for i := range q.Sinks {
		if name := q.Sinks[i].Database; name != "" && !creatorCovers(q, name+".") {
			warnings = append(warnings, fmt.Sprintf("the token that created the query does not cover connection %q, and can "+
				"no longer edit, resume or restart it; delete the query, or replace it with a token that covers the connection",
				name))
		}
	}
	return warnings
}

// creatorCovers reports whether the token that created the version v had a prefix that covers a name.
func creatorCovers(v *catalogue.Query, name string) bool {
	return v.SchemasOf == nil ||
		slices.ContainsFunc(v.SchemasOf, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
