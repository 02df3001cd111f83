package catalogue

import (
	"leat/queries/plan"
)

// OldValuesConflict says why today's rules would give wrong rows over the state of q, which needs an upgrade and has
// the plan p. It returns "" if they can continue that state.
func (q *Query) OldValuesConflict(p *plan.Plan) string {
	if p.Retracts() {
		return "a change of a row might not undo what an earlier release has computed from it"
	}
	return ""
}
