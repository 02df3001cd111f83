package engine

import (
	"testing"

	"leat/queries/node/statebudget"
	"leat/queries/plan"
)

func TestStateLimit(t *testing.T) {
	t.Parallel()
	const gib = 1 << 30
	for _, c := range []struct {
		tables           bool
		run, spec, limit int64
	}{
		{limit: statebudget.NoLimit},
		{tables: true, limit: statebudget.NoLimit},
		{spec: 3 * gib, limit: 3 * gib},
		{spec: 1<<63 - 1, limit: statebudget.NoLimit},
		{run: 4 * gib, spec: 3 * gib, limit: 3 * gib},
		{run: 2 * gib, spec: 3 * gib, limit: 2 * gib},
		{tables: true, run: 2 * gib, limit: 2 * gib},
		{tables: true, run: 2 * gib, spec: 3 * gib, limit: 3 * gib},
	} {
		o := Options{StateLimit: c.run}.withDefaults(1)
		if got := o.stateLimit(&plan.Plan{Tables: c.tables, MaxStateBytes: c.spec}); got != c.limit {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
