package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"leat/internal/testenv"
)

// The amounts of the ledger always add up to 2400, and its moves count the changes of rows. The rows are wide, so that
// its topic is soon compacted.
const (
	ledgerRows, ledgerPadding = 24, 48 << 10

	ledgerAudit = `SELECT a.moves, abs(a.amount - 2400) + abs(b.amount - 2400) + abs(a.moves - b.moves) +
			abs(a.moves - c.moves) AS gap
		FROM (SELECT sum(amount) AS amount, sum(moves) AS moves FROM ledger) a, total b,
			(SELECT sum(moves) AS moves FROM kinds) c`
)

// auditor writes to the ledger, and checks what statements and views show of it.
type auditor struct {
	*fleet
	moved, read atomic.Int64 // statements that have succeeded; reads count only without a notice
	from        int64        // the offset in the results of the view "audit" from which they have to be right
}

// sql runs a script, and returns the rows of its last statement.
func (a *auditor) sql(ctx context.Context, c *client, script string) (rows []map[string]int64, notices []string, _ error) {
	var result struct {
		Rows    []map[string]int64
		Notices []string
	}
	answer := c.call(ctx, "POST", "/sql", url.Values{"timeout_ms": {"10000"}}, script)
	if answer.status != 200 {
		return nil, nil, fmt.Errorf("%d %.300s, %v", answer.status, answer.body, answer.err)
	}
	err := answer.read(&result)
	return result.Rows, result.Notices, err
}

// must runs a script, which can be repeated, until it succeeds without a notice.
func (a *auditor) must(t *testing.T, script string) {
	t.Helper()
	testenv.Succeeds(t, script, func() error {
		_, notices, err := a.sql(t.Context(), a.dial(t), script)
		if err == nil && notices != nil && !strings.Contains(script, "IF NOT EXISTS") {
			err = errors.New(notices[0])
		}
		return err
	})
}

func (a *auditor) create(t *testing.T) {
	t.Helper()
	a.must(t, `CREATE TABLE IF NOT EXISTS ledger (id int PRIMARY KEY, amount int, moves int, padding text)
		WITH (partitions = 3)`)
	a.must(t, fmt.Sprintf(`INSERT INTO ledger SELECT i, 100, 0, repeat('x', %d) FROM generate_series(1, %d) i`,
		ledgerPadding, ledgerRows))
	for _, view := range []string{
		`shops AS SELECT id % 4 AS shop, sum(amount) AS amount, sum(moves) AS moves FROM ledger GROUP BY 1`,
		`kinds AS SELECT id % 5 AS kind, sum(moves) AS moves FROM ledger GROUP BY 1`,
		`total AS SELECT sum(amount) AS amount, sum(moves) AS moves FROM shops`,
		`audit AS ` + ledgerAudit,
	} {
		a.must(t, "CREATE MATERIALIZED VIEW IF NOT EXISTS "+view)
	}
	a.must(t, "TABLE audit")
}

// upgrade restarts one node after the other with this program. The views have to follow the table after each.
func (a *auditor) upgrade(t *testing.T) {
	t.Helper()
	for i := range a.nodes {
		a.nodes[i].Terminate(t)
		a.nodes[i], a.within[i] = nil, nil
		a.start(t)
		a.must(t, fmt.Sprintf("UPDATE ledger SET moves = %d WHERE id = 1", i+1))
		testenv.Succeeds(t, "the view follows during the upgrade", func() error {
			rows, _, err := a.sql(t.Context(), a.dial(t), "TABLE audit")
			if err == nil && (len(rows) != 1 || rows[0]["moves"] != int64(i+1) || rows[0]["gap"] != 0) {
				err = fmt.Errorf("it has %v", rows)
			}
			return err
		})
	}
	// ON CONFLICT is accepted once all nodes are upgraded. Each job finds that out before it reads the next record.
	a.must(t, "INSERT INTO ledger (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET moves = 4")
	a.must(t, "UPDATE ledger SET moves = 5 WHERE id = 1; TABLE audit")
	a.from, _ = a.checkResults(t, false)
}

// load starts clients that move amounts between rows, and clients that compare the table with its views.
func (a *auditor) load(t *testing.T, r *rand.Rand) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for range 2 {
		writer, reader, own := a.dial(t), a.dial(t), rand.New(rand.NewPCG(r.Uint64(), 0))
		writer.spread, reader.spread = true, true
		clients.Go(func() {
			for ctx.Err() == nil {
				from := 1 + own.IntN(ledgerRows)
				_, _, err := a.sql(ctx, writer, fmt.Sprintf(`UPDATE ledger SET moves = moves + 1,
					amount = amount + CASE WHEN id = %[1]d THEN -7 ELSE 7 END WHERE id IN (%[1]d, %d)`, from, from%ledgerRows+1))
				if err == nil {
					a.moved.Add(1)
				}
			}
		})
		clients.Go(func() {
			for ctx.Err() == nil {
				a.compare(ctx, t, reader)
			}
		})
	}
	return sync.OnceFunc(func() {
		cancel()
		clients.Wait()
	})
}

// compare reads the table and all views in one statement. An answer without a notice has to be of one moment, and has
// to include the writes that were acknowledged before it.
func (a *auditor) compare(ctx context.Context, t *testing.T, c *client) {
	least := 2 * a.moved.Load()
	rows, notices, err := a.sql(ctx, c, `SELECT s.moves, s.gap + v.gap + abs(s.moves - v.moves) AS gap
		FROM (`+ledgerAudit+`) s, audit v`)
	if err != nil || notices != nil {
		return
	}
	if len(rows) != 1 || rows[0]["gap"] != 0 || rows[0]["moves"] < least {
		t.Errorf("after %d moves, a SELECT has %v", least, rows)
	}
	a.read.Add(1)
}

