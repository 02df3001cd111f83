// Package statements has SQL statements and transactions that count up rows, over Postgres's protocol and over HTTP.
package statements

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// Workload checks that no acknowledged statement is lost, that none counts twice or is stored in part, and that one
// that is refused has no effect. Producers write another row of each table meanwhile.
func Workload() sim.Workload { return sim.Workload{Name: "sql-writes", Start: start} }

func start(c *sim.Cluster) (check func()) {
	tables := []*table{{name: "one_shard", partitions: 1, rows: 1}, {name: "all_shards", partitions: 3, rows: 12}}
	for _, t := range tables {
		t.start(c)
	}
	tables = append(tables, startTransactions(c))
	return func() {
		for _, t := range tables {
			for _, n := range c.Nodes() { // a statement with an unknown outcome may still be committing
				testenv.Succeeds(c.T, "the rows count the statements", func() error { return t.check(c.Admin, n) })
			}
			c.Logf("%s: %d statements, and %d with an unknown outcome", t.name, t.acknowledged.Load(), t.unknown.Load())
		}
	}
}

// table has rows with the IDs from 1.
type table struct {
	name                  string
	partitions, rows      int
	transaction           string // if it is not "", the table is a view, and this script adds 1 to each of its rows
	acknowledged, unknown atomic.Int64
}

func (t *table) start(c *sim.Cluster) {
	c.Admin.Retry("POST", "/sql", fmt.Sprintf(`
		CREATE TABLE IF NOT EXISTS %[1]s (id int PRIMARY KEY, n int) WITH (partitions = %[2]d);
		INSERT INTO %[1]s SELECT i, 0 FROM generate_series(1, %[3]d) i ON CONFLICT DO NOTHING`, t.name, t.partitions, t.rows))
	name, session := "sql/statements/"+t.name, &session{cluster: c}
	c.Go(name+"/postgres", time.Millisecond, func(at *sim.Client) error { return t.step(at, session.execute) })
	c.Go(name+"/http", time.Millisecond, func(at *sim.Client) error { return t.step(at, executeOverHTTP) })
	c.Go("sql/producer/"+t.name, time.Millisecond, func(at *sim.Client) error {
		awaitBurst(at)
		return at.Call("POST", "/broker/topics/"+t.name+"/produce?key=100", `{"id":100,"n":0}`).Failure()
	})
}

// startTransactions starts clients whose transactions count in three tables. It returns the view of all counts.
func startTransactions(c *sim.Cluster) *table {
	c.Admin.Retry("POST", "/sql", `CREATE TABLE IF NOT EXISTS txn_one (id int PRIMARY KEY, n int);
		CREATE TABLE IF NOT EXISTS txn_spread (id int PRIMARY KEY, n int) WITH (partitions = 3);
		CREATE TABLE IF NOT EXISTS txn_log (n int PRIMARY KEY) WITH (partitions = 2);
		INSERT INTO txn_one VALUES (1, 0) ON CONFLICT DO NOTHING;
		INSERT INTO txn_spread SELECT i, 0 FROM generate_series(1, 6) i ON CONFLICT DO NOTHING;
		CREATE OR REPLACE VIEW txn_all AS TABLE txn_one UNION ALL TABLE txn_spread UNION ALL SELECT 1, count(*) FROM txn_log`)
	t := &table{name: "txn_all", rows: 8, transaction: `UPDATE txn_one SET n = n + 1; UPDATE txn_spread SET n = n + 1;
		INSERT INTO txn_log SELECT n FROM txn_one`}
	for i := range 2 {
		session := &session{cluster: c}
		c.Go(fmt.Sprint("sql/transactions/", i), time.Millisecond, func(at *sim.Client) error {
			err := t.step(at, session.execute)
			if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && (refusal.Code == "40001" || refusal.Code == "23505") {
				return nil // the other client has won
			}
			return err
		})
	}
	return t
}

// awaitBurst makes all clients write at about the same time. A statement takes only milliseconds, so with random
// pauses they would rarely conflict.
func awaitBurst(at *sim.Client) {
	const interval = 2 * time.Second
	offset := time.Duration(at.Rand.Int64N(int64(time.Millisecond) << at.Rand.IntN(6)))
	time.Sleep(time.Until(time.Now().Truncate(interval).Add(interval + offset)))
}

// increment returns a statement that adds 1 to each row.
func (t *table) increment(r *rand.Rand) string {
	switch {
	case t.transaction != "":
		return t.transaction
	case r.IntN(2) == 0:
		return fmt.Sprintf("INSERT INTO %s SELECT i, 1 FROM generate_series(1, %d) i "+
			"ON CONFLICT (id) DO UPDATE SET n = %[1]s.n + 1", t.name, t.rows)
	case t.rows == 1:
		return "UPDATE " + t.name + " SET n = n + 1 WHERE id = 1"
	}
	return "UPDATE " + t.name + " SET n = n + 1 WHERE id < 100"
}

func (t *table) step(at *sim.Client, execute func(*sim.Client, string) error) error {
	awaitBurst(at)
	err := execute(at, t.increment(at.Rand))
	switch {
	case err == nil:
		t.acknowledged.Add(1)
	case errors.Is(err, errUnknownOutcome):
		t.unknown.Add(1)
	}
	return err
}

// check returns an error unless all rows have the same count, which the answers to the statements allow.
func (t *table) check(at *sim.Client, n *sim.Node) error {
	r := at.CallAt(n, "POST", "/sql?format=csv", "SELECT count(*), min(n), max(n) FROM "+t.name+" WHERE id < 100")
	var rows int
	var lowest, highest int64
	if _, err := fmt.Sscanf(string(r.Body), "count,min,max\n%d,%d,%d", &rows, &lowest, &highest); err != nil {
		return fmt.Errorf("read %s at %s: %s: %w", t.name, n, r, err)
	}
	least, unknown := t.acknowledged.Load(), t.unknown.Load()
	if rows != t.rows || lowest != highest || lowest < least || lowest > least+unknown {
		return fmt.Errorf("%s at %s has %d rows that count %d to %d, after %d statements and %d with an unknown outcome",
			t.name, n, rows, lowest, highest, least, unknown)
	}
	return nil
}
