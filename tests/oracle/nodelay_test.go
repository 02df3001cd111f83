package oracle

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/queries/engine"
	"leat/queries/plan"
)

// TestSpecsWithoutDelay: a query that states no delay has all rows, or stops. It stops, and a sample refuses it, only if
// a row is late.
func TestSpecsWithoutDelay(t *testing.T) {
	t.Parallel()
	var complete, stopped, refused atomic.Int64
	cases := eachCase(t, uint64(testenv.Count(60, defaultCases)), func(seed uint64) error {
		c := withoutDelay(Generate(seed))
		counts := Evaluate(c).Counts
		hasLate := counts.Late+counts.LateWindows > 0
		_, _, err := check(t.Context(), c)
		switch stops := fault.CodeOf(err) == engine.CodeLateRow; {
		case errors.Is(err, errRefused):
			return nil
		case stops && hasLate:
			stopped.Add(1)
		case err == nil && !hasLate:
			complete.Add(1)
		default:
			return fmt.Errorf("seed %d: the oracle has %+v, and the job ends with %v\n%s", seed, counts, err, c)
		}
		problems, err := sampleProblems(t.Context(), c)
		if err != nil || problems > 0 && !hasLate {
			return fmt.Errorf("seed %d: the sample has %d problems, %v\n%s", seed, problems, err, c)
		}
		refused.Add(int64(min(1, problems)))
		return nil
	})
	if cases >= 60 && (complete.Load() == 0 || stopped.Load() == 0 || 2*refused.Load() < stopped.Load()) {
		t.Errorf("%d cases were complete, %d stopped, and %d of these were refused", complete.Load(), stopped.Load(), refused.Load())
	}
}

func withoutDelay(c *Case) *Case {
	q := c.Query
	q.Defaults, q.Ahead, q.OutOfOrder, q.Lateness, q.Idle = true, 0, 0, 0, 0
	for j := q.Join; j != nil; j = j.Next {
		j.OutOfOrder = 0
	}
	return c
}

// sampleProblems returns for how many sources a new query would be refused after all records have been stored.
func sampleProblems(ctx context.Context, c *Case) (int, error) {
	e, err := newCaseRun(ctx, c, newSchedule(c))
	if err == nil {
		err = e.newFeed().run(func(*feeding) bool { return true })
	}
	for p := 0; p < len(c.Logs) && err == nil; p++ {
		_, topic, number := c.place(p)
		err = e.Trim(topic, int32(number), log.Offset(c.Trimmed[p]))
	}
	if err != nil {
		return 0, err
	}
	return len(plan.Names{Topics: e.Bus, Records: e.Bus}.CheckLateRows(ctx, e.plan)), nil
}
