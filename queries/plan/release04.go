package plan

import (
	"cmp"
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
	}
	for _, s := range p.stages {
		if lack := s.rows.Facts().Lack04; lack != "" {
			return lack
		}
	}
	if member := p.memberAfter04(); member != "" {
		return fmt.Sprintf("has no %q", member)
	}
	if slices.ContainsFunc(p.SourceTables(), func(t spec.SourceTable) bool { return len(t.Key) == 0 }) {
		return "cannot read a table without a key"
	}
	return ""
}

// memberAfter04 returns a member of the spec that release 0.4 cannot parse, "" if there is none. The tree does not show
// all of these, because a member may have its default value, or be in a stage that is not read.
func (p *Plan) memberAfter04() string {
	specs := []*spec.Node{p.query.At}
	if stages := p.query.At.Member("with"); stages != nil {
		specs = append(specs, stages.Children...)
	}
	for _, n := range specs {
		if m := cmp.Or(n.Member("over"), n.Member("top").Member("offset"), n.Member("top").Member("ties")); m != nil {
			return m.Name
		}
	}
	return ""
}
