package plan

import (
	"strings"
	"testing"

	"leat/codecs"
	"leat/connectors"
	"leat/queries/plan/statecompat"
)

// inSQL returns the members of a spec with a statement over the streams o and p.
func inSQL(statement string) string {
	const columns = `"columns":{"k":"text","a":"integer","b":"integer","t":"timestamptz"},"event_time":"t"`
	return `"tables":{"o":{"topic":"orders",` + columns + `},"p":{"topic":"prices",` + columns + `}},"sql":` +
		string(codecs.AppendJSONString(nil, statement))
}

// editOf returns the changes of an edit that replaces texts in the members of a spec. They are pairs of old and new.
func editOf(t *testing.T, members string, texts ...string) statecompat.Changes {
	t.Helper()
	edited := strings.NewReplacer(texts...).Replace(members)
	if edited == members {
		t.Fatalf("%s has no %q", members, texts[0])
	}
	old := compileStateful(t, members, nil)
	text := tablesOfKeys.Replace(`{"name":"q",` + edited + `}`)
	names := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds(), Columns: old.Columns()}
	names.SQLTables = old.SQLPins()
	next, problems := names.CompileEdit(t.Context(), []byte(text), old, 1)
	if next == nil {
		t.Errorf("%s: %s", edited, problems)
		return statecompat.Changes{{}}
	}
	return Compare(old, next, false)
}

const always, unread, never = "exact", "exact without readers", "not exact"

// exactCase replaces old by next in the members of a spec.
type exactCase struct{ want, members, old, next string }

func checkExactness(t *testing.T, cases []exactCase) {
	for _, c := range cases {
		changes, got := editOf(t, c.members, c.old, c.next), never
		if changes.IsExact(true) {
			got = always
		} else if changes.IsExact(false) {
			got = unread
		}
		if got != c.want {
			t.Errorf("%s\nwith %s for %s is %s, want %s: %+v", c.members, c.next, c.old, got, c.want, changes)
		}
	}
}

