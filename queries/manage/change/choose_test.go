package change_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors"
	"leat/internal/fault"
	"leat/internal/loss"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/results/view"
)

// node is a manager whose topic "in" has three sales.
type node struct {
	*manage.Manager
	t   *testing.T
	bus *fakebus.Bus
}

func withNode(t *testing.T, name string, test func(n node)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"t":1000,"k":"a","v":10}`, `{"t":2000,"k":"a","v":14}`, `{"t":61000,"k":"b","v":1}`})
			m := manage.NewManager(manage.ManagerConfig{
				Topics: b, Docs: b, Moments: b, Sinks: b.Sinks(), SinkKinds: connectors.SinkKinds(),
				Clock: querytest.BubbleClock{}, Owner: "one",
			})
			ctx, stop := context.WithCancel(t.Context())
			done := make(chan error)
			go func() { done <- m.Run(ctx) }()
			defer func() {
				stop()
				if err := <-done; err != nil {
					t.Error(err)
				}
			}()
			test(node{m, t, b})
		})
	})
}

func specOf(name, members string) []byte { return []byte(`{"name":"` + name + `",` + members + `}`) }

// settle lets the queries finish their work. The clock is that of the bubble.
func settle() { time.Sleep(10 * time.Second) }

func (n node) create(name, members string) {
	n.t.Helper()
	if _, _, _, err := n.Changes.Create(n.t.Context(), specOf(name, members)); err != nil {
		n.t.Fatal(err)
	}
	settle()
}

func (n node) view(name string) (rows []string) {
	n.t.Helper()
	page, err := n.Views.ViewInOrder(n.t.Context(), name, view.Order{Limit: 100})
	if err != nil {
		n.t.Fatal(err)
	}
	for _, row := range page.Rows {
		rows = append(rows, string(row))
	}
	slices.Sort(rows)
	return rows
}

// wantFreshRun checks that the view of "q" is that of a new query with the same members.
func (n node) wantFreshRun(members string) {
	n.t.Helper()
	settle()
	n.create("fresh", members)
	if got, want := n.view("q"), n.view("fresh"); !slices.Equal(got, want) || want == nil {
		n.t.Errorf("the view has %s, and a fresh run %s", got, want)
	}
}

const (
	groups  = `"source":{"topic":"in"},"group_by":["k"],"emit":"changes","max_disk_bytes":"1GiB",`
	total   = groups + `"aggregate":{"total":"sum(v)"}`
	counted = groups + `"aggregate":{"total":"sum(v)","n":"count()"}`
	minutes = `"source":{"topic":"in","event_time":"t","max_out_of_orderness":0},"window":{"tumbling":"1m"},` +
		`"aggregate":{"total":"sum(v)"}`
	totalInSQL = `"sql":"SELECT k, sum(v) AS total FROM \"in\" GROUP BY k"`
)

// TestChoose: the cheapest method gives the view of a fresh run, and its dry run names it.
func TestChoose(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		from, to string
		want     change.Method
	}{
		"same spec":         {total, " " + total, change.Unchanged},
		"limit":             {total, strings.Replace(total, "1GiB", "2GiB", 1), change.ByEdit},
		"sink":              {total, total + `,"sink":{"topic":"out"}`, change.ByEdit},
		"select":            {total, total + `,"select":{"k":"k","twice":"2 * total"}`, change.ByEdit},
		"having":            {total, total + `,"having":"total > 5"`, change.ByEdit},
		"removed aggregate": {counted, total, change.ByEdit},
		"added aggregate":   {total, counted, change.ByReplace},
		"other aggregate":   {total, strings.Replace(total, "sum(v)", "sum(2 * v)", 1), change.ByReplace},
		"filter":            {total, total + `,"filter":"v > 10"`, change.ByReplace},
		"key":               {total, strings.Replace(total, `["k"]`, `["v"]`, 1), change.ByReplace},
		"select of windows": {minutes, minutes + `,"select":{"twice":"2 * total"}`, change.ByReplace},
		"condition in SQL":  {totalInSQL, strings.Replace(totalInSQL, "GROUP", "WHERE v > 10 GROUP", 1), change.ByReplace},
		"having in SQL":     {totalInSQL, strings.Replace(totalInSQL, "BY k", "BY k HAVING sum(v) > 5", 1), change.ByEdit},
	} {
		withNode(t, name, func(n node) {
			n.create("q", c.from)
			a, _, err := n.Changes.Assess(n.t.Context(), change.Cheapest, specOf("q", c.to))
			if err != nil || a.Method != c.want || a.Refusal != nil || (a.Unchecked != "") != (c.want == change.ByReplace) {
				n.t.Errorf("the dry run has %+v, %v; want the method %q", a, err, c.want)
			}
			if got, err := n.Changes.Change(n.t.Context(), change.Cheapest, specOf("q", c.to)); err != nil || got.Method != c.want {
				n.t.Fatalf("got %+v, %v; want the method %q", got, err, c.want)
			}
			querytest.Append(n.t, n.bus, 0, `{"t":62000,"k":"a","v":36}`)
			n.wantFreshRun(c.to)
		})
	}
}

// TestChangesInARow: a change that directly follows another one waits for its switch, or takes its place.
func TestChangesInARow(t *testing.T) {
	t.Parallel()
	for _, pause := range []time.Duration{0, 30 * time.Millisecond, 300 * time.Millisecond} {
		withNode(t, pause.String(), func(n node) {
			n.create("q", total)
			last := counted + `,"filter":"v > 1"`
			for _, members := range []string{counted, total, total + `,"filter":"v > 10"`, last} {
				if _, err := n.Changes.Change(n.t.Context(), change.Cheapest, specOf("q", members)); err != nil {
					n.t.Fatal(err)
				}
				time.Sleep(pause)
			}
			n.wantFreshRun(last)
		})
	}
}

// TestCancelledReplacement: a caller that waits for its replacement learns that another one has cancelled it.
func TestCancelledReplacement(t *testing.T) {
	t.Parallel()
	withNode(t, "old spec", func(n node) {
		n.create("q", total)
		n.create("reader", `"source":{"query":"q"},"sink":{"topic":"out"}`)
		if _, err := n.Changes.Change(n.t.Context(), change.Cheapest, specOf("q", counted)); err != nil {
			n.t.Fatal(err)
		}
		if err := n.Changes.Pause(n.t.Context(), "reader"); err != nil { // so that the replacement waits
			n.t.Fatal(err)
		}
		time.AfterFunc(time.Second, func() {
			if _, err := n.Changes.Change(n.t.Context(), change.Cheapest, specOf("q", total)); err != nil {
				n.t.Error(err)
			}
		})
		if _, err := n.Changes.AwaitReplacement(n.t.Context(), "q"); fault.CodeOf(err) != "not_replaceable" {
			n.t.Errorf("got %v", err)
		}
	})
}

// TestCallsThatWouldLoseATotal: no call computes a total again from a part of its records, unless it has consent.
func TestCallsThatWouldLoseATotal(t *testing.T) {
	t.Parallel()
	by := func(how change.Method) func(context.Context, node) error {
		return func(ctx context.Context, n node) error {
			_, err := n.Changes.Change(ctx, how, specOf("q", counted))
			return err
		}
	}
	for name, call := range map[string]func(context.Context, node) error{
		"cheapest": by(change.Cheapest), "replace": by(change.ByReplace), "rebuild": by(change.ByRebuild),
		"restart": func(ctx context.Context, n node) error { return n.Changes.Restart(ctx, "q") },
		"redefine": func(ctx context.Context, n node) error {
			_, err := n.Changes.Redefine(ctx, change.Redefinition{Name: "q", Spec: specOf("q", counted)})
			return err
		},
	} {
		withNode(t, name, func(n node) {
			n.create("q", total)
			if err := n.bus.Trim("in", 0, 1); err != nil {
				n.t.Fatal(err)
			}
			for _, consent := range []bool{false, true} {
				err := call(loss.WithConsent(n.t.Context(), consent), n)
				settle()
				want := map[bool]string{false: `"total":24`, true: `"total":14`}[consent]
				if got := n.view("q"); (fault.CodeOf(err) == loss.CodeRows) == consent || !strings.Contains(got[0], want) {
					n.t.Errorf("with consent %t: %s, %v; want %s", consent, got, err, want)
				}
			}
		})
	}
}

// TestLimitForTheFuture: a replacement that adds max_ahead does not inherit a watermark from the future.
func TestLimitForTheFuture(t *testing.T) {
	t.Parallel()
	withNode(t, "windows", func(n node) {
		querytest.Append(n.t, n.bus, 0, `{"t":"2100-01-01T00:00:00Z","v":5}`)
		n.create("q", minutes)
		limited := strings.Replace(minutes, `"event_time"`, `"max_ahead":"1h","event_time"`, 1)
		if _, err := n.Changes.Change(n.t.Context(), change.Cheapest, specOf("q", limited)); err != nil {
			n.t.Fatal(err)
		}
		settle()
		querytest.Append(n.t, n.bus, 0, `{"t":62000,"v":2}`, `{"t":130000,"v":3}`)
		n.wantFreshRun(limited)
	})
}
