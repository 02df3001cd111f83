package postgres

import (
	"testing"

	"leat/internal/testenv"
)

// What Postgres answers alike is in testdata/conversations.txt.

func TestLostConnectionRollsBack(t *testing.T) {
	t.Parallel()
	n := start(t, "")
	c, other := connect(t, n.url("")), connect(t, n.url(""))
	c.want(createTotals, "[]")
	c.want(`BEGIN; DELETE FROM orders; SELECT count(*) FROM orders`, "[[0]]")
	other.want(`SELECT count(*) FROM orders`, "[[2]]")
	must(0, c.Conn().Close())
	testenv.Eventually(t, "the writes are discarded", func() bool { return n.writes.Used() == 0 })
	other.want(`SELECT count(*) FROM orders`, "[[2]]")
}

func TestFailedCommitEndsTheTransaction(t *testing.T) {
	t.Parallel()
	n := start(t, "")
	c, other := connect(t, n.url("")), connect(t, n.url(""))
	c.want(createTotals, "[]")
	c.want(`BEGIN; SET application_name = 'x'; UPDATE orders SET amount = amount + 1`, "[]")
	other.want(`UPDATE orders SET amount = 0 WHERE id = 1`, "[]")
	c.want(`COMMIT AND CHAIN`, "40001")
	if status := c.TxStatus(); status != 'I' {
		t.Errorf("the status is %c", status)
	}
	c.want(`SELECT sum(amount), current_setting('application_name') FROM orders`, "[[7 ]]")
}

func TestUncommittedWritesAreLimited(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, "").url(""))
	const insert = `INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 1500)`
	c.want(`CREATE TABLE t (a text); BEGIN;`+insert+`; SAVEPOINT s;`+insert, "[]")
	c.want(insert, "uncommitted writes (SQLSTATE 53200)")
	c.want(`ROLLBACK TO s;`+insert+`; COMMIT; SELECT count(*) FROM t`, "[[3000]]")
}

// Programs may still pass a setting that no longer exists.
func TestUnknownSettingOfLeatDoesNotPreventALogin(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, "").url("")+"&options=-c%20leat.refuse_writes_in_transaction%3Don")
	c.want(`CREATE TABLE t (a int); BEGIN; SET LOCAL leat.refuse_writes_in_transaction = off; INSERT INTO t VALUES (1);
		COMMIT; TABLE t`, "[[1]]")
}

// TestScriptShowsItsWritesInViews: a script commits early only if that is the way to a current view.
func TestScriptShowsItsWritesInViews(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, "").url(""))
	c.want(`CREATE TABLE t (id int PRIMARY KEY); CREATE MATERIALIZED VIEW m AS SELECT count(*) AS n FROM t;
		CREATE VIEW v AS TABLE m`, "[]")
	c.want(`INSERT INTO t VALUES (1); SELECT 1; TABLE v`, "[[1]]")
	c.want(`INSERT INTO t VALUES (2); TABLE t; SELECT 1/0`, "22012")
	c.want(`INSERT INTO t VALUES (3); TABLE m; INSERT INTO t VALUES (1)`, "23505")
	c.want(`BEGIN; INSERT INTO t VALUES (4); TABLE m`, "[[1]]")
	c.want(`ROLLBACK; TABLE t`, "[[1]]")
}
