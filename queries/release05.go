package queries

import (
	"context"

	"leat/internal/fault"
)

// planner05 is the highest sql.PlannerVersion that a node of release 0.5 runs.
const planner05 = 1

// beside05 reports whether the cluster may still have a node of release 0.5 or earlier.
func (r releases) beside05(ctx context.Context) bool {
	return r.after05 != nil && !r.after05(ctx)
}

func errRecordsBeside05() error {
	return fault.New(fault.Unavailable, "not_ready", "release 0.5 has no generated columns, no bad_records, no formats "+
		"text and csv, and no unambiguous record keys for jsonb and bpchar, and not all nodes are known to have a later "+
		"one: finish the upgrade of the cluster first")
}
