package statements

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
)

// books creates a table whose amounts always add up to 800, and views that show this sum and that of its moves. The
// view "audit" reads them in all ways, and has a gap only if they are at different moments.
const books = `
	CREATE TABLE ledger (id int PRIMARY KEY, amount int, moves int) WITH (partitions = 4);
	INSERT INTO ledger SELECT i, 100, 0 FROM generate_series(0, 7) i;
	CREATE TABLE entries (id int, amount int);
	CREATE MATERIALIZED VIEW odd AS SELECT id % 2 AS k, sum(amount) AS amount, sum(moves) AS moves FROM ledger GROUP BY 1;
	CREATE MATERIALIZED VIEW third AS SELECT id % 3 AS k, sum(moves) AS moves FROM ledger GROUP BY 1;
	CREATE MATERIALIZED VIEW total AS SELECT sum(amount) AS amount, sum(moves) AS moves FROM odd;
	CREATE MATERIALIZED VIEW large AS SELECT id FROM entries WHERE amount > 0;
	CREATE MATERIALIZED VIEW audit AS ` + audit + `;
	TABLE audit`

const audit = `SELECT a.moves, abs(a.moves - b.moves) + abs(a.moves - c.moves) + abs(a.amount - 800) +
		abs(c.amount - 800) + abs(d.n - e.n) + d.n % 2 AS gap
	FROM (SELECT sum(amount) AS amount, sum(moves) AS moves FROM ledger) a, (SELECT sum(moves) AS moves FROM third) b,
		total c, (SELECT count(*) AS n FROM large) d, (SELECT count(*) FILTER (WHERE amount > 0) AS n FROM entries) e`

// move returns statements that add 2 to the moves, and two rows to the view "large".
func move(k int) string {
	return fmt.Sprintf(`UPDATE ledger SET amount = amount + CASE WHEN id = %[1]d THEN 5 ELSE -5 END, moves = moves + 1
		WHERE id IN (%[1]d, %[2]d); INSERT INTO entries VALUES (%[3]d, 1), (%[3]d, -1), (%[3]d, 1)`, k%8, (k+3)%8, k)
}

// gapsOf returns the rows that the view "audit" has ever written with a gap, and the number of all its rows.
func (n *node) gapsOf() (gaps []string, rows int) {
	n.t.Helper()
	for offset := log.Offset(0); ; {
		page, err := fetchtest.Results(n.manager.Logs, "audit", offset, 1000)
		if err != nil {
			n.t.Fatal(err)
		}
		if len(page.Rows) == 0 {
			return gaps, rows
		}
		for _, row := range page.Rows {
			if strings.Contains(string(row), `"gap"`) && !strings.Contains(string(row), `"gap":0`) {
				gaps = append(gaps, string(row))
			}
		}
		offset, rows = page.Next, rows+len(page.Rows)
	}
}

// TestOneMomentUnderLoad: writes come faster than the views commit, so these never rest at the same offsets. A view and
// a SELECT over them still see one moment, and the view advances although no statement asks it to.
func TestOneMomentUnderLoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(books, "0|0")
		n.bus.commitTime.Store(int64(7 * time.Millisecond))
		ctx, stop := context.WithCancel(t.Context())
		var writer sync.WaitGroup
		moves := 0
		writer.Go(func() {
			for ; ctx.Err() == nil; moves++ {
				n.want(move(moves), "INSERT 0 3")
				time.Sleep(3 * time.Millisecond)
			}
		})
		time.Sleep(400 * time.Millisecond)
		if _, rows := n.gapsOf(); rows < 5 {
			t.Errorf("the view has written %d rows while nobody read it", rows)
		}
		for range testenv.Count(5, 40) {
			n.want(`SELECT s.gap, s.moves - v.moves FROM (`+audit+`) s, audit v`, "0|0")
		}
		stop()
		writer.Wait()
		n.want(`TABLE audit`, fmt.Sprint(2*moves, "|0"))
		if gaps, _ := n.gapsOf(); gaps != nil {
			t.Errorf("the view has written %v", gaps)
		}
		time.Sleep(time.Second)
		if pinned := n.bus.Pins(); pinned != 0 {
			t.Errorf("%d moments are still pinned", pinned)
		}
	})
}

