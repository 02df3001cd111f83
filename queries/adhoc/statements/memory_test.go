package statements

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/queries/manage"
	"leat/queries/node/workload"
	"leat/queries/querytest"
)

// limitMemory gives all statements one place and some memory, which they have to release by the end of the test.
func (n *node) limitMemory(bytes int64) *memory.Pool {
	pool := memory.NewBudget(1 << 30).Pool(memory.Statements)
	n.config.Scheduler = workload.New(workload.Config{Memory: pool, MaxBytes: bytes, Places: 1})
	n.t.Cleanup(func() {
		if load := n.config.Scheduler.Load(); pool.Used() != 0 || load.Tasks != 0 {
			n.t.Errorf("%d bytes and %d tasks are left", pool.Used(), load.Tasks)
		}
	})
	return pool
}

// unreadRows is the Receiver of a client that reads nothing.
type unreadRows struct {
	collector
	ctx context.Context
}

func (u *unreadRows) Row([]codecs.Value) error {
	<-u.ctx.Done()
	return u.ctx.Err()
}

func TestSlowStatementsDelayNeitherReadsNorWrites(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.limitMemory(64 << 20)
	n.want(`CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 10);
		CREATE MATERIALIZED VIEW v AS SELECT sum(n) FROM t; TABLE v`, "10")
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	for range 5 {
		for _, slow := range []string{`SELECT count(*) FROM t, generate_series(n, 2000000000)`, `TABLE t`} {
			clients.Go(func() { _ = n.Execute(ctx, Request{SQL: slow, Timeout: time.Hour}, &unreadRows{ctx: ctx}) })
		}
	}
	testenv.Eventually(t, "all have begun", func() bool { return n.config.Scheduler.Load().Tasks == 10 })
	n.want(`UPDATE t SET n = n + 1 WHERE n > 0; TABLE v`, "11")
	n.want(`SELECT count(*) FROM pg_class WHERE relname = 't'`, "1")
}

func TestAllRowsOfStatementsCount(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.limitMemory(12 << 20)
	n.want(`CREATE TABLE t (v text)`, "CREATE TABLE")
	const rows = `(SELECT i || repeat('x', 2000) AS v FROM generate_series(1, 10000) i)`
	for _, statement := range []string{
		`SELECT count(DISTINCT v) FROM %s a`,
		`SELECT length(string_agg(v, '')) FROM %s a`,
		`SELECT count(*) FROM %s a JOIN %[1]s b USING (v)`,
		`SELECT v FROM %s a ORDER BY v`,
		`INSERT INTO t %s`,
	} {
		n.want(fmt.Sprintf(statement, rows), "53200")
	}
	n.want(`SELECT count(*) FROM t`, "0")
}

// TestStatementsStartOverWithoutTraces: each is abandoned with some of its rows, because another task needs its loan.
func TestStatementsStartOverWithoutTraces(t *testing.T) {
	t.Parallel()
	const rows = `(SELECT i, i || repeat('x', 4000) AS v FROM generate_series(1, 4000) i) a`
	for statement, want := range map[string]string{
		`SELECT count(DISTINCT v) FROM ` + rows:                                          "4000",
		`INSERT INTO t SELECT i FROM ` + rows + ` ORDER BY v; SELECT count(*) FROM t`:    "4000",
		`INSERT INTO t SELECT min(i) FROM ` + rows + ` GROUP BY v; SELECT sum(i) FROM t`: "8002000",
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t, querytest.Bus(t, nil), Limits{})
			n.want(`CREATE TABLE t (i int)`, "CREATE TABLE")
			pool := n.limitMemory(128 << 20)
			other := n.config.Scheduler.Begin(t.Context(), func() {}, nil)
			if err := other.NewAccount().Set(112 << 20); err != nil { // only a loan is left
				t.Fatal(err)
			}
			var client sync.WaitGroup
			client.Go(func() { n.want(statement, want) })
			time.Sleep(time.Second) // in virtual time
			takeLoan := func(ctx context.Context) error { return workload.NewAccount(ctx).Set(16 << 20) }
			if err := n.config.Scheduler.Do(t.Context(), takeLoan); err != nil {
				t.Error(err)
			}
			synctest.Wait()
			if load := n.config.Scheduler.Load(); load.Waiting != 1 || pool.Used() != 112<<20 {
				t.Errorf("%s does not wait without memory: %+v", statement, load)
			}
			_ = other.End()
			client.Wait()
		})
	}
}

func TestIndexesShrinkUnderPressure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		budget := memory.NewBudget(1 << 20)
		n := newNode(t, querytest.Bus(t, nil), Limits{}, func(c *manage.ManagerConfig) { c.Memory = budget })
		const lookup = `SELECT id FROM t WHERE id = 7`
		n.want(`CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (7); `+lookup, "7")
		time.Sleep(time.Minute)
		budget.Balance()
		before := budget.Pool(memory.Caches).Used()
		budget.Pool(memory.Keys).Add(1 << 20)
		budget.Balance()
		budget.Balance()
		if after := budget.Pool(memory.Caches).Used(); before == 0 || after != 0 {
			t.Errorf("the index took %d bytes, and takes %d under pressure", before, after)
		}
		n.want(lookup, "7")
	})
}

// TestJoinReportsItsGrowthEarly: if statements could far exceed their memory unnoticed, a crowd would end the node.
func TestJoinReportsItsGrowthEarly(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (v text); INSERT INTO t SELECT i || repeat('x', 1000) FROM generate_series(1, 6000) i`,
		"INSERT 0 6000")
	n.limitMemory(6 << 20)
	_, err := n.Run(t.Context(), Request{SQL: `SELECT a.v FROM t a JOIN t b USING (v)`})
	_, size, _ := strings.Cut(fmt.Sprint(err), "it has reached ")
	var megabytes float64
	if _, bad := fmt.Sscanf(size, "%f MB", &megabytes); bad != nil || megabytes > 7 {
		t.Errorf("with 6 MiB for all statements: %v", err)
	}
}

// TestSmallNodeParsesOneLongTextAtATime: the trees of two such texts can end a node of 256 MiB.
func TestSmallNodeParsesOneLongTextAtATime(t *testing.T) {
	t.Parallel()
	wantOneAtATime(t, "SELECT"+strings.Repeat(" ", 900_000)+"1")
}

func TestSmallNodeComputesOneLargeValueAtATime(t *testing.T) {
	t.Parallel()
	wantOneAtATime(t, "SELECT repeat('x', 10000000)")
}

// wantOneAtATime checks that the second of two equal statements waits for the memory of the first.
func wantOneAtATime(t *testing.T, statement string) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, querytest.Bus(t, nil), Limits{})
		n.limitMemory(96 << 20)
		var clients sync.WaitGroup
		defer clients.Wait()
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		for range 2 {
			clients.Go(func() { _ = n.Execute(ctx, Request{SQL: statement}, &unreadRows{ctx: ctx}) })
		}
		synctest.Wait()
		if load := n.config.Scheduler.Load(); load.Waiting != 1 {
			t.Errorf("%+v", load)
		}
	})
}
