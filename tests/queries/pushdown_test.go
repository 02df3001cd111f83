package queries

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/results/view"
	"leat/queries/stored/catalogue"
)

// joinOfThree returns a query over the tables a, b and c. first and second are further fields of its two joins.
func joinOfThree(name, first, second, filter string) string {
	table := func(topic string) string { return `{"topic":"` + topic + `","table":true}` }
	if !strings.Contains(first, `"on"`) {
		first += `"on":[["k","k"]],`
	}
	if !strings.Contains(second, `"on"`) {
		second += `"on":[["left.j","k"]],`
	}
	return fmt.Sprintf(`{"name":%q,"join":[{%s"left":%s,"right":%s},{%s"as":"c","right":%s}],"filter":%q,`+
		`"select":{"a":"left.key()","text":"left.text"}}`, name, first, table("a"), table("b"), second, table("c"), filter)
}

func tablesABC(t *testing.T) *fakebus.Bus {
	b := fakebus.New()
	for _, topic := range []string{"a", "b", "c"} {
		if err := b.CreateTopic(topic, 1); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// pushed returns the pushed filters in the plan of a query.
func (m *managed) pushed(name string) string {
	m.t.Helper()
	text, err := m.Status.Plan(m.t.Context(), name, "text")
	if err != nil {
		m.t.Fatal(err)
	}
	var found []string
	for line := range strings.Lines(string(text)) {
		if _, condition, is := strings.Cut(line, "pushed_filter: "); is {
			found = append(found, strings.TrimSpace(condition))
		}
	}
	return strings.Join(found, "; ")
}

var keepsFilters = catalogue.NewStamp(plan.Semantics{Choices: plan.Choices{KeepsFilters: true}})

// TestPushedFilters checks which conjuncts are pushed, and compares each query with one that pushes none.
func TestPushedFilters(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const all = "left.x == 1 and right.x != 1 and c.x > 0"
	seed := testenv.Seed(t)
	for _, c := range []struct{ first, second, filter, pushed string }{
		{"", "", all, "left.x == 1; right.x != 1; c.x > 0"},
		{"", "", "left.x > 0 and right.x == 1 and left.j == 1", "left.x > 0 and left.j == 1"},
		{"", "", "left.x == c.x and has(right.x) and left.p and c.x > 0", "left.p; has(right.x)"},
		{"", "", "left.x == 1 and right.x / c.x > 0 and left.j == 1", "left.x == 1"},
		{"", "", "left.x == 1 or right.x == 1", ""},
		{"", "", "right != nil and c.key() != '1'", `c.key() != "1"`},
		{`"type":"left",`, "", "left.x == 1 and right.x == nil and c.x == 1", "left.x == 1; c.x == 1"},
		{`"type":"right",`, `"type":"left","on":[["right.j","k"]],`, "left.x == nil and right.x == 1 and c.x == nil", "right.x == 1"},
		{`"type":"full",`, "", "left.x == nil and right.x == nil and c.x == 1", "c.x == 1"},
		{"", `"type":"right",`, "left.x == nil and right.x == nil and c.x == 1", "c.x == 1"},
		{"", `"type":"semi",`, "left.x == 1 and right.x == 1", "left.x == 1; right.x == 1"},
		{`"type":"anti","filter":"left.j == right.j",`, "", "left.x == 1 and c.x == 1", "left.x == 1; c.x == 1"},
		{`"filter":"left.x < right.x",`, "", all, "c.x > 0"},
		{"", `"on":[["abs(left.x)","k"]],`, all, "c.x > 0"},
		{`"on":[["k","abs(x)"]],`, "", "right.j == 1", "right.j == 1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, random := tablesABC(t), rand.New(rand.NewPCG(seed, 0))
			m := startManager(t, b, "one")
			defer func() { m.stop() }()
			m.storeSpec(keepsFilters, joinOfThree("q", c.first, c.second, c.filter))
			m.create(joinOfThree("new", c.first, c.second, c.filter))
			if got, old := m.pushed("new"), m.pushed("q"); got != c.pushed || old != "" {
				t.Errorf("%+v: pushed %q, and %q with KeepsFilters", c, got, old)
			}
			for round := range 12 {
				writeRandomRows(t, b, random, []string{"a", "b", "c"}[round%3])
				time.Sleep(time.Second)
				if round == 6 {
					m.stop()
					m = startManager(t, b, "two")
				}
				if got, want := m.outcome("new"), m.outcome("q"); !slices.Equal(got, want) {
					t.Fatalf("%+v, round %d:\n%q, want\n%q", c, round, got, want)
				}
			}
		})
	}
}

// writeRandomRows writes or deletes some rows. Their fields have values of several kinds, and a few keys are too long.
func writeRandomRows(t *testing.T, b *fakebus.Bus, random *rand.Rand, topic string) {
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	var block log.Block
	for _, id := range random.Perm(16)[:8] {
		k := pick("0", "1", "2", "null")
		if random.IntN(40) == 0 {
			k = `"` + strings.Repeat("k", 70_000) + `"`
		}
		row := fmt.Sprintf(`{"k":%s,"j":%s,%s"p":%s,"text":"%040d"}`, k, pick("0", "1", "2"),
			pick("", `"x":null,`, `"x":0,`, `"x":1,`, `"x":1,`, `"x":2,`, `"x":"a",`), pick("true", "false", "null", "1"),
			random.Int())
		block.Add(fmt.Append(nil, id), []byte(pick(row, row, row, "")))
	}
	if err := b.AppendBlock(topic, 0, block); err != nil {
		t.Fatal(err)
	}
}

// outcome returns the rows of the view of a query and the reasons of its dead letters, sorted.
func (m *managed) outcome(name string) (list []string) {
	m.t.Helper()
	synctest.Wait()
	page, err := m.Views.ViewInOrder(m.t.Context(), name, view.Order{Limit: view.MaxRows})
	if err != nil {
		m.t.Fatal(err)
	}
	for _, row := range page.Rows {
		list = append(list, string(row))
	}
	dead, err := fetchtest.DeadLetters(m.Logs, name, 0, 10_000)
	if err != nil {
		m.t.Fatal(err)
	}
	for _, text := range dead.Rows {
		var letter struct{ Reason string }
		if err := json.Unmarshal(text, &letter); err != nil || letter.Reason == "" {
			m.t.Fatal(string(text), err)
		}
		list = append(list, letter.Reason)
	}
	slices.Sort(list)
	return list
}

// TestPushedFiltersAndUpgrades: a query with Choices.KeepsFilters has all rows in the state of its join. So it pushes
// nothing until it is rebuilt. A filter is never edited in place.
func TestPushedFiltersAndUpgrades(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := tablesABC(t)
		m := startManager(t, b, "one")
		defer m.stop()
		m.storeSpec(keepsFilters, joinOfThree("q", "", "", "left.x == 1"))
		if got := m.pushed("q"); got != "" {
			t.Errorf("after the upgrade: %s", got)
		}
		if _, _, _, err := m.Changes.Rebuild(t.Context(), []byte(joinOfThree("q", "", "", "left.x == 2"))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := m.pushed("q"); got != "left.x == 2" {
			t.Errorf("after a rebuild: %q", got)
		}
		_, _, _, err := m.Changes.Edit(t.Context(), []byte(joinOfThree("q", "", "", "left.x == 3")))
		if err == nil || !strings.Contains(err.Error(), "state=replace") {
			t.Errorf("edit of the filter: %v", err)
		}
	})
}
