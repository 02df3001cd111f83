package statements

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest/fakebus"
	"leat/queries/sql/sqlstate"
)

// TestSelectSeesEarlierWrites also asks a node on which the queries do not run.
func TestSelectSeesEarlierWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		other := newNode(t, n.bus.Bus, Limits{})
		n.want(`CREATE TABLE t (k int PRIMARY KEY, v int);
			CREATE MATERIALIZED VIEW a WITH (emit = '{"changes": {"every": "1s"}}') AS SELECT v, count(*) n FROM t GROUP BY v;
			CREATE MATERIALIZED VIEW b WITH (emit = '{"changes": {"every": "2s"}}') AS SELECT sum(n) FROM a; TABLE b`, "NULL")
		for i, on := range []*node{n, other, n, other} {
			on.want(fmt.Sprintf(`INSERT INTO t VALUES (%d, 1); TABLE b`, i), fmt.Sprint(i+1))
		}
		other.want(`UPDATE t SET v = 2; TABLE b`, "4") // b holds changes that cancel out
		hasty := newNode(t, n.bus.Bus, Limits{Wait: time.Millisecond})
		hasty.want(`DELETE FROM t; TABLE b`, `4; view "…`)
		n.want(`TABLE b`, "NULL")
		if err := n.manager.Changes.Pause(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		n.want(`INSERT INTO t VALUES (9, 9); TABLE b`, `NULL; view "a" lacks the newest changes, because its query is paused…`)
	})
}

// TestLookupsDoNotScan: a scan fails without a scheduler, which a lookup does not need.
func TestLookupsDoNotScan(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (a int, b text, v text, PRIMARY KEY (a, b)) WITH (partitions = 2);
		INSERT INTO t SELECT i, 'b', repeat('v', 1000) FROM generate_series(1, 1000) i;
		CREATE MATERIALIZED VIEW v AS SELECT a, max(v) v FROM t GROUP BY a; SELECT count(*), sum(a) FROM v`, "1000|500500")
	if _, err := n.bus.Transact(t.Context(), bus.Txn{Shard: fakebus.SpaceShard, Puts: []bus.Doc{
		{Key: "kv/n/a", Value: []byte(`{"x":1}`)}, {Key: "kv/n/b", Value: []byte(`text`)}, {Key: "kv/no/c", Value: []byte(`1`)},
	}}); err != nil {
		t.Fatal(err)
	}
	n.want(`TABLE kv.n`, `a|{"x": 1}; b|"text"`)
	for _, c := range []struct {
		sql   string
		tasks int
	}{
		{`TABLE v`, 1},
		{`UPDATE t SET v = 'new' WHERE a = 7 AND b = 'b'; DELETE FROM t WHERE a = 8 AND b IN ('b', 'c')`, 0},
		{`SELECT a, length(v) FROM t WHERE a IN (7, 8, 9, 9, NULL) AND b = 'b' ORDER BY a DESC`, 0},
		{`SELECT v FROM v WHERE a IN (7, 8, 9) AND v < 'v'`, 0},
		{`SELECT value ->> 'x' FROM kv.n WHERE key IN ('a', 'c')`, 0},
	} {
		to := &taskCounter{node: n}
		if err := n.Execute(t.Context(), Request{SQL: c.sql}, to); err != nil || to.tasks != c.tasks {
			t.Errorf("%s: %d tasks, %v; want %d", c.sql, to.tasks, err, c.tasks)
		}
	}
	n.want(`SELECT a, length(v) FROM t WHERE a IN (7, 8, 9, 9, NULL) AND b = 'b' ORDER BY a DESC`, "9|1000; 7|3")
	n.want(`SELECT v FROM v WHERE a IN (7, 8, 9) AND v < 'v'`, "new")
	n.want(`SELECT value ->> 'x' FROM kv.n WHERE key IN ('a', 'c')`, "1")
	n.bus.before.Store(new(func(topic string) { t.Errorf("%s is scanned", topic) }))
	n.want(`SELECT count(*) FROM t JOIN v USING (v) WHERE t.a = 7 AND b = 'b' AND v.a = 7`, "1")
}

// taskCounter is a Receiver that counts the tasks of the scheduler when a statement completes. Every scan is one.
type taskCounter struct {
	collector
	node  *node
	tasks int
}

func (c *taskCounter) Complete(string) error {
	c.tasks = c.node.config.Scheduler.Load().Tasks
	return nil
}

func TestReadsOfOneShapeFollowTheirKeyAndTable(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 10), (2, 20)`, "INSERT 0 2")
	for _, c := range [][2]string{
		{`1`, "1|10"}, {`'2'`, "2|20"}, {`3`, "SELECT 0"}, {`1.0`, "1|10"}, {`'x'`, "22P02 at …"}, {`1 AND v = 20`, "SELECT 0"},
		{`1 AND k = 2`, "SELECT 0"}, {`1 OFFSET 1`, "SELECT 0"}, {`1`, "1|10"},
	} {
		for range 3 { // a plan is kept from the second time on
			n.want(`SELECT * FROM t WHERE k = `+c[0], c[1])
		}
	}
	n.want(`DROP TABLE t; CREATE TABLE t (w text, k int PRIMARY KEY); INSERT INTO t VALUES ('a', 1)`, "INSERT 0 1")
	n.want(`SELECT * FROM t WHERE k = 1`, "a|1")
}

