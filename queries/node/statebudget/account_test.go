package statebudget

import "testing"

// TestGrowthWithinAStep: state that can go to disk after the step is bounded only by the budget until then.
func TestGrowthWithinAStep(t *testing.T) {
	t.Parallel()
	const grown = 2 * uncheckedGrowth
	for _, c := range []struct {
		spills, fails bool
		budget        int64
	}{{budget: 2 * grown, fails: true}, {spills: true, budget: 2 * grown}, {spills: true, budget: grown - 1, fails: true}} {
		a := NewAccount("q", New(c.budget, nil), nil, nil)
		a.SetLimit(Limit{Bytes: 1 << 20, Spills: c.spills})
		if err := a.Charge(grown); (err != nil) != c.fails {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
