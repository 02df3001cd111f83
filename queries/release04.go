package queries

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/catalogue"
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

// noticeArithmetic04 returns a warning if a new plan gets the arithmetic of release 0.4 because of a node of it.
func (c *ManagerConfig) noticeArithmetic04(ctx context.Context, p *plan.Plan) spec.Warnings {
	if p.ExactKeys || !p.DiffersFrom04() || !c.beside04(ctx) {
		return nil
	}
	return spec.Warnings{fmt.Sprintf(`not all nodes are known to have a release after 0.4, so the query computes with `+
		`times, intervals and small quotients as that release does: after the upgrade, "leat query edit %s --rebuild" `+
		`corrects that`, p.Name)}
}

// corrects04 reports whether a plan may have other results than a version with its spec, because that version has the
// keys and the arithmetic of release 0.4.
func corrects04(next *plan.Plan, v *catalogue.Query) bool {
	return next.ExactKeys && !v.ExactKeys && (v.KeyWarnings() != nil || next.DiffersFrom04())
}

// retypedSince04 returns a warning for each member that has no type of times with the arithmetic of release 0.4, and
// gets one by a rebuild. The readers of the results may not expect that from a spec in which the member is unchanged.
func (m *Manager) retypedSince04(ctx context.Context, q *catalogue.Query, next *plan.Plan) (warnings spec.Warnings) {
	if !corrects04(next, q) {
		return nil
	}
	old, err := m.catalogue.Compile(ctx, q)
	if err != nil {
		return nil // the rebuild may be the remedy
	}
	for _, before := range old.Row.Fields {
		after, err := next.Row.At(codecs.NewPath(codecs.Step{Member: before.Name}))
		if err == nil && before.Type.Logical == codecs.NoLogical && after.Logical != codecs.NoLogical {
			warnings = append(warnings, fmt.Sprintf(`the member %q had no type in release 0.4, and gets the type %s by `+
				`this rebuild: to keep texts, apply string() to its operands`, before.Name, after.Logical))
		}
	}
	return warnings
}
