package engine

import (
	"testing"

	"leat/queries/plan"
)

func TestStateLimit(t *testing.T) {
	t.Parallel()
	const gib = 1 << 30
	for _, c := range []struct {
		tables           bool
		run, spec, limit int64
	}{
		{limit: noLimit},
		{tables: true, limit: noLimit},
		{spec: 3 * gib, limit: 3 * gib},
		{spec: 1<<63 - 1, limit: noLimit},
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

// TestGrowthWithinAStep: state that can go to disk after the step is bounded only by the budget until then.
func TestGrowthWithinAStep(t *testing.T) {
	t.Parallel()
	const grown = 2 * uncheckedGrowth
	for _, c := range []struct {
		spills, fails bool
		budget        int64
	}{{budget: 2 * grown, fails: true}, {spills: true, budget: 2 * grown}, {spills: true, budget: grown - 1, fails: true}} {
		a := newAccount("q", NewBudget(c.budget, nil), nil, nil)
		a.setLimit(stateLimit{bytes: 1 << 20, spills: c.spills})
		if err := a.Charge(grown); (err != nil) != c.fails {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
