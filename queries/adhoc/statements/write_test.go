package statements

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// interrupted is a log that calls functions at the points where other writes can come between those of a statement.
type interrupted struct {
	fakebus.StatementLog
	beforeTxn, afterLock func()
}

func (l *interrupted) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	l.beforeTxn()
	return l.StatementLog.Transact(ctx, t)
}

func (l *interrupted) Lock(ctx context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	defer l.afterLock()
	return l.StatementLog.Lock(ctx, topic, partitions)
}

// withLog returns another executor for the tables of a node.
func (n *node) withLog(l *interrupted) *node {
	other := *n
	l.StatementLog = n.bus.SQL()
	other.Executor = New(Config{Queries: n.manager, Log: l, Limits: n.config.Limits})
	return &other
}

// overtaken returns an executor whose first conditional write is preceded by a script of another client.
func (n *node) overtaken(script string) *node {
	return n.withLog(&interrupted{afterLock: func() {}, beforeTxn: sync.OnceFunc(func() {
		if _, err := n.Run(n.t.Context(), Request{SQL: script}); err != nil {
			n.t.Errorf("%s: %v", script, err)
		}
	})})
}

func TestStatementSeesAWriteThatOvertakesIt(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for i, c := range []struct{ statement, other, tag, rows string }{
		{`UPDATE %s SET n = n + 1 WHERE id = 1`, `UPDATE %s SET n = n * 2 WHERE id = 1`, "UPDATE 1", "1|21; 2|20"},
		{`UPDATE %s SET n = n + 1 WHERE id = 1`, `DELETE FROM %s WHERE id = 1`, "UPDATE 0", "2|20"},
		{`UPDATE %s SET n = -n WHERE n > 15`, `INSERT INTO %s VALUES (2, 0), (3, 30)` + replacing, "UPDATE 1", "1|10; 2|0; 3|-30"},
		{`DELETE FROM %s WHERE id = 1 AND n = 10`, `UPDATE %s SET n = 11 WHERE id = 1`, "DELETE 0", "1|11; 2|20"},
		{`DELETE FROM %s WHERE n = 30`, `INSERT INTO %s VALUES (3, 30)`, "DELETE 1", "1|10; 2|20"},
		{`UPDATE %[1]s SET n = (SELECT sum(n) FROM %[1]s) WHERE id = 1`, `UPDATE %s SET n = 5 WHERE id = 2`, "UPDATE 1", "1|15; 2|5"},
		{
			`INSERT INTO %[1]s SELECT 3, 0 WHERE NOT EXISTS (SELECT FROM %[1]s WHERE id = 3)`, `INSERT INTO %s VALUES (3, 30)`,
			"INSERT 0 0", "1|10; 2|20; 3|30",
		},
		{`INSERT INTO %s VALUES (3, 0) ON CONFLICT DO NOTHING`, `INSERT INTO %s VALUES (3, 30)`, "INSERT 0 0", "1|10; 2|20; 3|30"},
		{
			`INSERT INTO %s AS t VALUES (1, 1), (3, 3) ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n`,
			`UPDATE %s SET id = 3 WHERE id = 1`, "INSERT 0 2", "1|1; 2|20; 3|13",
		},
	} {
		table := fmt.Sprint("t", i)
		n.want(fmt.Sprintf(`CREATE TABLE %[1]s (id int PRIMARY KEY, n int) WITH (partitions = 3);
			INSERT INTO %[1]s VALUES (1, 10), (2, 20)`, table), "INSERT 0 2")
		n.overtaken(fmt.Sprintf(c.other, table)).want(fmt.Sprintf(c.statement, table), c.tag)
		n.want(fmt.Sprintf(`SELECT * FROM %s ORDER BY id`, table), c.rows)
	}
}

// TestStatementUnderALockReadsUpToIt: it does not see what a producer writes afterwards, and does not replace that.
// This holds for a lookup and for a scan, and also if the producer's records have no key.
func TestStatementUnderALockReadsUpToIt(t *testing.T) {
	t.Parallel()
	for _, condition := range []string{"id IN (1, 2, 3)", "n > 0"} {
		n := start(t, Limits{})
		n.want(`CREATE TABLE "in" (id int PRIMARY KEY, n int); INSERT INTO "in" VALUES (1, 10), (2, 20)`, "INSERT 0 2")
		busy := n.withLog(&interrupted{
			beforeTxn: func() { n.produce("in", nil, `{"id":9,"n":0}`) },
			afterLock: func() {
				n.produce("in", nil, `{"id":2,"n":200}`)
				n.produce("in", nil, `{"id":3,"n":300}`)
			},
		})
		busy.want(`UPDATE "in" SET n = n + 1 WHERE `+condition, "UPDATE 2")
		n.want(`SELECT * FROM "in" ORDER BY id`, "1|11; 2|200; 3|300; 9|0")
	}
}

