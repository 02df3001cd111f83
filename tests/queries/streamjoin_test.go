package queries

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/queries/manage"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/stored/catalogue"
)

// pairedSides joins the records of topic "in" that have the field l with those that have the field r.
const (
	pairedSide  = `{"topic":"in","event_time":"t","max_out_of_orderness":100,"filter":`
	pairedSides = `"join":{"on":[["k","k"]],"window":{"within":5},"left":` + pairedSide + `"has(l)"},"right":` +
		pairedSide + `"has(r)"}}`
	pairedKeys   = pairedSides + `,"select":{"k":"left.k"}`
	pairedCounts = pairedSides + `,"aggregate":{"n":"count()"},"window":{"tumbling":1000},"select":{"n":"n"}`
	emitChanges  = `,"emit":"changes"`
)

// pairAt returns a record that matches itself in the join.
func pairAt(t int) string { return fmt.Sprintf(`{"t":%d,"k":%[1]d,"l":1,"r":1}`, t) }

func wantJoins(t *testing.T, m *managed, want string) {
	t.Helper()
	synctest.Wait()
	if got, _ := json.Marshal(m.status("q").Joins); string(got) != want {
		t.Errorf("joins = %s, want %s", got, want)
	}
}

// TestPairsNeedNoWatermark: an empty partition holds back neither the pairs nor the counts, however large the state is.
func TestPairsNeedNoWatermark(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a","l":1}`, `{"t":1,"l":1}`, `{"t":1,"k":"b","r":1}`}, nil)
		m := startManager(t, b, "one")
		m.create(named("q", pairedKeys+emitChanges))
		wantJoins(t, m, `[{"step":"join","unmatched_left":2,"unmatched_right":1}]`)
		m.stop()
		m = startManager(t, b, "two", func(c *manage.ManagerConfig) { c.Options.LeadBytes = 1 })
		defer m.stop()
		querytest.Append(t, b, 0, `{"t":2,"k":"a","r":1}`)
		m.wantResults(`{"k":"a"}`)
		wantJoins(t, m, `[{"step":"join","unmatched_left":1,"unmatched_right":1}]`)
		if m.status("q").Changes {
			t.Error("pairs are reported as changes, and not as appended rows")
		}
	})
}

// TestReaderOfPairs: a pair that follows a newer one is not late for a query that reads the results.
func TestReaderOfPairs(t *testing.T) {
	t.Parallel()
	for name, writer := range map[string]string{
		"join":  pairedKeys + emitChanges,
		"stage": `"with":{"s":{` + pairedKeys + emitChanges + `}},"source":{"query":"s"}`,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, nil)
				m := startManager(t, b, "one")
				defer m.stop()
				m.create(named("w", writer))
				m.create(named("q", `"source":{"query":"w"},"window":{"tumbling":10},"aggregate":{"k":"collect_set(k)"},`+
					`"select":{"k":"k"}`))
				for _, at := range []int{1, 55, 2, 500} {
					querytest.Append(t, b, 0, pairAt(at))
					time.Sleep(10 * time.Second)
				}
				m.wantResults(`{"k":[1,2]}`, `{"k":[55]}`)
			})
		})
	}
}

// TestEditOfPairs: the two kinds of joins store their rows differently, so only a rebuild switches between them.
func TestEditOfPairs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		from, to string
		ordered  bool
		keeps    bool
	}{
		{from: ``, to: emitChanges},
		{from: ``, to: emitChanges, ordered: true},
		{from: emitChanges, to: ``},
		{from: emitChanges, to: emitChanges + `,"filter":"left.k != 7"`, keeps: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := startManager(t, querytest.Bus(t, []string{pairAt(1)}), "one")
			defer m.stop()
			if c.ordered {
				m.storeSpec(orderedJoins, named("q", pairedKeys+c.from))
			} else {
				m.create(named("q", pairedKeys+c.from))
			}
			if _, err := m.edit(named("q", pairedKeys+c.to)); c.keeps && err != nil ||
				!c.keeps && fault.KindOf(err) != fault.Conflict {
				t.Errorf("%+v: %v", c, err)
			}
		})
	}
}

var orderedJoins = catalogue.NewStamp(plan.Semantics{Choices: plan.Choices{OrderedJoins: true}})

// TestOrderedJoins: a query with Choices.OrderedJoins keeps its ordered join until it is rebuilt.
func TestOrderedJoins(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{pairAt(1), pairAt(200)}), "one")
		defer m.stop()
		text := named("q", pairedCounts+emitChanges)
		m.storeSpec(orderedJoins, text)
		m.wantResults(`{"n":1}`)
		wantJoins(t, m, `null`)
		if _, err := m.rebuild(text); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := m.tableOf("q"); !slices.Equal(got, []string{`{"n":2}`}) {
			t.Errorf("after the rebuild: %s", strings.Join(got, " "))
		}
	})
}

// TestOpenWindowsAfterPairs: the temporary job of OpenWindows restores the state of the join too.
func TestOpenWindowsAfterPairs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{pairAt(1), `{"t":1,"k":"a","l":1}`}), "one")
		defer m.stop()
		m.create(named("q", strings.Replace(pairedCounts, `"on"`, `"type":"left","on"`, 1)+emitChanges))
		m.wantResults(`{"n":1}`)
		if open, err := m.Previews.OpenWindows(t.Context(), "q", 10); err != nil || fmt.Sprintf("%s", open.Rows) != `[{"n":2}]` {
			t.Errorf("open rows = %s, %v", open.Rows, err)
		}
	})
}