func TestExactEdits(t *testing.T) {
	t.Parallel()
	const (
		source   = `"source":{"topic":"orders","event_time":"t","idle_timeout":"1m"}`
		filtered = source + `,"filter":"a > 1","select":{"a":"a"}`
		running  = source + `,"filter":"a > 1","group_by":["k"],"aggregate":{"n":"count()","s":"sum(a)"},` +
			`"emit":{"changes":{"every":"1s"}},"max_state_bytes":1000000`
		ranked   = running + `,"top":{"by":"-n","n":3}`
		expiring = running + `,"ttl":"1h"`
		windows  = source + `,"filter":"a > 1","group_by":["k"],"window":{"tumbling":"1h"},"aggregate":{"n":"count()"},` +
			`"having":"n > 1","select":{"m":"n + 1"}`
		staged = `"with":{"big":{` + source + `,"select":{"k":"k","a":"a + 1"}}},"source":{"query":"big"},` +
			`"group_by":["k"],"aggregate":{"s":"sum(a)"},"emit":"changes","max_disk_bytes":"1GiB"`
		joined = `"join":{"left":{"topic":"orders"},"right":{"topic":"prices"},"on":[["k","k"]],"window":{"within":"1h"}},` +
			`"filter":"left.a > 1","select":{"a":"left.a"}`
		distinct = source + `,"distinct":{"by":"k","within":"1h"},"select":{"*":true,"x":"a + 1"}`
		table    = `"source":ORDERS,"group_by":["k"],"aggregate":{"s":"sum(a)"}`
	)
	checkExactness(t, []exactCase{
		{unread, filtered, "a > 1", "a > 2"},
		{unread, filtered, `{"a":"a"}`, `{"b":"b"}`},
		{unread, filtered, "idle_timeout", "max_delay"},
		{always, filtered, "a > 1", "(a>1)"},
		{always, filtered, `"filter"`, `"sink":{"topic":"weeks"},"filter"`},
		{always, running, `"1s"`, `"5s"`},
		{always, running, `"emit"`, `"max_disk_bytes":"1GiB","results":{"max_bytes":"1GiB"},"emit"`},
		{always, running, `"emit"`, `"sink":{"topic":"weeks"},"on_error":"stop","emit"`},
		{always, running, `"emit"`, `"select":{"k":"k","mean":"s / n"},"emit"`},
		{always, running, `"emit"`, `"having":"n > 1","emit"`},
		{always, running, `"s":`, `"total":`},
		{always, running, `,"s":"sum(a)"`, ``},
		{always, running, `"n":"count()","s":"sum(a)"`, `"s":"sum( a )","n":"count()"`},
		{always, running, `"s":"sum(a)"`, `"s":"sum(a)","again":"sum(a)"`},
		{never, running, `"s":"sum(a)"`, `"s":"sum(a)","m":"max(a)"`},
		{never, running, `sum(a)`, `sum(b)`},
		{never, running, "a > 1", "a > 2"},
		{never, running, `["k"]`, `["b"]`},
		{always, ranked, `"s":`, `"total":`},
		{always, ranked, `"emit"`, `"having":"s > 1","emit"`},
		{never, ranked, `"-n"`, `"-s"`},
		{never, expiring, `"s":`, `"total":`},
		{never, expiring, `"emit"`, `"having":"n > 1","emit"`},
		{always, staged, `"s":`, `"total":`},
		{never, staged, "a + 1", "a + 2"},
		{always, windows, "n + 1", "(n+1)"},
		{never, windows, "n + 1", "n + 2"},
		{never, windows, `"m":`, `"x":`},
		{never, windows, "n > 1", "n > 2"},
		{never, windows, `"t",`, `"t","max_out_of_orderness":"1m",`},
		{never, windows, `"t",`, `"t","max_ahead":"1m",`},
		{never, windows, `"1h"`, `"1h","allowed_lateness":"1m"`},
		{never, windows, `"1m"`, `"2m"`},
		{never, windows, `,"idle_timeout":"1m"`, ``},
		{always, windows, `"1m"`, `"30s","idle_advance":true`},
		{always, joined, "left.a > 1", "left.a>1"},
		{never, joined, "left.a > 1", "left.a > 2"},
		{never, joined, `{"a":`, `{"b":`},
		{never, distinct, "a + 1", "a + 2"},
		{never, table, `"s":`, `"total":`},
		{always, table, `"group_by"`, `"max_disk_bytes":"1GiB","group_by"`},
	})
}

func TestExactEditsOfSQL(t *testing.T) {
	t.Parallel()
	sums := inSQL("SELECT k, sum(a) AS s, avg(b) AS m FROM o WHERE a > 1 GROUP BY k HAVING sum(a) > 5")
	total := inSQL("SELECT count(*) AS n, sum(a) AS s FROM o")
	leaders := inSQL("SELECT k, count(*) AS n, sum(a) AS s FROM o GROUP BY k ORDER BY n DESC LIMIT 3")
	nested := inSQL("SELECT k, sum(x) AS s, max(y) AS m FROM (SELECT k, a + 1 AS x, b * 2 AS y FROM o) AS i GROUP BY k")
	hours := inSQL("SELECT window_start, sum(a) AS s FROM TUMBLE(o, t, INTERVAL '1 hour') GROUP BY window_start")
	checkExactness(t, []exactCase{
		{unread, inSQL("SELECT a FROM o WHERE a > 1"), "a > 1", "b > 1"},
		{always, sums, "AS s", "AS total"},
		{always, sums, ", avg(b) AS m", ""},
		{always, sums, "avg(b) AS m", "avg(b) * 2 AS m"},
		{always, sums, "> 5", "> 6"},
		{always, sums, " HAVING sum(a) > 5", ""},
		{always, sums, "FROM o WHERE a > 1", "from o AS x where (x.a>1)"},
		{never, sums, "HAVING sum(a)", "HAVING max(a)"},
		{never, sums, "a > 1", "a > 2"},
		{always, total, "AS s", "AS total"},
		{always, total, "count(*) AS n, ", ""},
		{never, total, "AS s", "AS s, max(a) AS m"},
		{always, leaders, ", sum(a) AS s", ""},
		{never, leaders, "LIMIT 3", "LIMIT 4"},
		{always, nested, ", max(y) AS m", ""},
		{never, nested, "a + 1", "a + 2"},
		{always, hours, "sum(a)", "SUM(a)"},
		{never, hours, "AS s", "AS total"},
	})
}

