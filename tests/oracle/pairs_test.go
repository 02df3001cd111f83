package oracle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/testenv"
)

// sameUnmatched compares the numbers of rows without a partner. A query has none before its first epoch.
func sameUnmatched(want []string, got *observed) error {
	var counted []string
	for _, step := range got.steps {
		if step.Unmatched != nil {
			counted = append(counted, fmt.Sprint(step.Unmatched))
		}
	}
	isZero := func(counts string) bool { return strings.Trim(counts, "[0 ]") == "" }
	if got.steps == nil {
		want = slices.DeleteFunc(slices.Clone(want), isZero)
	}
	return sameSet("count of unmatched rows", want, counted)
}

// firstWith returns the first result of generate that accept takes, from a range of seeds that belongs to seed.
func firstWith[T any](seed uint64, generate func(uint64) T, accept func(T) bool) T {
	for n := seed * 1009; ; n++ {
		if made := generate(n); accept(made) {
			return made
		}
	}
}

// TestPairsOnArrival runs each random join in order, and then with "emit": "changes". Half of the queries are made live
// and lose their filters, so that many pairs are ahead of the watermark.
func TestPairsOnArrival(t *testing.T) {
	t.Parallel()
	var keyed keyedTally
	var early atomic.Uint64
	cases := eachCase(t, uint64(testenv.Count(15, defaultCases)), func(seed uint64) error {
		c := firstWith(seed, Generate, func(c *Case) bool { return c.Query.Join != nil && c.Query.Top == nil })
		q := c.Query
		if seed%2 == 1 {
			q.UntilEnd, q.ChangesEvery, q.Filter, q.FilterList, q.Where = false, 0, nil, false, nil
			for j := q.Join; j != nil; j = j.Next {
				j.Once, j.Table, j.Where = false, false, nil
			}
		}
		ordered, _, err := check(t.Context(), c)
		if errors.Is(err, errRefused) {
			return nil
		} else if err != nil {
			return fmt.Errorf("LEAT_SEED=%d, in order: %w\n%s", seed, err, q.JSON())
		}
		q.Pairs, q.Changes = q.Window == 0, q.Window > 0
		want, got, err := check(t.Context(), c)
		if err != nil {
			return fmt.Errorf("LEAT_SEED=%d: %w\n%s\n%v", seed, err, q.JSON(), newSchedule(c))
		}
		if q.pairsOnArrival(q.lastJoin()) {
			keyed.add(got.keyed)
		}
		if len(want.Rows) > len(ordered.Rows) {
			early.Add(1)
		}
		return nil
	})
	t.Logf("pairs were ahead of the watermark in %d cases", early.Load())
	keyed.check(t, cases >= defaultCases)
	if cases >= defaultCases && early.Load() == 0 {
		t.Error("no pair was ahead of the watermark")
	}
}

// askForPairs gives "emit": "changes" to the stages that only join, and reports whether any join pairs on arrival.
func askForPairs(g *Graph) bool {
	g.outcomes = nil
	for _, s := range g.stages() {
		s.Pairs = s.Join != nil && s.shape() == ordered && s.Window == 0 && s.Overs == nil
	}
	return slices.ContainsFunc(g.stages(), func(s *Stage) bool {
		return s.Join != nil && g.pairsOnArrival(s, s.lastJoin())
	}) && g.lastOutcome().Largest <= maxStageRows
}

// TestPairsInGraphs covers semi joins, stages that read pairs, and SQL.
func TestPairsInGraphs(t *testing.T) {
	t.Parallel()
	onlyJoins := func(g *Graph) bool { // in SQL, the option applies to all stages
		return len(g.stages()) == 1 && !g.hasMovableFilter() && askForPairs(g)
	}
	eachCase(t, uint64(testenv.Count(8, 80)), func(seed uint64) error {
		generate, accept := GenerateGraph, askForPairs
		if seed%4 == 0 {
			generate, accept = GenerateSQLGraph, onlyJoins
		}
		g := firstWith(seed, generate, accept)
		if err := checkGraph(t.Context(), g, &graphTally{}); err != nil {
			return fmt.Errorf("LEAT_SEED=%d: %w\n%s", seed, err, g.JSON())
		}
		return nil
	})
}

// TestPairsBesideOpenTransactions: a row in an open transaction is in no pair and delays no other pair. It is joined
// when the transaction commits, and never if that is aborted.
func TestPairsBesideOpenTransactions(t *testing.T) {
	t.Parallel()
	eachCase(t, uint64(testenv.Count(5, 50)), func(seed uint64) error {
		g := firstWith(seed, GenerateGraph, func(g *Graph) bool { return !g.UntilEnd && !g.isTimed() && askForPairs(g) })
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		if err := checkPairsInTransactions(ctx, g); err != nil {
			return fmt.Errorf("LEAT_SEED=%d: %w\n%s", seed, err, g)
		}
		return nil
	})
}

// checkPairsInTransactions runs each round of a graph while some partitions have the records of the next round in open
// transactions. In the last round these have copies of earlier records, and are then aborted.
func checkPairsInTransactions(ctx context.Context, g *Graph) error {
	e := newGraphRun(g)
	e.s.before, e.s.stepwise = 1, false
	if err := e.createGraph(ctx, g); err != nil {
		return err
	}
	feed := e.newFeed()
	compare := func(end int64) error {
		if err := e.runRound(ctx, g, feed, end); err != nil {
			return err
		}
		got, err := e.observe()
		if err != nil {
			return err
		}
		return graphDifference(g, g.Evaluate(end), got)
	}
	for round, end := range g.Rounds {
		finish, err := e.beginNextRound(g, feed, round)
		if err == nil {
			err = compare(end)
		}
		if err != nil {
			return fmt.Errorf("round %d: %w", round, err)
		}
		for _, f := range finish {
			f()
		}
	}
	return compare(g.Rounds[len(g.Rounds)-1])
}

// beginNextRound chooses some partitions, appends their records of a round, and opens a transaction behind those. It
// returns the functions that end these transactions.
func (e *caseRun) beginNextRound(g *Graph, feed *feeding, round int) (finish []func(), err error) {
	e.c.Logs = g.logsUntil(g.Rounds[round])
	commits := round+1 < len(g.Rounds)
	for p, records := range e.c.Logs {
		if commits {
			records = g.logsUntil(g.Rounds[round+1])[p][len(records):]
		}
		_, topic, number := e.c.place(p)
		if isTableTopic(topic) || !slices.Contains(e.plan.Topics(), topic) || len(records) == 0 || e.s.IntN(3) == 0 {
			continue
		}
		for feed.left = len(e.c.Logs[p]) - feed.next[p]; feed.left > 0; {
			if err := feed.one(p); err != nil {
				return nil, err
			}
		}
		var values [][]byte
		for _, r := range records {
			values = append(values, r.stored())
		}
		end, err := e.Begin("producer", topic, int32(number), values...)
		if err != nil {
			return nil, err
		}
		finish = append(finish, func() {
			end(commits)
			if commits {
				feed.next[p] += len(values)
			}
		})
	}
	return finish, nil
}
