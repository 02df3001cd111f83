package queries

import (
	"context"

	"leat/internal/fault"
)

// beside06 reports whether the cluster may still have a node of release 0.6 or earlier.
func (r releases) beside06(ctx context.Context) bool {
	return r.after06 != nil && !r.after06(ctx)
}

// checkBeside06 returns an error if a node of release 0.6 may have to use a feature that it lacks. feature is "" if
// nothing new is needed.
func (r releases) checkBeside06(ctx context.Context, feature string) error {
	if feature == "" || !r.beside06(ctx) {
		return nil
	}
	return fault.New(fault.Unavailable, "not_ready", "release 0.6 has no %s, and not all nodes are known to have a "+
		"later one: finish the upgrade of the cluster first", feature)
}