func TestTransactionKeepsItsMoment(t *testing.T) {
	t.Parallel()
	n, txn := start(t, Limits{}), &Transaction{Repeatable: true}
	inside := func(script, want string) {
		t.Helper()
		n.wantOf(Request{SQL: script, Transaction: txn}, want)
	}
	n.want(books+";"+move(0), "INSERT 0 3")
	inside(`SELECT 1`, "1")
	n.want(move(1)+`; DELETE FROM ledger WHERE id = 7; INSERT INTO ledger VALUES (9, 100, 0); TABLE audit`, "4|0")
	n.want(`SELECT id, moves FROM ledger WHERE id IN (1, 7, 9) ORDER BY 1`, "1|1; 9|0") // this advances the index
	n.want(`SELECT count(*) FROM ledger, odd, large`, "64")
	for range 3 { // a repeated statement gets a kept plan
		inside(`SELECT moves FROM ledger WHERE id = 1`, "0")
		inside(`SELECT moves FROM odd WHERE k = 1`, "1")
	}
	inside(`SELECT id, moves FROM ledger WHERE id IN (1, 7, 9) ORDER BY 1`, "1|0; 7|0")
	inside(`SELECT sum(id), sum(moves) FROM ledger`, "28|2")
	inside(`TABLE audit`, "2|0")
	inside(audit, "2|0")
	inside(`SELECT count(*) FROM large`, "2")
	n.want(`CREATE MATERIALIZED VIEW later AS SELECT sum(moves) FROM third; TABLE later`, "4")
	inside(`TABLE later`, "2")

	n.want(`CREATE OR REPLACE MATERIALIZED VIEW later AS SELECT 2 * sum(moves) FROM third`, "CREATE MATERIALIZED VIEW")
	inside(`TABLE later`, "40001")

	inside(`UPDATE ledger SET moves = moves + 10 WHERE id = 1`, "40001")
	inside(`UPDATE ledger SET moves = moves + 10 WHERE id = 2`, "UPDATE 1")
	inside(`SELECT sum(moves), (SELECT moves FROM total) FROM ledger`, "12|2; materialized views show the writes…")
	if err := n.bus.Trim("entries", 0, 3); err != nil {
		t.Fatal(err)
	}
	inside(`SELECT count(*) FROM entries`, "40001")
	inside(`SELECT count(*) FROM large`, "2;…")
	for _, topic := range n.bus.TopicNames() {
		if doc, _ := n.bus.Doc(fakebus.DataShard, "checkpoint/"+strings.TrimPrefix(topic, "$results/")); strings.Contains(string(doc.Value), `"query":"large"`) {
			_ = n.bus.Trim(topic, 0, 1) // the statement shows whether it has worked
		}
	}
	inside(`SELECT count(*) FROM large`, "40001")
	txn.End()
	if pinned := n.bus.Pins(); pinned != 0 {
		t.Errorf("%d moments are still pinned", pinned)
	}
}

func TestWhatBeginsAMoment(t *testing.T) {
	t.Parallel()
	n, txn := start(t, Limits{}), &Transaction{Repeatable: true}
	defer txn.End()
	inside := func(script, want string) {
		t.Helper()
		n.wantOf(Request{SQL: script, Transaction: txn}, want)
	}
	n.want(`CREATE TABLE r (id int PRIMARY KEY, v int); INSERT INTO r VALUES (1, 0)`, "INSERT 0 1")
	for i, empty := range []string{`SELECT * FROM r LIMIT 0`, `SELECT * FROM r WHERE false`} {
		txn.End()
		inside(empty, "SELECT 0")
		n.want(`UPDATE r SET v = v + 1`, "UPDATE 1")
		inside(`SELECT v FROM r`, fmt.Sprint(i))
	}
	inside(`UPDATE r SET v = 0 WHERE id = 2`, "UPDATE 0")
	inside(`INSERT INTO r VALUES (1, 0) ON CONFLICT DO NOTHING`, "40001")
	inside(`SELECT v FROM r`, "1")
	inside(`INSERT INTO r VALUES (2, 10)`, "INSERT 0 1")
	inside(`SELECT sum(v) FROM r`, "11")
	n.want(`DROP TABLE r; CREATE TABLE r (id int PRIMARY KEY, v int); INSERT INTO r VALUES (1, 0)`, "INSERT 0 1")
	inside(`SELECT v FROM r`, "40001")
	txn.End()
	inside(`SELECT v FROM r`, "0")
	inside(`DROP TABLE r; CREATE TABLE r (v int); SELECT v FROM r`, "SELECT 0")
}

