package statements

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"leat/internal/testenv"
	"leat/queries/sql/sqlstate"
)

// openTransaction is a transaction of a test.
type openTransaction struct {
	*Transaction
	n *node
}

func (n *node) begin(repeatable bool) openTransaction {
	return openTransaction{&Transaction{Repeatable: repeatable}, n}
}

func (o openTransaction) want(script, want string) {
	o.n.t.Helper()
	o.n.wantOf(Request{SQL: script, Transaction: o.Transaction}, want)
}

// tryCommit ends the transaction, and returns the SQLSTATE of its commit or "".
func (o openTransaction) tryCommit() string {
	defer o.End()
	if err := o.n.Commit(o.n.t.Context(), Request{Transaction: o.Transaction}); err != nil {
		return sqlstate.As(err).Code
	}
	return ""
}

func (o openTransaction) commit(want string) {
	o.n.t.Helper()
	if got := o.tryCommit(); got != want {
		o.n.t.Errorf("COMMIT gives %q, want %q", got, want)
	}
}

func TestWritesTakeEffectAtTheCommit(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, n int) WITH (partitions = 3); CREATE TABLE log (a int);
		CREATE TABLE emptied (id int PRIMARY KEY); INSERT INTO emptied VALUES (1);
		INSERT INTO t VALUES (1, 1), (2, 2); INSERT INTO log VALUES (1);
		CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM t; CREATE VIEW plain AS SELECT sum(n) FROM t`, "CREATE VIEW")
	const all = `SELECT (TABLE plain), (SELECT sum(a) FROM log), (SELECT count(*) FROM emptied), (TABLE total)`
	for _, commits := range []bool{false, true} {
		txn := n.begin(false)
		txn.want(`UPDATE t SET n = 10 WHERE id = 1; DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (3, 30);
			INSERT INTO log SELECT n FROM t; TRUNCATE emptied; COPY log FROM STDIN;`+"\n100", "COPY 1")
		txn.want(all, "40|141|0|3; materialized views show the writes of this transaction only after its commit")
		txn.want(`TRUNCATE log`, "25001 at log")
		n.want(all, "3|1|1|3")
		if commits {
			txn.commit("")
		}
		txn.End()
	}
	n.want(all, "40|141|0|40")
}

// TestTransactionReadsLikeSingleStatements runs the same random statements in a transaction and without one.
func TestTransactionReadsLikeSingleStatements(t *testing.T) {
	t.Parallel()
	n, r := start(t, Limits{}), rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for i, table := range append(keyedTables, `(id int, n int) WITH (partitions = 2)`) {
		n.want(fmt.Sprintf(`DROP TABLE IF EXISTS a, b; CREATE TABLE a %s; CREATE TABLE b %[1]s;
			INSERT INTO a SELECT i, i FROM generate_series(1, 5) i; INSERT INTO b TABLE a`, table), "INSERT 0 5")
		txn := n.begin(i%2 == 1)
		for range 60 {
			choices := []string{
				`INSERT INTO # VALUES ($, @)`, `INSERT INTO # VALUES ($, @) ON CONFLICT DO NOTHING`,
				`INSERT INTO # VALUES ($, @)` + replacing, `INSERT INTO # VALUES ($, 1) ON CONFLICT (id) DO UPDATE SET n = #.n + 1`,
				`UPDATE # SET n = n + 1 WHERE id = $ RETURNING n`, `UPDATE # SET id = @ WHERE id = $`, `DELETE FROM # WHERE id = $`,
				`DELETE FROM # WHERE n = @`, `SELECT * FROM # WHERE id IN ($, @) ORDER BY 1, 2`, `TABLE # ORDER BY 1, 2`,
				`SELECT count(*), sum(x.n) FROM # x JOIN # y ON x.n = y.id`, `SELECT 1 / (n - @) * 0 FROM # ORDER BY 1`,
			}
			text := strings.NewReplacer("$", fmt.Sprint(1+r.IntN(8)), "@", fmt.Sprint(1+r.IntN(8))).
				Replace(choices[r.IntN(len(choices))])
			if r.IntN(4) == 0 {
				savepoint := txn.Savepoint()
				_, _ = n.Run(t.Context(), Request{SQL: `UPDATE a SET n = 0; INSERT INTO a VALUES (99, 0); DELETE FROM a`,
					Transaction: txn.Transaction})
				txn.RollBackTo(savepoint)
			}
			want, _ := n.outcome(t.Context(), Request{SQL: strings.ReplaceAll(text, "#", "b")})
			txn.want(strings.ReplaceAll(text, "#", "a"), strings.ReplaceAll(want, " at b", " at a"))
		}
		txn.commit("")
		n.want(`(TABLE a EXCEPT ALL TABLE b) UNION ALL (TABLE b EXCEPT ALL TABLE a)`, "SELECT 0")
	}
}

