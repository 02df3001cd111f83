package plan

import (
	"fmt"
	"slices"

	"leat/queries/sink"
	"leat/queries/spec"
)

// LacksSQL is the result of Lack04 for a query in SQL.
const LacksSQL = "cannot run SQL"

// Lack04 says why release 0.4 could not run the plan, in words that follow "release 0.4". It returns "" if it could.
func (p *Plan) Lack04() string {
	switch {
	case p.query.SQL != nil:
		return LacksSQL
	case slices.ContainsFunc(p.Sinks, func(s sink.Sink) bool { return s.NeedsAfter04 }):
		return "cannot run this sink"
	case p.NumbersRows():
		return `cannot run "values", "insert_only" or this "unnest"`
	case p.MemberAfter04() != "":
		return fmt.Sprintf("has no %q", p.MemberAfter04())
	case slices.ContainsFunc(p.SourceTables(), func(t spec.SourceTable) bool { return len(t.Key) == 0 }):
		return "cannot read a table without a key"
	case p.AggregateAfter04() != "":
		return "has no " + p.AggregateAfter04() + "()"
	}
	return ""
}
