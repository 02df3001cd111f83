package statements

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/manage/change"
	"leat/queries/results/view"
	"leat/queries/sql"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
)

// follower has the rows of a subscription in SQL, and those of one to the view itself, as HTTP has it.
type follower struct {
	cursor *Cursor
	view   *view.Subscription
}

func (n *node) follow(offset string) follower {
	n.t.Helper()
	argument := ""
	if offset != "" {
		argument = ", '" + offset + "'"
	}
	parsed, err := sql.Parse("SELECT * FROM subscribe(v" + argument + ")")
	if err != nil {
		n.t.Fatal(err)
	}
	f := follower{cursor: n.Open(n.t.Context(), Request{Settings: settings.New("ada", "leat", 1)}, &Prepared{Statement: parsed[0]})}
	n.t.Cleanup(f.cursor.Close)
	if f.view, err = n.manager.Views.FollowView(n.t.Context(), "v", view.Order{}, offset); view.IsGone(err) {
		f.view = nil
	} else if err != nil {
		n.t.Fatal(err)
	}
	return f
}

// next reads what both subscriptions have, and returns for each whether it "continues" or has "ended".
func (f follower) next(t testing.TB) string {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	var err error
	for err == nil {
		_, _, err = f.cursor.Fetch(ctx, 100, rowStream(func() {}))
	}
	outcomes := []string{"continues", "continues"}
	if hasState(err, sqlstate.ObjectNotInPrerequisiteState) {
		outcomes[0] = "ended"
	} else if ctx.Err() == nil {
		outcomes[0] = err.Error()
	}
	if f.view != nil {
		err = f.view.Next(t.Context(), func(view.Change) error { return nil })
	}
	if f.view == nil || view.IsGone(err) {
		outcomes[1] = "ended"
	} else if err != nil {
		outcomes[1] = err.Error()
	}
	return strings.Join(outcomes, " ")
}

// TestSubscriptionsAfterAChange: a subscription ends unless the view still has its columns, whether it was open during
// the change or is resumed afterwards. Each outcome names that in SQL, and then that without SQL.
func TestSubscriptionsAfterAChange(t *testing.T) {
	t.Parallel()
	const (
		totals  = "SELECT k, %s FROM s GROUP BY k"
		windows = "SELECT k, window_start, %s FROM tumble(s, at, interval '1 s') GROUP BY k, window_start"
		total   = "sum(n) AS total"
	)
	for _, c := range []struct{ change, text, columns, open, resumed, fresh string }{
		{"edit", totals, "sum(n) AS revenue", "ended ended", "ended ended", "continues continues"},
		{"edit", totals, "sum(n)::text AS total", "ended continues", "continues continues", "continues continues"},
		{"edit", totals, total + ", sum(n) + 1 AS more", "continues continues", "continues continues", "continues continues"},
		{"edit", totals, "sum(n) + 0 AS total", "continues continues", "continues continues", "continues continues"},
		{"edit", windows, "sum(n) AS revenue", "ended ended", "ended ended", "continues continues"},
		{"edit", windows, total + ", sum(n) + 1 AS more", "continues continues", "continues continues", "continues continues"},
		{"rebuild", totals, total, "ended ended", "ended ended", "continues continues"},
		{"rebuild", windows, "sum(n) AS revenue", "ended ended", "ended ended", "continues continues"},
		{"replace", totals, "sum(n) AS revenue", "ended ended", "ended ended", "continues continues"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, Limits{})
			n.want(`CREATE TABLE s (k int, n int, at timestamptz) WITH (event_time = 'at');
				INSERT INTO s VALUES (1, 1, '2030-01-01'), (2, 2, '2030-01-01'), (1, 3, '2030-01-02')`, "INSERT 0 3")
			n.want("CREATE MATERIALIZED VIEW v AS "+fmt.Sprintf(c.text, total)+"; SELECT count(*) FROM v", "2")
			open := n.follow("")
			open.next(t)
			offset, changed := open.view.Offset(), fmt.Sprintf(c.text, c.columns)
			spec := fmt.Appendf(nil, `{"name":"v","sql":%q}`, changed)
			var warnings []string
			var err error
			switch c.change {
			case "edit":
				var edit change.Changed
				edit, err = n.manager.Changes.Change(t.Context(), change.ByEdit, spec)
				warnings = edit.Warnings
			case "rebuild":
				_, err = n.manager.Changes.Change(t.Context(), change.ByRebuild, spec)
			default:
				_, err = n.Run(t.Context(), Request{SQL: "DROP MATERIALIZED VIEW v; CREATE MATERIALIZED VIEW v AS " + changed})
			}
			if err != nil || strings.Contains(fmt.Sprint(warnings), "state=replace") != (c.change == "edit" && c.text == windows) {
				t.Fatalf("%s to %s: warnings %q, error %v", c.change, changed, warnings, err)
			}
			time.Sleep(5 * time.Second) // of the bubble
			n.want(`INSERT INTO s VALUES (1, 4, '2030-01-03')`, "INSERT 0 1")
			time.Sleep(5 * time.Second)
			got := []string{open.next(t), n.follow(offset).next(t), n.follow("").next(t)}
			if c.change == "replace" { // the open cursor may have found no view at all
				got[0] = strings.Replace(got[0], `SQLSTATE 42704: there is no query "v"`, "ended", 1)
			}
			if want := []string{c.open, c.resumed, c.fresh}; fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s to %s: open, resumed and new subscriptions are %q, want %q", c.change, changed, got, want)
			}
		})
	}
}

func TestSubscriptionIgnoresColumnsThatItDoesNotRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE s (k int); INSERT INTO s VALUES (1);
			CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM s GROUP BY k; TABLE v`, "1|1")
		parsed, err := sql.Parse("SELECT k FROM subscribe(v) WHERE k > 0 LIMIT 3")
		if err != nil {
			t.Fatal(err)
		}
		ended, r := make(chan error), Request{Settings: settings.New("ada", "leat", 1)}
		go func() {
			ended <- n.ExecutePrepared(t.Context(), r, &Prepared{Statement: parsed[0]}, rowStream(func() {}))
		}()
		time.Sleep(time.Second) // of the bubble
		_, err = n.manager.Changes.Change(t.Context(), change.ByEdit, []byte(`{"name":"v","sql":"SELECT k, count(*) AS m FROM s GROUP BY k"}`))
		n.want(`INSERT INTO s VALUES (2), (3)`, "INSERT 0 2")
		if failure := <-ended; err != nil || failure != nil {
			t.Errorf("the edit returns %v, and the subscription %v", err, failure)
		}
	})
}
