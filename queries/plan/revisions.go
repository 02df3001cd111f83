package plan

import (
	"slices"

	"leat/codecs"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqltype"
)

// revisions lists the fixes that can change what state holds, by the revision that has brought them. Each fix reports
// whether it affects a query. The first entry is revision 1. Package change brings the affected queries up to date.
var revisions = [...][]func(*Query) bool{
	{func(*Query) bool { return true }}, // all queries run with the same rules
	{
		masksUnnestedArrays,
		inheritsZone,
		hasKeysWithMicroseconds,
	},
}

// Revision numbers the rules by which queries compute their state. Each version of a query stores it.
const Revision = len(revisions)

// IsAffected reports whether a revision after the given one affects q. A nil q stands for any query.
func IsAffected(q *Query, since int) bool {
	affects := func(is func(*Query) bool) bool { return q == nil || is(q) }
	return slices.ContainsFunc(revisions[min(since, Revision):], func(fixes []func(*Query) bool) bool {
		return slices.ContainsFunc(fixes, affects)
	})
}

// masksUnnestedArrays reports whether q may edit an unnested element beside a wildcard. That edits its array too, which
// takes further columns.
func masksUnnestedArrays(q *Query) bool {
	edits := func(s *spec.Query) bool { return s.Wildcard != nil && len(s.Select)+len(s.Wildcard.Drop) > 0 }
	unnests := func(s *spec.Query) bool {
		inSource := func(from spec.Source) bool { return from.At.Member("unnest") != nil }
		return s.At.Member("unnest") != nil || slices.ContainsFunc(s.Sources, inSource)
	}
	return slices.ContainsFunc(q.AllStages(), edits) && slices.ContainsFunc(q.AllStages(), unnests)
}

// hasKeysWithMicroseconds reports whether a statement identifies or groups rows by a time of a schema, which it has cut
// to milliseconds.
func hasKeysWithMicroseconds(q *Query) bool {
	if q.Statement == nil {
		return false
	}
	isFine := func(d *sqltable.Definition, t sqltype.Type) bool {
		return d != nil && d.HasSchema && d.Options["envelope"] == nil && t.IsTime() && !t.Is(sqltype.Date)
	}
	hasFineKey := func(d *sqltable.Definition) bool {
		return slices.ContainsFunc(d.Columns, func(c sqltable.Column) bool {
			return isFine(d, c.Type) && slices.Contains(d.Key, c.Name)
		})
	}
	tables := q.Statement.Tables
	fineType := func(t *sql.Table, c *sql.Column) *codecs.Type {
		if !isFine(tables.Definition(t), c.Type) {
			return nil
		}
		return c.Type.Codec()
	}
	return slices.ContainsFunc(tables.Found(), hasFineKey) ||
		q.Statement.GroupedValues(fineType, func(*codecs.Type) bool { return true }) != nil
}