// TestOwnRowsFollowTheMoment: the log has records of others where the transaction reads its own.
func TestOwnRowsFollowTheMoment(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE log (a int); INSERT INTO log VALUES (1); INSERT INTO log VALUES (2)`, "INSERT 0 1")
	txn := n.begin(true)
	txn.want(`TABLE log; INSERT INTO log VALUES (3), (4)`, "INSERT 0 2")
	n.want(`INSERT INTO log VALUES (10), (20), (30)`, "INSERT 0 3")
	txn.want(`TABLE log`, "1; 2; 3; 4")
	txn.commit("")
	n.want(`SELECT sum(a) FROM log`, "70")
}

func TestFirstCommitWins(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE log (a int)`, "CREATE TABLE")
	for _, table := range keyedTables {
		n.want(`DROP TABLE IF EXISTS t; CREATE TABLE t `+table, "CREATE TABLE")
		for _, c := range []struct{ own, other, commit, rows string }{
			{`UPDATE t SET n = n + 1 WHERE id = 1`, `UPDATE t SET n = 5 WHERE id = 1`, "40001", "1|5; 2|0"},
			{`UPDATE t SET n = n + 1 WHERE id = 1`, `UPDATE t SET n = 5 WHERE id = 2`, "", "1|1; 2|5"},
			{`UPDATE t SET n = n + 1`, `DELETE FROM t WHERE id = 1`, "40001", "2|0"},
			{`DELETE FROM t WHERE n = 0`, `UPDATE t SET n = 5 WHERE id = 1`, "40001", "1|5; 2|0"},
			{`INSERT INTO t VALUES (3, 1)`, `INSERT INTO t VALUES (3, 5)`, "23505", "1|0; 2|0; 3|5"},
			{`INSERT INTO t VALUES (3, 1); DELETE FROM t WHERE id = 3`, `INSERT INTO t VALUES (3, 5)`, "23505", "1|0; 2|0; 3|5"},
			{`UPDATE t SET id = 3 WHERE id = 1`, `INSERT INTO t VALUES (3, 5)`, "23505", "1|0; 2|0; 3|5"},
			{`INSERT INTO t VALUES (3, 1) ON CONFLICT DO NOTHING`, `INSERT INTO t VALUES (3, 5)`, "40001", "1|0; 2|0; 3|5"},
			{`INSERT INTO t VALUES (1, 1)` + replacing, `UPDATE t SET n = 5`, "", "1|1; 2|5"},
			{`TRUNCATE t; INSERT INTO t VALUES (1, 1)`, `UPDATE t SET n = 5`, "", "1|1"},
		} {
			n.want(`TRUNCATE t, log; INSERT INTO t VALUES (1, 0), (2, 0)`, "INSERT 0 2")
			txn := n.begin(false)
			txn.want(c.own+`; INSERT INTO log VALUES (1)`, "INSERT 0 1")
			if _, err := n.Run(t.Context(), Request{SQL: c.other}); err != nil {
				t.Fatal(err)
			}
			if strings.Contains(table, "filter") && strings.Contains(c.own, "DO NOTHING") {
				c.commit = "23505" // the table may hide the new row from another attempt too
			}
			txn.commit(c.commit)
			n.want(`TABLE t ORDER BY id`, c.rows)
			n.want(`SELECT count(*) = 1 FROM log`, fmt.Sprint(c.commit == "")[:1]+"…")
		}
	}
}

// The cases in which Postgres answers alike are in TestConcurrentWritesAgainstPostgres of api/postgres.
func TestRepeatableReadKeepsConcurrentChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		for _, table := range keyedTables {
			n.want(`DROP TABLE IF EXISTS t; CREATE TABLE t `+table+`; INSERT INTO t VALUES (1, 0), (2, 0)`, "INSERT 0 2")
			for _, read := range []string{`TABLE t`, `INSERT INTO t VALUES (5, 0) RETURNING n`, `UPDATE t SET n = 1 WHERE id = 2`} {
				for _, write := range []string{
					`UPDATE t SET n = 2`, `DELETE FROM t WHERE id = 1`, `INSERT INTO t VALUES (3, 2), (1, 2)` + replacing,
					"COPY t FROM STDIN (ON_CONFLICT replace);\n1\t2\n", `INSERT INTO t VALUES (1, 2) ON CONFLICT (id) DO UPDATE SET n = 2`,
					`INSERT INTO t VALUES (1, 2) ON CONFLICT DO NOTHING`,
				} {
					txn := n.begin(true)
					txn.want(read+`; SELECT 1`, "1")
					n.want(`UPDATE t SET n = 50 WHERE id = 1`, "UPDATE 1")
					txn.want(write, "40001")
					txn.End()
				}
			}
			n.want(`TABLE t ORDER BY id`, "1|50; 2|0")
		}
		if pinned := n.bus.Pins(); pinned != 0 {
			t.Errorf("%d moments are still pinned", pinned)
		}
	})
}

