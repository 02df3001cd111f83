package plan

import (
	"slices"

	"leat/queries/plan/relation"
)

// Repeatable reports whether the results and their order follow from the records of the source topics and from the
// watermark alone. A second run over the same records then writes the same rows, whatever its batches and epochs are.
//
// That is not so if rows are emitted before they are final, if they stay in the partitions of their records, if a join
// pairs them on arrival, or if they depend on a namespace, the clock, a table or the progress of another query.
func (p *Plan) Repeatable() bool {
	isOutside := func(s Source) bool { return s.isTable || s.Cuts || s.Apart || s.Writer != nil }
	hasChanges := func(s *stage) bool { return s.rows.IsTable() }
	return p.last().rows.Order == relation.ByEventTime && !slices.ContainsFunc(p.stages, hasChanges) &&
		!p.PairsOnArrival && p.Namespaces == nil && !p.Timed() && !slices.ContainsFunc(p.Sources, isOutside)
}
