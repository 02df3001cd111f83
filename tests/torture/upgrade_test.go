package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"leat/api"
	"leat/internal/testenv"
)

// The amounts of the ledger always add up to 2400, and its moves count the changes of rows. The rows are wide, so that
// the nodes write payload files.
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

// use stops a node if it runs, and sets the program of its next start; "" is that of this commit.
func (a *auditor) use(t *testing.T, node int, program string) {
	t.Helper()
	if a.nodes[node] != nil {
		a.nodes[node].Terminate(t)
	}
	a.nodes[node], a.within[node] = nil, nil
	if program != "" {
		a.within[node] = []string{"sh", "-c", `shift; exec "$0" "$@"`, program}
	}
}

// version returns the version of the cluster as the first node reports it.
func (a *auditor) version(t *testing.T) *api.ClusterVersion {
	t.Helper()
	var state api.ClusterState
	if err := dial(t, a.urls[0]).must(t, "GET", "/cluster", nil, "").read(&state); err != nil {
		t.Fatal(err)
	}
	return state.ClusterVersion
}

// upgrade restarts one node after the other with this program, and takes one back to the release in between. The views
// have to follow the table after each step, and the version has to be raised by the last.
func (a *auditor) upgrade(t *testing.T, release string) {
	t.Helper()
	for i, step := range []struct {
		node    int
		program string
	}{{0, ""}, {1, ""}, {1, release}, {2, ""}, {1, ""}} {
		a.use(t, step.node, step.program)
		a.start(t)
		a.must(t, fmt.Sprintf("UPDATE ledger SET moves = %d WHERE id = 1", i+1))
		testenv.Succeeds(t, "the view follows during the upgrade", func() error {
			rows, _, err := a.sql(t.Context(), a.dial(t), "TABLE audit")
			if err == nil && (len(rows) != 1 || rows[0]["moves"] != int64(i+1) || rows[0]["gap"] != 0) {
				err = fmt.Errorf("it has %v", rows)
			}
			return err
		})
		var older []string
		for node := range a.nodes {
			if a.within[node] != nil {
				older = append(older, fmt.Sprint("n", node))
			}
		}
		testenv.Succeeds(t, fmt.Sprint("the version is held back by ", older), func() error {
			v, same := a.version(t), func(m api.MemberVersion, id string) bool { return m.Node == id }
			if (v.Active == v.Supported) != (older == nil) || !slices.EqualFunc(v.HeldBackBy, older, same) {
				return fmt.Errorf("it is %s", v)
			}
			return nil
		})
	}
	// Each job finds out about the upgrade before it reads the next record.
	a.must(t, "INSERT INTO ledger (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET moves = 6")
	a.must(t, "UPDATE ledger SET moves = 7 WHERE id = 1; TABLE audit")
	a.from, _ = a.checkResults(t, false)
}

// wantRefusal checks that a node cannot go back to the release, and that the attempt does not harm it.
func (a *auditor) wantRefusal(t *testing.T, release string) {
	t.Helper()
	a.use(t, 2, release)
	a.launch(t, 2)
	testenv.Succeeds(t, "the node does not start", func() error {
		logs := a.nodes[2].Logs.String()
		// The node finds the version in its own data, or hears it from the others if it has not applied the raise.
		if !regexp.MustCompile(`open node in .*(a cluster whose version|the version of the cluster) is`).MatchString(logs) {
			return errors.New(logs)
		}
		return nil
	})
	a.kill(2)
	a.use(t, 2, "")
	a.start(t)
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

// TestRollingUpgrade: the program in LEAT_RELEASE_PROGRAM creates a table and views over views, and the cluster is
// upgraded node by node. Afterwards it refuses that release, and the table and its views agree in each SELECT and in
// each row that the last view writes. Without the variable, the test is a rolling restart.
func TestRollingUpgrade(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a, release := &auditor{fleet: newFleet(t, 3)}, os.Getenv("LEAT_RELEASE_PROGRAM")
	a.within = make([][]string, len(a.nodes))
	for i := range a.nodes {
		a.use(t, i, release)
	}
	a.start(t)
	a.create(t)
	a.upgrade(t, release)
	if release != "" {
		a.wantRefusal(t, release)
	}

	stop := a.load(t, testenv.Rand(t))
	defer stop()
	a.awaitWork(t)
	testenv.Eventually(t, "the view has written ten rows", func() bool {
		_, states := a.checkResults(t, true)
		return states >= 10
	})
	stop()
	a.must(t, "TABLE audit")
	_, states := a.checkResults(t, true)
	t.Logf("summary: upgrade: %d writes, %d reads and %d rows of a view agree", a.moved.Load(), a.read.Load(), states)
}
