package oracle

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"leat/internal/testenv"
)

// TestSpilledValues runs windows and sessions whose aggregates keep values, with so little memory that these values
// move to runs on disk. A third of the queries have no keys.
func TestSpilledValues(t *testing.T) {
	t.Parallel()
	keepsValues := func(a Aggregate) bool {
		return slices.Contains([]string{"count_distinct", "percentile", "percentile_cont", "mode", "top_k"}, a.Fn)
	}
	var keyed keyedTally
	cases := eachCase(t, uint64(testenv.Count(15, defaultCases)), func(seed uint64) error {
		c := firstWith(seed, Generate, func(c *Case) bool {
			q := c.Query
			return q.Window > 0 && !q.Running && !c.Crowd && (len(q.GroupBy) == 0) == (seed%3 == 0) &&
				slices.ContainsFunc(q.Aggregates, keepsValues)
		})
		s := newSchedule(c)
		s.keyed.copies, s.options.KeyedMemory = true, []int64{1, 3000}[seed%2]
		got, err := runEngine(t.Context(), c, s)
		if err == nil {
			keyed.add(got.keyed)
			err = difference(c, Evaluate(c, got.marks...), got)
		}
		if err != nil && !errors.Is(err, errRefused) {
			return fmt.Errorf("LEAT_SEED=%d: %w\n%s\n%v", seed, err, c.Query.JSON(), s)
		}
		return nil
	})
	keyed.checkSpilled(t, cases >= 15)
}
