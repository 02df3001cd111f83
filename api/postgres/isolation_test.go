package postgres

import "testing"

func TestSerializableNeedsReadOnly(t *testing.T) {
	t.Parallel()
	const refused = "has to be READ ONLY"
	c := connect(t, start(t, "").url("")+"&options=-c%20default_transaction_isolation%3Dserializable")
	c.want(`SHOW transaction_isolation`, "serializable")
	c.want(`SELECT 1`, refused)
	c.want(`BEGIN; DECLARE c CURSOR FOR SELECT 1`, refused)
	c.want(`ROLLBACK; BEGIN; SET TRANSACTION READ ONLY; SELECT 1`, "[[1]]")
	c.want(`SET TRANSACTION READ WRITE; CREATE TABLE t (a int)`, refused)
	c.want(`ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ; CREATE TABLE t (a int); COMMIT`, "[]")
}

// The two lowest levels mean the same, so one can replace the other at any time.
func TestLowestLevelsChangeAfterQuery(t *testing.T) {
	t.Parallel()
	connect(t, start(t, "").url("")).want(`BEGIN ISOLATION LEVEL READ UNCOMMITTED; SELECT 1; SAVEPOINT s;
		SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SHOW transaction_isolation`, "read committed")
}

func TestRefuseWritesInTransaction(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, "").url("")+"&options=-c%20leat.refuse_writes_in_transaction%3Don")
	c.want(createTotals+`; PREPARE wipe AS DELETE FROM orders`, "[]")
	for _, write := range []string{
		`INSERT INTO orders VALUES (3)`, `UPDATE orders SET amount = 0 RETURNING id`, `DELETE FROM orders`, `EXECUTE wipe`,
		`COPY orders FROM STDIN`, `TRUNCATE orders`, `DROP TABLE orders CASCADE`, `ALTER TABLE orders ADD COLUMN a int`,
		`SELECT 1 AS a INTO other`, `CREATE VIEW v AS SELECT 1`, `COMMIT AND CHAIN; DELETE FROM orders`,
		`RESET ALL; SAVEPOINT s; DELETE FROM orders`,
	} {
		c.want(`BEGIN; `+write, "25001")
		c.want(`ROLLBACK; TABLE orders ORDER BY id`, "[[1 east 5] [2 west 7]]")
	}
	c.want(`BEGIN; REFRESH MATERIALIZED VIEW totals; TABLE totals; COMMIT`, "[]")
	c.want(`BEGIN; SET LOCAL leat.refuse_writes_in_transaction = off; DELETE FROM orders WHERE id = 1; COMMIT`, "[]")
	c.want(`BEGIN; DELETE FROM orders`, "25001")
	c.want(`ROLLBACK; DELETE FROM orders RETURNING id`, "[[2]]")
}
