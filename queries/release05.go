package queries

import "context"

// planner05 is the highest sql.PlannerVersion that a node of release 0.5 runs.
const planner05 = 1

// beside05 reports whether the cluster may still have a node of release 0.5 or earlier.
func (r releases) beside05(ctx context.Context) bool {
	return r.after05 != nil && !r.after05(ctx)
}