// TestLookupsAgreeWithScans sends records as other producers write them.
func TestLookupsAgreeWithScans(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for i, record := range [][2]string{
		{`1`, ``}, {`1`, `null`}, {`{"k":1}`, ``}, {`1.0`, ``}, {`3`, ``}, {`x`, `{"k":1,"v":9}`}, {`1`, `{"k":"1","v":9}`},
		{`1`, `{"k":2,"v":9}`}, {`1`, `{"k":1,"__deleted":"true"}`}, {`1`, `not JSON`},
	} {
		name := fmt.Sprint("t", i)
		n.want(fmt.Sprintf(`CREATE TABLE %s (k int PRIMARY KEY, v int); INSERT INTO %[1]s VALUES (1, 1), (2, 2);
			SELECT v FROM %[1]s WHERE k = 1`, name), "1")
		n.produce(name, []byte(record[0]), record[1])
		scanned, _ := n.outcome(t.Context(), Request{SQL: `SELECT * FROM ` + name + ` WHERE k < 3 ORDER BY k`})
		n.want(`SELECT * FROM `+name+` WHERE k IN (1, 2) ORDER BY k`, scanned)
	}
}

func TestOrder(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const rows = `SELECT a FROM (VALUES (-1, 'long text b'), (NULL, 'long text a'), (9223372036854775807, NULL), (0, ''))
		v (a, b) ORDER BY `
	n.want(rows+`a`, "-1; 0; 9223372036854775807; NULL")
	n.want(rows+`a DESC NULLS LAST`, "9223372036854775807; 0; -1; NULL")
	n.want(rows+`b DESC`, "9223372036854775807; -1; NULL; 0")
}

// TestSelectWaitsForAllEpochsOfAWindow: the first epoch with rows of the window has the final offsets already.
func TestSelectWaitsForAllEpochsOfAWindow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.bus.commitTime.Store(int64(100 * time.Millisecond))
		n.want(`CREATE TABLE t (k int, at timestamptz) WITH (event_time = 'at');
			INSERT INTO t SELECT i, '1960-01-01' FROM generate_series(1, 9000) i;
			CREATE MATERIALIZED VIEW v AS SELECT k, repeat('x', 500) FROM tumble(t, at, INTERVAL '1 hour')
				GROUP BY k, window_start;
			TABLE v; INSERT INTO t VALUES (0, '1960-01-02'); SELECT count(*) FROM v`, "9000")
	})
}

func TestCompactionDuringASelectLosesNoRow(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const again = ` ON CONFLICT (k) DO UPDATE SET k = excluded.k`
	n.want(`CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t VALUES (1), (2); INSERT INTO t VALUES (2)`+again, "INSERT 0 1")
	if err := n.bus.Compact("t"); err != nil {
		t.Fatal(err)
	}
	replace := sync.OnceFunc(func() {
		n.want(`INSERT INTO t VALUES (1)`+again, "INSERT 0 1")
		if n.bus.Compact("t") != nil {
			t.Error("the topic has not been compacted")
		}
	})
	n.bus.before.Store(new(func(string) { replace() }))
	n.want(`SELECT count(*) FROM t`, "2")
}