// TestPausedViewStopsOnlyItsReaders also checks what statements and the status say meanwhile.
func TestPausedViewStopsOnlyItsReaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, txn := start(t, Limits{}), &Transaction{Repeatable: true}
		n.want(books, "0|0")
		if err := n.manager.Changes.Pause(t.Context(), "third"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		n.want(move(0)+`; SELECT moves, (SELECT sum(moves) FROM ledger) FROM total`, "2|2")
		n.want(`SELECT sum(moves), (SELECT sum(moves) FROM ledger) FROM third`, `0|2; view "third" lacks the newest changes…`)
		began := time.Now()
		n.want(`TABLE audit`, `0|0; view "third" lacks the newest changes…`)
		if waited := time.Since(began); waited > time.Second {
			t.Errorf("the statement has waited %s for a view that cannot go on", waited)
		}
		n.wantOf(Request{SQL: `SELECT sum(moves) FROM third`, Transaction: txn}, "55000")
		txn.End()

		time.Sleep(time.Minute)
		status, err := n.manager.Status.Get(t.Context(), "audit")
		if err != nil || len(status.Waiting) != 1 || !strings.Contains(status.Waiting[0].Message, `query "third"`) {
			t.Errorf("the reader waits for %+v (%v)", status.Waiting, err)
		}
		if pinned := n.bus.Pins(); pinned != 0 {
			t.Errorf("%d moments are pinned for a paused query", pinned)
		}
		if err := n.manager.Changes.Resume(t.Context(), "third"); err != nil {
			t.Fatal(err)
		}
		n.want(`TABLE audit`, "2|0")
		if gaps, _ := n.gapsOf(); gaps != nil {
			t.Errorf("the view has written %v", gaps)
		}
	})
}

// TestStreamGoesOnWithoutACut: a query without state does not stop when one of its inputs is paused.
func TestStreamGoesOnWithoutACut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE t (id int); CREATE MATERIALIZED VIEW copied AS SELECT id FROM t;
			CREATE MATERIALIZED VIEW twice AS SELECT id FROM t UNION ALL SELECT id FROM copied;
			CREATE MATERIALIZED VIEW positive AS SELECT id FROM twice WHERE id > 0;
			INSERT INTO t VALUES (1); SELECT count(*) FROM positive`, "2")
		if err := n.manager.Changes.Pause(t.Context(), "copied"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		n.want(`INSERT INTO t VALUES (2)`, "INSERT 0 1")
		time.Sleep(4 * time.Second)
		n.want(`SELECT count(*) FROM positive`, `3; view "copied" lacks the newest changes…`)
		n.want(`SELECT count(*) FROM twice`, `3; view "copied" lacks the newest changes…`)
		if err := n.manager.Changes.Resume(t.Context(), "copied"); err != nil {
			t.Fatal(err)
		}
		n.want(`SELECT count(*), (SELECT count(*) FROM t) FROM twice`, "4|2")
	})
}

func TestViewsThatAreOutOfStepGetAWarning(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (at timestamptz); CREATE TABLE u (id int); INSERT INTO t VALUES ('2999-01-01');
		CREATE MATERIALIZED VIEW future AS SELECT count(*) AS n FROM t WHERE at > now();
		CREATE MATERIALIZED VIEW doubled AS SELECT 2 * n AS n FROM future; TABLE doubled`, "2")
	const warning = `"t" is read both through query "future" and without it…`
	n.want(`SELECT n, (SELECT count(*) FROM t) FROM doubled`, "2|1; "+warning)
	n.want(`CREATE MATERIALIZED VIEW v AS SELECT n, (SELECT count(*) FROM t) FROM doubled`,
		"CREATE MATERIALIZED VIEW; "+warning)
	txn := &Transaction{Repeatable: true}
	defer txn.End()
	n.wantOf(Request{SQL: `SELECT count(*) FROM t; TABLE doubled`, Transaction: txn}, "2; "+warning)
	n.want(`SELECT future.n, doubled.n, (SELECT count(*) FROM u) FROM future, doubled`, "1|2|0")
}

// TestViewsGetMomentsAfterAnUpgrade: views with the checkpoints of release 0.5, which has no moments, need no rebuild.
func TestViewsGetMomentsAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, nil)
	old := newNode(t, b, Limits{}, func(c *manage.ManagerConfig) { c.Moments = nil })
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- old.manager.Run(ctx) }()
	old.want(books+";"+move(0)+"; TABLE audit", "2|0")
	stop()
	<-done
	for _, doc := range old.bus.Stored(fakebus.DataShard, "checkpoint/") {
		if strings.Contains(string(doc.Value), `"whole"`) {
			t.Errorf("before the upgrade, a checkpoint is %s", doc.Value)
		}
	}

	n := newNode(t, b, Limits{})
	n.run()
	n.want(move(1)+"; TABLE audit", "4|0")
	txn := &Transaction{Repeatable: true}
	defer txn.End()
	n.wantOf(Request{SQL: `SELECT 1`, Transaction: txn}, "1")
	n.want(move(2)+"; TABLE audit", "6|0")
	n.wantOf(Request{SQL: `TABLE audit`, Transaction: txn}, "4|0")
}
