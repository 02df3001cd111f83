package oracle

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"leat/operators/aggregates"
)

// divisible returns the first case from a seed on that has fixed windows and reads one topic row by row. Aggregates that
// depend on the order of rows are replaced.
func divisible(seed uint64) *Case {
	for ; ; seed++ {
		g := newGenerator(seed, 0, leaves{}) // as Generate begins, without the records
		g.temper()
		if q := g.query(); q.Window == 0 || q.Session || q.Running || q.Join != nil || q.Lookups != nil || q.Unnest != nil {
			continue
		}
		c := Generate(seed)
		q := c.Query
		q.Distinct, q.Lag = nil, nil
		for i := range q.Aggregates {
			if a := &q.Aggregates[i]; !aggregates.Named(a.Fn).InAnyOrder {
				a.Fn, a.By, a.Param = "count_distinct", nil, 0
			}
		}
		return c
	}
}

// TestRemotePortions holds the engine against the oracle while other nodes compute portions and fail, and jobs are
// killed.
func TestRemotePortions(t *testing.T) {
	t.Parallel()
	var remote atomic.Uint64
	cases := eachCase(t, defaultCases/10, func(seed uint64) error {
		c := divisible(seed << 16)
		if seed%4 == 0 {
			c = InFormats(c)
		}
		s := newSchedule(c)
		s.peers, s.options.Backlog, s.before = 1+s.IntN(3), 1, max(s.before, 0.5)
		got, err := runEngine(t.Context(), c, s)
		if err == nil {
			remote.Add(min(1, uint64(got.tasks)))
			err = difference(c, Evaluate(c, got.marks...), got)
		}
		if err != nil && !errors.Is(err, errRefused) {
			return fmt.Errorf("%w\n%s\nrerun with: LEAT_ORACLE_SEED=%d LEAT_ORACLE_CASES=1 go test -run '^TestRemotePortions$' "+
				"./tests/oracle", err, c, seed)
		}
		return nil
	})
	t.Logf("other nodes computed portions in %d of %d cases", remote.Load(), cases)
	if cases >= 40 && remote.Load() < cases/4 {
		t.Error("that is too few")
	}
}
