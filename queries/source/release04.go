package source

import (
	"context"
	"slices"

	"leat/internal/fault"
)

// needsAfter04 reports whether a spec has a member that release 0.4 would ignore.
func (s *Spec) needsAfter04() bool {
	return s.Schemas != nil || slices.ContainsFunc(s.Tables, func(t TableSpec) bool { return !t.sameRows(TableSpec{}) })
}

// checkBeside04 returns an error if a node of release 0.4 may have to run a spec, and would misread it. old is the
// current entry, or nil.
func (m *Manager) checkBeside04(ctx context.Context, s *Spec, old *entry) error {
	if !s.needsAfter04() || old != nil && old.Spec.needsAfter04() || m.config.After04 == nil || m.config.After04(ctx) {
		return nil
	}
	return fault.New(fault.Unavailable, "not_ready", "release 0.4 would ignore members of this spec, and not all nodes "+
		"are known to have a later one: finish the upgrade of the cluster first")
}
