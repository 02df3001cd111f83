package queries

import (
	"context"
	"slices"

	"leat/internal/fault"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
)

// beside04 reports whether the cluster may still have a node of release 0.4 or earlier.
func (c *ManagerConfig) beside04(ctx context.Context) bool {
	return c.After04 != nil && !c.After04(ctx)
}

// checkBeside04 returns an error if a node of release 0.4 may have to run a plan, and could not.
func (c *ManagerConfig) checkBeside04(ctx context.Context, p *plan.Plan) error {
	if slices.ContainsFunc(p.Sinks, func(s sink.Sink) bool { return s.NeedsAfter04 }) && c.beside04(ctx) {
		return fault.New(fault.Unavailable, "not_ready", "release 0.4 cannot run this sink, and not all nodes are known "+
			"to have a later one: finish the upgrade of the cluster first")
	}
	keyless := func(t spec.SourceTable) bool { return len(t.Key) == 0 }
	if slices.ContainsFunc(p.SourceTables(), keyless) && c.beside04(ctx) {
		return fault.New(fault.Unavailable, "not_ready", "release 0.4 cannot read a table without a key, and not all "+
			"nodes are known to have a later one: finish the upgrade of the cluster first")
	}
	return nil
}
