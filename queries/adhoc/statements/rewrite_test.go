package statements

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
)

const editedGroups = `CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT k, %s FROM s GROUP BY k %s`

// withGroups starts a node with the running groups "v", and the view "total" that reads them.
func withGroups(t *testing.T) *node {
	n := start(t, Limits{})
	n.want(`CREATE TABLE s (k int, n int); INSERT INTO s VALUES (1, 1), (2, 2);`+
		fmt.Sprintf(editedGroups, "sum(n) AS a", "")+`; SELECT sum(a) FROM v`, "3")
	return n
}

// TestReadsWaitForTheRowsOfAnEdit: the job writes its groups again long after the edit has been answered.
func TestReadsWaitForTheRowsOfAnEdit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ columns, having, read, want string }{
		{"sum(n) AS b", "", `SELECT sum(b) FROM v`, "3"},
		{"sum(n) AS b", "", `SELECT b FROM v WHERE k = 2`, "2"},
		{"10 * sum(n) AS a", "", `SELECT sum(a) FROM v`, "30"},
		{"sum(n) AS a", "HAVING sum(n) > 1", `SELECT count(*) FROM v`, "1"},
		{"sum(n) + 0 AS a", "", `SELECT sum(a) FROM v`, "3"}, // no row differs
	} {
		synctest.Test(t, func(t *testing.T) {
			n := withGroups(t)
			release := n.holdCommits()
			n.wantRebuilt(fmt.Sprintf(editedGroups, c.columns, c.having), "CREATE MATERIALIZED VIEW; the rows of the view…")
			short, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if row, err := n.manager.Views.View(short, "v", []string{"2"}, nil); fault.CodeOf(err) != "view_behind" {
				t.Errorf("the view has %s (%v) before the rewrite", row, err)
			}
			var reader sync.WaitGroup
			reader.Go(func() { n.wantOf(Request{SQL: c.read, Timeout: time.Hour}, c.want) })
			time.Sleep(time.Minute) // of the bubble
			release()
			reader.Wait()
			if _, err := n.manager.Views.View(t.Context(), "v", []string{"2"}, nil); err != nil {
				t.Error(err)
			}
		})
	}
}

// holdCommits blocks the transactions of jobs until release is called.
func (n *node) holdCommits() (release func()) {
	released := make(chan struct{})
	n.bus.held.Store(&released)
	release = sync.OnceFunc(func() { close(released) })
	n.t.Cleanup(release)
	return release
}

// TestReadsDuringEdits: each read has the rows and the columns of one definition, also through another view.
func TestReadsDuringEdits(t *testing.T) {
	t.Parallel()
	n := withGroups(t)
	n.want(`INSERT INTO s SELECT i, 1 FROM generate_series(3, 50) i;
		CREATE MATERIALIZED VIEW total AS SELECT min(a) AS least, max(a) AS most FROM v; TABLE total`, "1|2")
	ctx, stop := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	for _, statement := range []string{
		`SELECT max(a) - min(a) FROM v`, `SELECT most - least FROM total`, `SELECT most - a FROM total, v WHERE k = 1`,
	} {
		readers.Go(func() {
			for ctx.Err() == nil {
				if got, err := n.outcome(t.Context(), Request{SQL: statement}); got != "1" {
					t.Errorf("%s: %s (%v)", statement, got, err)
					return
				}
			}
		})
	}
	for i := range 5 {
		n.wantRebuilt(fmt.Sprintf(editedGroups+"; TABLE total", fmt.Sprintf("sum(n) + %d0 AS a", i+1), ""),
			fmt.Sprintf("%d1|%[1]d2", i+1))
	}
	stop()
	readers.Wait()
}

// TestChangeOfPausedGroups: they are replaced if their records exist. Otherwise they are edited, and cannot be read.
func TestChangeOfPausedGroups(t *testing.T) {
	t.Parallel()
	for _, expired := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := withGroups(t)
			if err := n.manager.Changes.Pause(t.Context(), "v"); err != nil {
				t.Fatal(err)
			}
			change, read := fmt.Sprintf(editedGroups, "10 * sum(n) AS b", ""), `SELECT sum(b) FROM v`
			if expired {
				n.trim("s")
				n.wantRebuilt(change, "CREATE MATERIALIZED VIEW; the rows of the view…")
				n.wantNamed(Request{SQL: read}, "55000", "before its last edit, because its query is paused")
				if err := n.manager.Changes.Resume(t.Context(), "v"); err != nil {
					t.Fatal(err)
				}
			} else {
				n.wantRebuilt(change, "CREATE MATERIALIZED VIEW…", "v")
			}
			if got, err := n.outcome(t.Context(), Request{SQL: read}); !strings.HasPrefix(got, "30") {
				t.Errorf("expired %v: %s (%v)", expired, got, err)
			}
		})
	}
}

// TestEditEndsAMoment: the rows that a view had at the moment of a transaction do not fit its new columns.
func TestEditEndsAMoment(t *testing.T) {
	t.Parallel()
	n, txn := withGroups(t), &Transaction{Repeatable: true}
	defer txn.End()
	n.wantOf(Request{SQL: `SELECT sum(a) FROM v`, Transaction: txn}, "3")
	n.wantRebuilt(fmt.Sprintf(editedGroups, "sum(n) AS b", ""), "CREATE MATERIALIZED VIEW")
	n.wantOf(Request{SQL: `SELECT sum(b) FROM v`, Transaction: txn}, "40001")
	txn.End()
	n.wantOf(Request{SQL: `SELECT sum(b) FROM v`, Transaction: txn}, "3")
}
