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