// TestEditsOfTheKeyFields: an edit withdraws no row, so it is exact only if the same fields tell the results apart.
func TestEditsOfTheKeyFields(t *testing.T) {
	t.Parallel()
	const (
		running = `"source":{"topic":"orders"},"group_by":["k"],"aggregate":{"s":"sum(a)"},"emit":"changes",` +
			`"max_disk_bytes":"1GiB"`
		selected = running + `,"select":{"k":"k","s":"s"}`
		computed = running + `,"select":{"k":"upper(k)","s":"s"}`
		ranked   = running + `,"top":{"by":"-s","n":3}`
	)
	sums := inSQL("SELECT k, sum(a) AS s FROM o GROUP BY k")
	pairs := inSQL("SELECT a AS x, b AS y, count(*) AS n FROM o GROUP BY a, b")
	upper := inSQL("SELECT upper(k) AS u, count(*) AS n, sum(a) AS s FROM o GROUP BY k")
	byUpper := inSQL("SELECT upper(k) AS u, count(*) AS n, sum(a) AS s FROM o GROUP BY upper(k)")
	leaders := inSQL("SELECT k, sum(a) AS s FROM o GROUP BY k ORDER BY s DESC LIMIT 3")
	for _, c := range []struct {
		isExact bool
		members string
		texts   []string
	}{
		{false, running, []string{`["k"]`, `[{"shop":"k"}]`}},
		{false, running, []string{`"emit"`, `"select":{"shop":"k","s":"s"},"emit"`}},
		{false, selected, []string{`"k":"k"`, `"k":"upper(k)"`}},
		{false, selected, []string{`"k":"k",`, ``}},
		{false, computed, []string{"upper", "lower"}},
		{false, ranked, []string{`["k"]`, `[{"shop":"k"}]`}},
		{true, selected, []string{`"s":"s"`, `"twice":"s * 2"`}},
		{true, selected, []string{`"k":"k","s":"s"`, `"s":"s","u":"upper(k)","k":"k"`}},
		{true, selected, []string{`["k"]`, `[{"shop":"k"}]`, `"k":"k"`, `"k":"shop"`}},
		{true, computed, []string{`"s":"s"`, `"twice":"s * 2"`}},

		{false, sums, []string{"SELECT k", "SELECT k AS shop"}},
		{false, sums, []string{"SELECT k", "SELECT upper(k) AS k"}},
		{false, pairs, []string{"a AS x, b AS y", "b AS x, a AS y"}},
		{false, upper, []string{"upper", "lower"}},
		{false, byUpper, []string{"AS u", "AS shop"}},
		{false, leaders, []string{"SELECT k", "SELECT k AS shop"}},
		{true, sums, []string{"k, sum(a) AS s", "sum(a) * 2 AS twice, upper(k) AS u, k"}},
		{true, upper, []string{"count(*) AS n, ", ""}},
		{true, byUpper, []string{"count(*) AS n, ", ""}},
	} {
		if changes := editOf(t, c.members, c.texts...); changes.IsExact(false) != c.isExact {
			t.Errorf("%s\nwith %q is exact: %t; %+v", c.members, c.texts, !c.isExact, changes)
		}
	}
}

func TestRemovalOfAnAggregateAfterDeadLetters(t *testing.T) {
	t.Parallel()
	const running = `"source":{"topic":"orders"},"emit":"changes","max_disk_bytes":"1GiB",` +
		`"aggregate":{"n":"count()","s":"sum(a)"}`
	for next, want := range map[string]bool{``: false, `,"total":"sum(a)"`: true} {
		changes := editOf(t, running, `,"s":"sum(a)"`, next)
		changes.NoteDeadLetters()
		if changes.IsExact(false) != want {
			t.Errorf("with %q, the edit is exact: %t", next, !want)
		}
	}
}
