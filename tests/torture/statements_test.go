package torture

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"leat/internal/testenv"
)

// increment is a statement that adds 1 to each row of a table.
type increment struct {
	table, statement      string
	acknowledged, unknown atomic.Int64
}

// repeat runs the statement until ctx ends. Any answer but success or "unknown_outcome" says that it had no effect.
func (s *increment) repeat(ctx context.Context, c *client) {
	for ctx.Err() == nil {
		switch a := c.call(context.WithoutCancel(ctx), "POST", "/sql", nil, s.statement); {
		case a.status == 200:
			s.acknowledged.Add(1)
		case a.status == 0 && !a.unsent || bytes.Contains(a.body, []byte("40003")):
			s.unknown.Add(1)
		}
	}
}

// check returns an error unless all rows have the same count, which the answers to the statement allow.
func (s *increment) check(ctx context.Context, c *client) error {
	a := c.call(ctx, "POST", "/sql", url.Values{"format": {"csv"}}, "SELECT min(n), max(n) FROM "+s.table+" WHERE id < 100")
	var lowest, highest int64
	if _, err := fmt.Sscanf(strings.ReplaceAll(string(a.body), "\r", ""), "min,max\n%d,%d", &lowest, &highest); err != nil {
		return fmt.Errorf("read %s: %d %s: %w", s.table, a.status, a.body, err)
	}
	if least, unknown := s.acknowledged.Load(), s.unknown.Load(); lowest != highest || lowest < least || lowest > least+unknown {
		return fmt.Errorf("the rows of %s count %d to %d, after %d statements and %d with an unknown outcome",
			s.table, lowest, highest, least, unknown)
	}
	return nil
}

// TestConcurrentStatements: clients on all nodes count up rows in one shard and in several, beside a producer of other
// rows, while nodes are killed. No acknowledged statement is lost, none counts twice, and none is stored in part.
// LEAT_FAULT_ROUNDS is the number of kills.
func TestConcurrentStatements(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r, f := testenv.Rand(t), startFleet(t, 3)
	all := []*increment{
		{table: "one", statement: "UPDATE one SET n = n + 1 WHERE id = 1"},
		{table: "many", statement: "UPDATE many SET n = n + 1 WHERE id < 100"},
		{table: "upserted", statement: "INSERT INTO upserted SELECT i, 1 FROM generate_series(1, 12) i " +
			"ON CONFLICT (id) DO UPDATE SET n = upserted.n + 1"},
	}
	testenv.Succeeds(t, "the tables have their rows", func() error {
		a := f.dial(t).call(t.Context(), "POST", "/sql", nil, `CREATE TABLE IF NOT EXISTS one (id int PRIMARY KEY, n int);
			CREATE TABLE IF NOT EXISTS many (id int PRIMARY KEY, n int) WITH (partitions = 6);
			CREATE TABLE IF NOT EXISTS upserted (id int PRIMARY KEY, n int) WITH (partitions = 6);
			INSERT INTO one VALUES (1, 0) ON CONFLICT DO NOTHING;
			INSERT INTO many SELECT i, 0 FROM generate_series(1, 12) i ON CONFLICT DO NOTHING`)
		if a.status != 200 {
			return fmt.Errorf("%d %s, %v", a.status, a.body, a.err)
		}
		return nil
	})
	stop := f.countUp(t, all)
	defer stop()
	for range variable(t, "LEAT_FAULT_ROUNDS", 2) {
		awaitIncrements(t, all)
		f.kill(r.IntN(len(f.nodes)))
		awaitIncrements(t, all)
		f.start(t)
	}
	awaitIncrements(t, all)
	stop()
	for _, s := range all { // a statement with an unknown outcome may still be committing
		testenv.Succeeds(t, "the rows count the statements", func() error { return s.check(t.Context(), f.dial(t)) })
		t.Logf("%s: %d statements, and %d with an unknown outcome", s.table, s.acknowledged.Load(), s.unknown.Load())
	}
}

// countUp starts a client for each statement and node, and a producer for each table.
func (f *fleet) countUp(t *testing.T, all []*increment) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for _, s := range all {
		for range f.urls {
			c := f.dial(t)
			c.spread = true
			clients.Go(func() { s.repeat(ctx, c) })
		}
		producer := f.dial(t)
		clients.Go(func() {
			for ctx.Err() == nil {
				producer.call(ctx, "POST", "/broker/topics/"+s.table+"/produce", url.Values{"key": {"100"}}, `{"id":100,"n":0}`)
			}
		})
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

// awaitIncrements waits until each statement has succeeded some more times.
func awaitIncrements(t *testing.T, all []*increment) {
	t.Helper()
	goals := map[*increment]int64{}
	for _, s := range all {
		goals[s] = s.acknowledged.Load() + 10
	}
	testenv.Eventually(t, "all statements succeed", func() bool {
		return !slices.ContainsFunc(all, func(s *increment) bool { return s.acknowledged.Load() < goals[s] })
	})
}
