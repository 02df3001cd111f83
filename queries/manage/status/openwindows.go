package status

import (
	"slices"

	"leat/queries/relation"
	"leat/queries/stored/catalogue"
)

// MaxOpenBytes is the largest state that preview.Previewer.OpenWindows accepts, because it restores a copy of the state
// in memory.
const MaxOpenBytes = 64 << 20

// canShowOpenWindows reports whether OpenWindows would accept q, given that its state is stateBytes large.
func canShowOpenWindows(q *catalogue.Query, stateBytes int64) bool {
	return HasWindows(q) && stateBytes <= MaxOpenBytes
}

// HasWindows reports whether q's results come from a windowed aggregation.
func HasWindows(q *catalogue.Query) bool {
	rows := q.Parsed.Tree()
	if !q.Parsed.Optimized || q.Parsed.Rows.IsTable() {
		// Only the last stage counts, except in an optimized stream query, where the optimizer may have added stages after
		// the one with the windows.
		rows = rows[len(rows)-1:]
	}
	return slices.ContainsFunc(rows, func(n *relation.Node) bool {
		return n.Windowed || relation.Has[relation.Windows](n)
	})
}
