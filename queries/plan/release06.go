package plan

import "slices"

// HasJoinsAfter06 reports whether the plan has a join of streams whose state release 0.6 cannot read, see
// Semantics.Joins06.
func (p *Plan) HasJoinsAfter06() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool {
		return s.join != nil && !s.rows.OverTables() && !s.names.Joins06
	})
}

// Records06 reports whether the plan was made with Semantics.Records06.
func (p *Plan) Records06() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return s.names.Records06 })
}
