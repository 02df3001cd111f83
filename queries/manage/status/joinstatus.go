package status

import (
	"maps"
	"slices"
	"strings"

	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// JoinStatus counts the rows for which a stream join has found no match so far.
type JoinStatus struct {
	Step          string `json:"step"` // ID of the join's plan step
	UnmatchedLeft int64  `json:"unmatched_left"`
	// UnmatchedRight is absent for semi joins, anti joins and joins with a table.
	UnmatchedRight *int64 `json:"unmatched_right,omitempty"`
}

// joinStatus returns the counts of unmatched rows for all joins that report them, sorted by plan step ID.
func joinStatus(saved *checkpoint.Checkpoint) (joins []JoinStatus) {
	for _, step := range slices.Sorted(maps.Keys(saved.Steps)) {
		rows := saved.Steps[step].Unmatched
		if len(rows) == 0 || strings.HasSuffix("."+step, "."+spec.PatternStepID) { // patterns used to store a count here
			continue
		}
		// Clamp to 0: a join that is emitting rows from disk may decrement a count before incrementing it.
		s := JoinStatus{Step: step, UnmatchedLeft: max(0, rows[0])}
		if len(rows) > 1 {
			s.UnmatchedRight = new(max(0, rows[1]))
		}
		joins = append(joins, s)
	}
	return joins
}

// unmatchedRows returns the total number of unmatched rows on both sides of all joins.
func unmatchedRows(joins []JoinStatus) (rows int64) {
	for _, j := range joins {
		rows += j.UnmatchedLeft
		if j.UnmatchedRight != nil {
			rows += *j.UnmatchedRight
		}
	}
	return rows
}
