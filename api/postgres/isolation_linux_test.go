package postgres

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/testenv"
)

// TestConcurrentWritesAgainstPostgres changes a table after a REPEATABLE READ transaction has read it. The
// transaction's write has to end as in Postgres, and leave the same rows.
func TestConcurrentWritesAgainstPostgres(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	pgURL, leatURL := testenv.StartPostgres(t, "fsync=off").Address, start(t, "").url("")
	pg, leat := [2]client{connect(t, pgURL), connect(t, pgURL)}, [2]client{connect(t, leatURL), connect(t, leatURL)}
	for _, change := range []string{
		`UPDATE t SET v = 50 WHERE k = 1`, `UPDATE t SET v = 50 WHERE k = 2`, `DELETE FROM t WHERE k = 1`,
		`INSERT INTO t VALUES (3, 0)`, `UPDATE t SET k = 3 WHERE k = 1`,
	} {
		for _, write := range []string{
			`UPDATE t SET v = 9 WHERE k = 1`, `UPDATE t SET v = v + 1 WHERE v = 0`, `UPDATE t SET v = 9 WHERE v = 50`,
			`UPDATE t SET v = (SELECT sum(v) FROM t) WHERE k = 1`, `DELETE FROM t`, `DELETE FROM t WHERE k = 3`,
			`INSERT INTO t VALUES (1, 9), (3, 9) ON CONFLICT (k) DO UPDATE SET v = 9`,
			`INSERT INTO t VALUES (1, 9) ON CONFLICT DO NOTHING`,
			`INSERT INTO t VALUES (3, 9)`, `INSERT INTO t VALUES (1, 9), (3, 9) ON CONFLICT (k) DO UPDATE SET v = excluded.v`,
			`INSERT INTO log VALUES (1); UPDATE t SET v = 9 WHERE k = 1`,
			`UPDATE t SET v = 8 WHERE k = 1; TABLE t; UPDATE t SET v = v + 1 WHERE k = 1`,
			`TRUNCATE t; INSERT INTO t VALUES (1, 1); UPDATE t SET v = 2`,
			`INSERT INTO t VALUES (4, 4); ALTER TABLE t ADD COLUMN w int; DELETE FROM t WHERE k = 4`,
			`DROP TABLE t; CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t VALUES (1); DELETE FROM t WHERE k IN (1, 2)`,
		} {
			if got, want := writeAfter(leat, change, write), writeAfter(pg, change, write); got != want {
				t.Errorf("%s, then %s\nLeat:     %s\nPostgres: %s", change, write, got, want)
			}
		}
	}
}

// writeAfter returns the last tag or the SQLSTATE of a write, and the rows that the table has in the end.
func writeAfter(clients [2]client, change, write string) string {
	inside, other := clients[0], clients[1]
	other.want(`DROP TABLE IF EXISTS t, log; CREATE TABLE log (a int); CREATE TABLE t (k int PRIMARY KEY, v int);
		INSERT INTO t VALUES (1, 0), (2, 0)`, "[]")
	inside.want(`BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t`, "[[2]]")
	other.want(change, "[]")
	results, err := inside.Exec(inside.t.Context(), write).ReadAll()
	var outcome string
	if failure := (*pgconn.PgError)(nil); errors.As(err, &failure) {
		outcome = failure.Code
	} else {
		outcome = must(results, err)[len(results)-1].CommandTag.String()
	}
	inside.ask(`COMMIT`)
	return outcome + " " + other.ask(`TABLE t ORDER BY k`)
}
