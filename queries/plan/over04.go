package plan

import (
	"cmp"

	"leat/queries/spec"
)

// MemberAfter04 returns "over", or a member of "top" that release 0.4 cannot parse, if the spec has one. Otherwise it
// returns "".
func (p *Plan) MemberAfter04() string {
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