func TestWriteWaitsForATransactionUntilItsTimeLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, querytest.Bus(t, nil), Limits{})
		n.run()
		n.want(`CREATE TABLE "in" (id int PRIMARY KEY, n int)`, "CREATE TABLE")
		end, err := n.bus.Begin("producer", "in", 0, []byte(`{"id":1,"n":10}`))
		if err != nil {
			t.Fatal(err)
		}
		n.wantOf(Request{SQL: `DELETE FROM "in"`, Timeout: time.Second}, "40001")

		var waiting sync.WaitGroup
		waiting.Go(func() { n.want(`SELECT count(*) FROM "in"; UPDATE "in" SET n = n + 1`, "UPDATE 1") })
		time.Sleep(30 * time.Second)
		n.wantOf(Request{SQL: `SELECT count(*) FROM "in"`, Timeout: time.Second}, "0")
		end(true)
		waiting.Wait()
		n.want(`TABLE "in"`, "1|11")
	})
}

func TestRowsOfWaitingWritesAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, querytest.Bus(t, nil), Limits{})
		pool := n.limitMemory(8 << 20)
		n.run()
		n.want(`CREATE TABLE t (id int PRIMARY KEY, v text) WITH (partitions = 2)`, "CREATE TABLE")
		topic, _ := n.bus.Topic("t")
		lock, err := n.bus.SQL().Lock(t.Context(), topic, []int32{0, 1})
		if err != nil {
			t.Fatal(err)
		}
		var clients sync.WaitGroup
		for range 12 {
			clients.Go(func() {
				n.want(`INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 600) i
					ON CONFLICT (id) DO UPDATE SET v = excluded.v`, "INSERT 0 600")
			})
			synctest.Wait()
		}
		if load := n.config.Scheduler.Load(); pool.Used() > 8<<20 || load.Waiting == 0 {
			t.Errorf("the statements take %d bytes: %+v", pool.Used(), load)
		}
		time.Sleep(4 * time.Second) // none is evicted like a client that does not read
		lock.Abort()
		clients.Wait()
	})
}

// TestWriteOutwaitsALock: an acknowledged record behind that of a long statement is no reason to give up early.
func TestWriteOutwaitsALock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, querytest.Bus(t, nil), Limits{})
		n.run()
		end, err := n.bus.Begin(bus.LockPrefix+"copy", "in", 0, []byte(`{"id":1}`))
		if err != nil {
			t.Fatal(err)
		}
		n.want(`CREATE TABLE "in" (id int PRIMARY KEY);
			INSERT INTO "in" VALUES (2) ON CONFLICT (id) DO UPDATE SET id = excluded.id`, "INSERT 0 1")
		time.AfterFunc(30*time.Second, func() { end(true) })
		n.want(`DELETE FROM "in"`, "DELETE 2")
	})
}

func TestWaitForALockLeavesThePatienceForAProducer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, querytest.Bus(t, nil), Limits{})
		n.run()
		n.want(`CREATE TABLE t (a int) WITH (partitions = 2)`, "CREATE TABLE")
		for p, id := range []string{bus.LockPrefix + "copy", "producer"} {
			var acknowledged log.Block
			acknowledged.Add(nil, []byte(`{"a":2}`))
			end, err := n.bus.Begin(id, "t", int32(p), []byte(`{"a":1}`))
			if err := cmp.Or(err, n.bus.AppendBlock("t", int32(p), acknowledged)); err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(time.Duration(30+p)*time.Second, func() { end(true) })
		}
		n.want(`INSERT INTO t TABLE t`, "INSERT 0 4")
	})
}

func TestParametersOfOnConflict(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, day date); INSERT INTO t VALUES (1, '2026-01-01')`, "INSERT 0 1")
	r := Request{SQL: `INSERT INTO t VALUES ($1) ON CONFLICT (id) DO UPDATE SET day = $2 WHERE $3`}
	list, err := n.Parse(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	types := slices.Repeat([]sqltype.Type{sqltype.Of(sqltype.Unknown)}, 3)
	if _, err := n.Describe(t.Context(), r, list[0], types); err != nil || fmt.Sprint(types) != "[integer date boolean]" {
		t.Errorf("the parameters have the types %v: %v", types, err)
	}
	r.Params = []*scalar.Expr{scalar.Text("1"), scalar.Text("2026-02-03"), scalar.Text("true")}
	n.wantOf(r, "INSERT 0 1")
	n.want(`TABLE t`, "1|2026-02-03")
}
