// Package views moves amounts between the rows of a table, and compares the table with views over views of it.
package views

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
	"leat/tests/sim/simquery"
)

const (
	// Table is the name of the table. Its amounts always add up to 2400, and its moves count the changes of rows.
	Table     = "views_ledger"
	tableRows = 24

	// audit has a gap of 0 if the table and three views are of one moment.
	audit = `SELECT a.moves, abs(a.amount - 2400) + abs(b.amount - 2400) + abs(a.moves - b.moves) +
			abs(a.moves - c.moves) AS gap
		FROM (SELECT sum(amount) AS amount, sum(moves) AS moves FROM views_ledger) a, views_total b,
			(SELECT sum(moves) AS moves FROM views_kinds) c`
)

// Workload checks that a table, views over it and a view over these agree in each SELECT without a notice, and in each
// row that the last view writes. The table is compacted meanwhile.
func Workload() sim.Workload { return sim.Workload{Name: "views", Start: start} }

type ledger struct {
	cluster *sim.Cluster
	// The moves of all updates that have been sent, and of those that have been acknowledged.
	sent, acknowledged atomic.Int64
}

// auditRow is a row of audit. A sum is nil if its input is empty.
type auditRow struct{ Moves, Gap *int64 }

func (r auditRow) agrees(leastMoves, mostMoves int64) bool {
	return r.Moves != nil && r.Gap != nil && *r.Gap == 0 && *r.Moves >= leastMoves && *r.Moves <= mostMoves
}

func start(c *sim.Cluster) (check func()) {
	l := &ledger{cluster: c}
	l.create()
	for range 2 {
		c.Go("views/writer", time.Second, l.move)
	}
	c.Go("views/select", 700*time.Millisecond, func(client *sim.Client) error {
		err := l.compare(client, client.Node())
		if err != nil || client.Rand.IntN(10) == 0 {
			client.FailOver()
		}
		return err
	})
	results := simquery.Follow(c, "views/reader", simquery.Results("views_audit"))
	return func() {
		for _, n := range c.Nodes() {
			testenv.Succeeds(c.T, "the views have caught up", func() error { return l.compare(c.Admin, n) })
		}
		l.checkResults(results.Final(1))
	}
}

func (l *ledger) create() {
	admin := l.cluster.Admin
	admin.Retry("POST", "/sql", `CREATE TABLE IF NOT EXISTS views_ledger (id int PRIMARY KEY, amount int, moves int)
		WITH (partitions = 3)`)
	kafkaclient.SetTopicConfig(l.cluster, Table, bus.MaxCompactionLag, "5000") // however small the table is
	admin.Retry("POST", "/sql", fmt.Sprintf(`INSERT INTO views_ledger SELECT i, 100, 0 FROM generate_series(1, %d) i
		ON CONFLICT DO NOTHING`, tableRows))
	for _, view := range []string{
		`views_shops AS SELECT id % 4 AS shop, sum(amount) AS amount, sum(moves) AS moves FROM views_ledger GROUP BY 1`,
		`views_kinds AS SELECT id % 5 AS kind, sum(moves) AS moves FROM views_ledger GROUP BY 1`,
		`views_total AS SELECT sum(amount) AS amount, sum(moves) AS moves FROM views_shops`,
		`views_audit AS ` + audit,
	} {
		admin.Retry("POST", "/sql", "CREATE MATERIALIZED VIEW IF NOT EXISTS "+view)
	}
}

// move changes two rows, which are often in different shards.
func (l *ledger) move(client *sim.Client) error {
	from := 1 + client.Rand.IntN(tableRows)
	l.sent.Add(2)
	err := client.Call("POST", "/sql", fmt.Sprintf(`UPDATE views_ledger SET moves = moves + 1,
		amount = amount + CASE WHEN id = %[1]d THEN -7 ELSE 7 END WHERE id IN (%[1]d, %d)`, from, from%tableRows+1)).Failure()
	if err == nil {
		l.acknowledged.Add(2)
	}
	return err
}

// compare reads the table and all views in one statement. An answer without a notice has to be of one moment, and has
// to include the writes that were acknowledged before it.
func (l *ledger) compare(client *sim.Client, n *sim.Node) error {
	least := l.acknowledged.Load()
	r := client.CallAt(n, "POST", "/sql",
		`SELECT s.moves, s.gap + v.gap + abs(s.moves - v.moves) AS gap FROM (`+audit+`) s, views_audit v`)
	var result struct {
		Rows    []auditRow
		Notices []string
	}
	if err := r.Decode(&result); err != nil {
		return err
	}
	if len(result.Notices) > 0 {
		return errors.New(result.Notices[0])
	}
	if most := l.sent.Load(); len(result.Rows) != 1 || !result.Rows[0].agrees(least, most) {
		l.cluster.Fatalf("%s answers a SELECT of all views with %s, want no gap and %d to %d moves", n, r, least, most)
	}
	return nil
}

// checkResults checks that each row that the last view has written is of one moment, and of no earlier one than the
// row before it.
func (l *ledger) checkResults(rows []string) {
	var moves int64
	for i, text := range rows {
		var row auditRow
		l.cluster.Must(json.Unmarshal([]byte(text), &row))
		if !row.agrees(moves, l.sent.Load()) {
			l.cluster.Fatalf("result %d of views_audit is %s, after %s", i, text, rows[max(0, i-3):i])
		}
		moves = *row.Moves
	}
	if want := l.acknowledged.Load(); moves < want {
		l.cluster.Fatalf("the results of views_audit end with %d moves, want at least %d", moves, want)
	}
}