// TestRetriedTransactionsLoseNothing moves amounts between two tables, in both orders.
func TestRetriedTransactionsLoseNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE a (id int PRIMARY KEY, n int); CREATE TABLE b (id int PRIMARY KEY, n int) WITH (partitions = 2);
			INSERT INTO a VALUES (1, 0); INSERT INTO b VALUES (1, 0), (2, 0)`, "INSERT 0 2")
		var clients sync.WaitGroup
		for i := range 4 {
			script := []string{`UPDATE a SET n = n + 2; UPDATE b SET n = n - 1`, `UPDATE b SET n = n - 1; UPDATE a SET n = n + 2`}[i%2]
			clients.Go(func() {
				for commits := 0; commits < 10; {
					txn := n.begin(i >= 2)
					if _, err := n.Run(t.Context(), Request{SQL: script, Transaction: txn.Transaction}); err != nil {
						txn.End()
					} else if txn.tryCommit() == "" {
						commits++
					}
				}
			})
		}
		clients.Wait()
		n.want(`SELECT (SELECT n FROM a), sum(n) FROM b`, "80|-80")
	})
}

// TestCommitOfSeveralTablesUnderALock: a busy producer makes each conditional write fail.
func TestCommitOfSeveralTablesUnderALock(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE "in" (id int PRIMARY KEY); CREATE TABLE log (a int) WITH (partitions = 2)`, "CREATE TABLE")
	txn := n.withLog(&interrupted{beforeTxn: func() { n.produce("in", nil, `{"id":9}`) }}).begin(false)
	txn.want(`INSERT INTO "in" VALUES (1); INSERT INTO log VALUES (1)`, "INSERT 0 1")
	txn.commit("")
	n.want(`SELECT sum(id), (TABLE log) FROM "in"`, "10|1")
}

func TestDefinitionsInATransaction(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE old (id int PRIMARY KEY, n int); INSERT INTO old VALUES (1, NULL)`, "INSERT 0 1")
	txn := n.begin(false)
	txn.want(`CREATE TABLE fresh AS TABLE old; ALTER TABLE fresh ADD m int; INSERT INTO fresh VALUES (2, 2, 2)`, "INSERT 0 1")
	txn.want(`DROP TABLE old`, "25001")
	txn.want(`CREATE TABLE staged (id int); INSERT INTO staged VALUES (3); INSERT INTO fresh TABLE staged; DROP TABLE staged;
		CREATE TABLE staged (id int); TABLE staged`, "SELECT 0")
	txn.want(`ALTER TABLE fresh ALTER m SET NOT NULL`, "23502 at fresh")
	txn.want(`UPDATE old SET n = 1`, "UPDATE 1")
	txn.want(`ALTER TABLE old ALTER n SET NOT NULL`, "23502 at old")
	txn.commit("")
	n.want(`SELECT sum(id), sum(m) FROM fresh`, "6|2")

	txn.want(`INSERT INTO old VALUES (2, NULL)`, "INSERT 0 1")
	n.want(`ALTER TABLE old ALTER n SET NOT NULL`, "ALTER TABLE")
	txn.commit("40001")
	txn.want(`INSERT INTO old VALUES (2, 2); INSERT INTO staged VALUES (1)`, "INSERT 0 1")
	n.want(`DROP TABLE staged; CREATE TABLE staged (id int)`, "CREATE TABLE")
	txn.commit("42P01")
	n.want(`SELECT count(*), (SELECT count(*) FROM staged) FROM old`, "1|0")
}

func TestTruncateOfSeveralTablesIsOneCommit(t *testing.T) {
	t.Parallel()
	n, commits := start(t, Limits{}), 0
	n.want(`CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY);
		INSERT INTO a VALUES (1); INSERT INTO b VALUES (1)`, "INSERT 0 1")
	counted := n.withLog(&interrupted{beforeTxn: func() { commits++ }})
	counted.want(`TRUNCATE a, b, a; TRUNCATE a, b; TABLE a UNION ALL TABLE b`, "SELECT 0")
	if commits != 1 {
		t.Errorf("%d commits", commits)
	}
}

// TestDropAfterACopy: the original stays until the copy is committed, however the transaction has read it.
func TestDropAfterACopy(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE keep (id int);
		CREATE MATERIALIZED VIEW m AS TABLE t; CREATE VIEW v AS TABLE m; TABLE m`, "1")
	for _, c := range [][2]string{
		{"m", "DROP MATERIALIZED VIEW m CASCADE"}, {"v", "DROP TABLE t CASCADE"}, {"topic.t", "DROP TABLE t CASCADE"},
	} {
		txn := n.begin(false)
		txn.want("INSERT INTO keep SELECT id FROM "+c[0], "INSERT 0 1")
		txn.want(c[1], "25001")
		txn.End()
		n.want("TABLE v", "1")
	}
	n.want(`CREATE TABLE goals (id int PRIMARY KEY, owner text, manager text); INSERT INTO goals VALUES (1, 'ann')`, "INSERT 0 1")
	for _, copying := range []string{"UPDATE goals SET manager = owner", "UPDATE goals SET manager = owner WHERE id = 1"} {
		txn := n.begin(false)
		txn.want(copying, "UPDATE 1")
		txn.want("ALTER TABLE goals DROP owner", "25001 at goals")
		txn.End()
	}
	n.want("SELECT owner FROM goals", "ann")
}