// awaitWork waits until more writes and reads have succeeded.
func (a *auditor) awaitWork(t *testing.T) {
	t.Helper()
	moved, read := a.moved.Load(), a.read.Load()
	testenv.Eventually(t, "writes and reads succeed", func() bool {
		return a.moved.Load() > moved+10 && a.read.Load() > read+3
	})
}

// checkResults reads the results of the view "audit". It returns their end, and the number of states in them.
func (a *auditor) checkResults(t *testing.T, mustBeRight bool) (end int64, states int) {
	t.Helper()
	c := a.dial(t)
	for end := a.from; ; {
		var page struct {
			Rows []struct{ Gap *int64 }
			Next int64 `json:"next_offset"`
		}
		query := url.Values{"offset": {fmt.Sprint(end)}, "limit": {"1000"}}
		if err := c.must(t, "GET", "/queries/audit/results", query, "").read(&page); err != nil {
			t.Fatal(err)
		}
		if len(page.Rows) == 0 {
			return end, states
		}
		for i, row := range page.Rows {
			if mustBeRight && row.Gap != nil && *row.Gap != 0 {
				t.Errorf("result %d of the view has the gap %d", end+int64(i), *row.Gap)
			}
		}
		end, states = page.Next, states+len(page.Rows)
	}
}

// awaitCompaction waits until the ledger has less than three quarters of the bytes that were written to it.
func (a *auditor) awaitCompaction(t *testing.T) {
	t.Helper()
	testenv.Succeeds(t, "the ledger is compacted", func() error {
		written := (ledgerRows + 2*a.moved.Load()) * ledgerPadding
		var topic struct{ Detail []struct{ Bytes int64 } }
		err := a.dial(t).call(t.Context(), "GET", "/broker/topics/ledger", nil, "").read(&topic)
		var stored int64
		for _, p := range topic.Detail {
			stored += p.Bytes
		}
		if err == nil && (stored == 0 || stored > written*3/4) {
			err = fmt.Errorf("it has %d of %d bytes", stored, written)
		}
		return err
	})
}

// hurt kills or freezes a node, or restarts it with a wrong clock.
func (a *auditor) hurt(t *testing.T, r *rand.Rand, round int) {
	t.Helper()
	victim := r.IntN(len(a.nodes))
	switch round % 3 {
	case 0:
		a.kill(victim)
		a.awaitWork(t)
		a.start(t)
	case 1:
		a.nodes[victim].Signal(t, syscall.SIGSTOP)
		<-time.After(2*time.Second + time.Duration(r.Int64N(int64(time.Second)))) // long enough for an election
		a.nodes[victim].Signal(t, syscall.SIGCONT)
	default:
		a.kill(victim)
		a.start(t)
		clock := skew(t, a.nodes[victim])
		clock.set(t, time.Duration(2*r.IntN(2)-1)*time.Hour)
		a.move(t, place{"ledger", r.IntN(3)}, victim)
		a.awaitWork(t)
		clock.set(t, 0)
	}
	a.awaitWork(t)
}

// TestOneMoment: a table, views over it and a view over these agree in each SELECT and in each row that the last view
// writes, while partitions and queries move to new shards, the table is compacted, and nodes are killed, frozen and get
// wrong clocks. LEAT_FAULT_ROUNDS is the number of these faults. If LEAT_RELEASE_PROGRAM is the program of the last
// release, that creates the views, and the cluster is then upgraded node by node.
func TestOneMoment(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r, a := testenv.Rand(t), &auditor{fleet: newFleet(t, 3)}
	equal, release := a.lists[0], os.Getenv("LEAT_RELEASE_PROGRAM")
	a.within = make([][]string, len(a.nodes))
	for i := range a.nodes {
		a.lists[i] = strings.Replace(equal, ":1:", ":2:", 1) // only one node leads, so there is one data shard
		if release != "" {
			a.within[i] = []string{"sh", "-c", `shift; exec "$0" "$@"`, release}
		}
	}
	a.start(t)
	a.create(t)
	if release != "" {
		a.upgrade(t)
	}
	a.end(t)
	for i := range a.nodes {
		a.nodes[i], a.lists[i] = nil, equal
	}
	a.start(t)

	stop := a.load(t, r)
	defer stop()
	a.awaitWork(t)
	testenv.Succeeds(t, "shards are added", func() error {
		if answer := a.dial(t).call(t.Context(), "POST", "/cluster/balance", nil, ""); answer.status != 200 {
			return fmt.Errorf("%d %s", answer.status, answer.body)
		}
		return nil
	})
	a.spread(t, "ledger")
	for round := range variable(t, "LEAT_FAULT_ROUNDS", 3) {
		a.hurt(t, r, round)
	}
	a.awaitCompaction(t)
	a.awaitWork(t)
	stop()
	a.must(t, "TABLE audit")
	_, states := a.checkResults(t, true)
	if states < 10 {
		t.Errorf("the view has written only %d rows", states)
	}
	t.Logf("summary: one moment: %d writes, %d reads and %d rows of a view agree", a.moved.Load(), a.read.Load(), states)
}