func TestExpensiveStatementsAreStoppedWhileQueriesGoOn(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := start(t, Limits{MemoryBytes: 2 << 20})
	n.want(`CREATE TABLE t (a int); INSERT INTO t SELECT generate_series(1, 2000); CREATE TABLE live (a int);
		CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM live; TABLE v`, "0")
	const endless = `SELECT count(*) FROM t, generate_series(a, 1000000000) i WHERE i % 7 = 1`
	ctx, leave := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := n.Run(ctx, Request{SQL: endless, Timeout: time.Hour})
		ended <- err
	}()
	testenv.Eventually(t, "the statement runs", func() bool { return n.config.Scheduler.Load().Tasks == 1 })
	n.want(`INSERT INTO live VALUES (1); TABLE v`, "1")
	leave()
	if err := <-ended; !hasState(err, sqlstate.QueryCanceled) {
		t.Errorf("after the client has left: %v", err)
	}
	n.wantOf(Request{SQL: endless, Timeout: 20 * time.Millisecond}, "57014")
	n.want(`SELECT count(DISTINCT x.a * 10000 + y.a) FROM t x, t y`, "53200")
	n.want(`SELECT x.a FROM t x, t y ORDER BY y.a`, "53200")
	n.want(`INSERT INTO live SELECT x.a FROM t x, t y`, "53200")
	n.want(`SELECT 1 FROM t, generate_series(a, 1000000000) LIMIT 2`, "1; 1")
	n.want(`INSERT INTO live VALUES (1); TABLE v`, "2")
}

func TestLateRowsGetANotice(t *testing.T) {
	t.Parallel()
	start(t, Limits{}).want(`CREATE TABLE p (k int PRIMARY KEY, at timestamptz) WITH (event_time = 'at');
		CREATE TABLE o (k int, at timestamptz) WITH (event_time = 'at', max_out_of_orderness = '1h');
		INSERT INTO p VALUES (1, '1960-01-01');
		INSERT INTO o VALUES (1, '1960-01-03'), (1, '1960-01-02');
		SELECT count(*) FROM o JOIN as_of(p, o.at) ON o.k = p.k`, "1; rows were left out because they came too late…")
}

// TestLateVersionInAsOf: the price of January 2 counts from the watermark, January 4. That of 1959 is older.
func TestLateVersionInAsOf(t *testing.T) {
	t.Parallel()
	start(t, Limits{}).want(`CREATE TABLE p (k int PRIMARY KEY, at timestamptz, price int)
			WITH (event_time = 'at', max_out_of_orderness = '1d');
		CREATE TABLE o (k int, at timestamptz) WITH (event_time = 'at');
		INSERT INTO p VALUES (1, '1960-01-01', 1);
		UPDATE p SET at = '1960-01-05', price = 20;
		UPDATE p SET at = '1960-01-02', price = 300;
		UPDATE p SET at = '1959-01-01', price = 4000;
		INSERT INTO o VALUES (1, '1960-01-03'), (1, '1960-01-04'), (1, '1960-01-06');
		SELECT sum(price) FROM o JOIN as_of(p, o.at) ON o.k = p.k`, `321; topic "p": rows of the table came late…`)
}

func TestAsOfNeedsAllVersionsInAnyOrder(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const join = `SELECT sum(price) FROM o JOIN as_of(p, o.at) USING (k)`
	n.want(`CREATE TABLE p (k int PRIMARY KEY, at timestamptz, price int) WITH (event_time = 'at');
		CREATE TABLE o (k int, at timestamptz) WITH (event_time = 'at');
		INSERT INTO p VALUES (1, '2020-01-01', 1), (2, '2020-01-01', 300);
		UPDATE p SET at = '2020-03-01', price = 20 WHERE k = 1;
		INSERT INTO o VALUES (1, '2020-04-01'), (1, '2020-02-01'), (2, '2020-02-01'); `+join, "321")
	if at, err := n.bus.Partition("p", 0); err != nil || at.Compacted {
		t.Errorf("the topic of the versions: %+v, %v", at, err)
	}
	if err := n.bus.Compact("p"); err != nil {
		t.Fatal(err)
	}
	n.want(join, "320; compaction may have removed earlier versions…")
}

