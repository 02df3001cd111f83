package statements

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"leat/queries/sql/sqlstate"
)

// The cases in which Postgres answers alike are in TestConcurrentWritesAgainstPostgres of api/postgres.
func TestWritesKeepConcurrentChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE log (a int)`, "CREATE TABLE")
		for _, table := range []string{
			`(k int PRIMARY KEY, v int)`, `(k int PRIMARY KEY, v int) WITH (partitions = 4)`, `(k real PRIMARY KEY, v int)`,
		} {
			n.want(`DROP TABLE IF EXISTS t; CREATE TABLE t `+table, "CREATE TABLE")
			for _, earlier := range []string{`SELECT 1`, `INSERT INTO log VALUES (1)`, `UPDATE t SET v = 1`} {
				for _, write := range []string{
					`UPDATE t SET v = 2`, `UPDATE t SET k = 1 WHERE k = 2`, `DELETE FROM t WHERE k = 1`,
					`INSERT INTO t VALUES (3, 2), (1, 2)`, "COPY t FROM STDIN;\n1\t2\n",
					`INSERT INTO t VALUES (1, 2) ON CONFLICT (k) DO UPDATE SET v = 2`,
				} {
					txn := new(Transaction)
					n.want(`INSERT INTO t VALUES (1, 0), (2, 0)`, "INSERT 0 2")
					if _, err := n.Run(t.Context(), Request{SQL: `TABLE t;` + earlier, Transaction: txn}); err != nil {
						t.Fatal(err)
					}
					n.want(`INSERT INTO t VALUES (1, 50)`, "INSERT 0 1")
					_, err := n.Run(t.Context(), Request{SQL: write, Transaction: txn})
					if !hasState(err, sqlstate.SerializationFailure) ||
						strings.Contains(err.Error(), "earlier writes") == (earlier == `SELECT 1`) {
						t.Errorf("%s; %s; %s: got %v", table, earlier, write, err)
					}
					n.want(`SELECT count(*), max(v) FROM t`, "2|50")
					txn.End()
				}
			}
		}
		if pinned := n.bus.Pins(); pinned != 0 {
			t.Errorf("%d moments are still pinned", pinned)
		}
	})
}

func TestReturningCountsAsARead(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (k int PRIMARY KEY, v int)`, "CREATE TABLE")
	for _, read := range []string{
		`UPDATE t SET v = v + 1 RETURNING v`, `INSERT INTO t VALUES (1, 1) RETURNING v`, `DELETE FROM t RETURNING v`,
		`INSERT INTO t VALUES (2, 0) RETURNING (SELECT v FROM t WHERE k = 1)`,
	} {
		for _, concurrent := range []bool{false, true} {
			txn := new(Transaction)
			n.want(`INSERT INTO t VALUES (1, 0)`, "INSERT 0 1")
			if _, err := n.Run(t.Context(), Request{SQL: read, Transaction: txn}); err != nil {
				t.Fatal(err)
			}
			if concurrent {
				n.want(`INSERT INTO t VALUES (1, 50)`, "INSERT 0 1")
			}
			_, err := n.Run(t.Context(), Request{SQL: `INSERT INTO t VALUES (1, 2)`, Transaction: txn})
			if concurrent && !hasState(err, sqlstate.SerializationFailure) || !concurrent && err != nil {
				t.Errorf("%s, concurrent change %t: got %v", read, concurrent, err)
			}
			txn.End()
		}
	}
}

func TestOwnWritesAreNoConflict(t *testing.T) {
	t.Parallel()
	n, txn := start(t, Limits{}), new(Transaction)
	defer txn.End()
	n.wantOf(Request{SQL: `SELECT 1`, Transaction: txn}, "1")
	for _, key := range []string{"int", "real"} { // with lookups, and with scans
		for i, c := range storedValues {
			sql := strings.NewReplacer("#", fmt.Sprint(key, i), "ID", key, "TYPE", c[0], "?", "'"+c[1]+"'").Replace
			n.wantOf(Request{Transaction: txn, SQL: sql(`CREATE TABLE t# (k ID PRIMARY KEY, v TYPE);
				INSERT INTO t# VALUES (1, ?), (2, NULL); UPDATE t# SET k = 3 - k; DELETE FROM t#`)}, "DELETE 2")
		}
	}
}

func TestRetriedTransactionsLoseNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE c (k int PRIMARY KEY, n int); INSERT INTO c VALUES (1, 0)`, "INSERT 0 1")
		var clients sync.WaitGroup
		for range 3 {
			clients.Go(func() {
				for commits := 0; commits < 10; {
					txn := new(Transaction)
					read, _ := n.outcome(t.Context(), Request{SQL: `SELECT n FROM c WHERE k = 1`, Transaction: txn})
					_, err := n.Run(t.Context(), Request{SQL: `UPDATE c SET n = 1 + ` + read, Transaction: txn})
					txn.End()
					if !hasState(err, sqlstate.SerializationFailure) {
						commits++
					}
				}
			})
		}
		clients.Wait()
		n.want(`SELECT n FROM c`, "30")
	})
}

func TestTransactionRemembersLimitedRows(t *testing.T) {
	t.Parallel()
	n, txn := start(t, Limits{}), &Transaction{written: map[rowID]ownRow{}}
	defer txn.End()
	for i := range digest(maxOwnRows) {
		txn.written[rowID{key: i}] = ownRow{}
	}
	n.wantOf(Request{SQL: `CREATE TABLE t (k int PRIMARY KEY); TABLE t; INSERT INTO t VALUES (1)`, Transaction: txn},
		"INSERT 0 1; the transaction has written more than 100,000 rows…")
	n.wantOf(Request{SQL: `TABLE t; DELETE FROM t`, Transaction: txn}, "DELETE 1; the write is stored at once…")
}

func TestWriteAfterTheMomentIsLost(t *testing.T) {
	t.Parallel()
	const warned = "UPDATE 1; the write may have overwritten a concurrent change…"
	for earlier, want := range map[string]string{
		`SELECT 1`:                             "40001",
		`INSERT INTO t VALUES (3, 0)`:          warned,
		`INSERT INTO t VALUES (3, 0); TABLE t`: warned,
	} {
		n, txn := start(t, Limits{}), new(Transaction)
		n.want(`CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0), (2, 0)`, "INSERT 0 2")
		if _, err := n.Run(t.Context(), Request{SQL: `TABLE t;` + earlier, Transaction: txn}); err != nil {
			t.Fatal(err)
		}
		if err := n.bus.Trim("t", 0, 1); err != nil {
			t.Fatal(err)
		}
		n.wantOf(Request{SQL: `UPDATE t SET v = 1 WHERE k = 2`, Transaction: txn}, want)
		txn.End()
	}
}