func TestViewsSayWhatTheyHaveLeftOut(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (at timestamptz, v int) WITH (event_time = 'at', max_out_of_orderness = '0s');
		INSERT INTO t VALUES ('2020-01-01', 1), ('2020-01-03', 1), ('2020-01-01', 0);
		CREATE MATERIALIZED VIEW a AS SELECT sum(1 / v) FROM t; TABLE a`, `2; view "a" has left out rows with errors (1 …`)
	n.want(`CREATE MATERIALIZED VIEW b AS SELECT count(*) FROM tumble(t, at, '1 day') GROUP BY window_start; TABLE b`,
		`1; view "b" has left out late rows (1 …`)
	n.want(`CREATE MATERIALIZED VIEW c AS TABLE a; CREATE MATERIALIZED VIEW d AS TABLE c; TABLE d`,
		`2; view "a" has left out rows with errors (1 …`)
	if err := n.manager.Changes.Pause(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	got, err := n.outcome(t.Context(), Request{SQL: `INSERT INTO t VALUES ('2020-01-04', 1); TABLE a`})
	if !strings.Contains(got, "has left out rows with errors") {
		t.Errorf("a paused view: %s, %v", got, err)
	}
}

func TestWarningsAboutRecordsAreNotices(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.produce("in", nil, `{"k":1,"v":1}`)
	n.produce("in", nil, `{"k":1,"v":null,"withdrawn":true}`)
	n.want(`CREATE TABLE "in" (k int PRIMARY KEY, v int); TABLE "in"`, "1|NULL; …")
}

func TestLargeConstantsAreRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := start(t, Limits{})
	n.want(`SELECT 1`+strings.Repeat(`, repeat('x', 15000000)`, 5), "54000")
	n.want(`VALUES ('')`+strings.Repeat(`, (repeat('x', 30000))`, 4500), "54001")
}

func TestLostMajorityIsNoStatementTimeout(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.Executor = New(Config{Log: n.bus.SQL(), Queries: manage.NewManager(manage.ManagerConfig{
		Topics: n.bus, Docs: n.bus, Clock: clock{}, Confirm: func(context.Context, uint64) error {
			return fault.New(fault.Unavailable, codeNoQuorum, "no majority answers: %w", context.DeadlineExceeded)
		},
	})})
	n.want(`TABLE "in"`, sqlstate.CannotConnectNow)
}

func BenchmarkSelectByKey(b *testing.B) {
	n := start(b, Limits{})
	n.want(`CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t SELECT i, i FROM generate_series(1, 10000) i;
		CREATE MATERIALIZED VIEW v AS SELECT k, sum(v) v FROM t GROUP BY k; SELECT count(*) FROM v`, "10000")
	for _, rest := range []string{"t WHERE k = 7777", "v WHERE k = 7777", "v WHERE k = '7777'"} {
		b.Run(rest, func(b *testing.B) {
			for b.Loop() {
				if _, err := n.Run(b.Context(), Request{SQL: `SELECT * FROM ` + rest}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkGroupJSON(b *testing.B) {
	n := start(b, Limits{})
	for i := 0; i < 1_000_000; {
		var block log.Block
		for ; block.Count < 2000; i++ {
			block.Add(nil, fmt.Appendf(nil, `{"id":%d,"customer":%d,"region":"region%d","amount":%d.%02d,"note":"some text"}`,
				i, i*7919%100_000, i%20, i%500, i%100))
		}
		if err := n.bus.AppendBlock("in", 0, block); err != nil {
			b.Fatal(err)
		}
	}
	for _, key := range []string{"region", "customer"} {
		b.Run(key, func(b *testing.B) {
			for b.Loop() {
				n.want(`SELECT min(id), count(*), sum(amount) FROM "in" GROUP BY `+key+` ORDER BY 1 LIMIT 1`, "0|…")
			}
		})
	}
}
