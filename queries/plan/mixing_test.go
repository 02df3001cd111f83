package plan

import (
	"strings"
	"testing"
)

// TestEditsThatMixSpecs: an edit is refused if it would give a value or a row that neither spec gives.
func TestEditsThatMixSpecs(t *testing.T) {
	t.Parallel()
	const (
		kept, nulled = "", "null"
		side, tests  = "changes the filter of a side of a join", "tests a value that is null"
		stored       = "changes the keys or the values that a step has stored"
		again        = "would count"
		computes     = "computes a field from a value that is null"

		source  = `"source":{"topic":"orders","event_time":"t"}`
		running = `,"group_by":["k"],"emit":"changes","max_disk_bytes":"1GiB","aggregate":{"s":"sum(a)"}`
		windows = `,"group_by":["k"],"window":{"tumbling":"1h"},"aggregate":{"s":"sum(a)"}`
		stage   = `"with":{"in":{` + source + `,"filter":"b > 1","select":{"k":"lower(k)","a":"a + 1"}}},`
		staged  = stage + `"source":{"query":"in"}`
		pairs   = `"on":[["k","k"]],"window":{"within":"1h"}},"select":{"a":"left.a"}`
		join    = `"join":{"left":{"topic":"orders","filter":"b > 1"},"right":{"topic":"prices"},` + pairs
		ofStage = stage + `"join":{"left":{"query":"in"},"right":{"topic":"prices"},` + pairs
		lag     = staged + `,"lag":{"by":["k"],"values":{"p":"a"},"within":"1h"},"select":{"p":"p"}`
		pattern = `,"pattern":{"by":["k"],"within":"1h","steps":[{"when":"a > 1"},{"when":"a < 1"}]}`
	)
	sums := inSQL("SELECT k, sum(a) AS s FROM o WHERE b > 1 GROUP BY k")
	hours := inSQL("SELECT sum(a) AS s FROM tumble(o, t, '1 hour') WHERE b > 1 GROUP BY window_start")
	joined := inSQL("SELECT o.a FROM (SELECT * FROM o WHERE k <> 'x') AS o JOIN p ON o.k = p.k AND " +
		"p.t BETWEEN o.t AND o.t + interval '1 hour' WHERE o.a > 0")
	for _, c := range []struct {
		want, members string
		texts         []string
	}{
		{again, source + running, []string{"sum(a)", "sum(a * 100)"}},
		{again, source + running + `,"ttl":"1h"`, []string{"sum(a)", "max(a)"}},
		{again, source + running + `,"select":{"x":"s"}`, []string{`"s":"sum(a)"`, `"u":"sum(b)"`, `"x":"s"`, `"x":"u"`}},
		{again, source + running + `,"top":{"by":"-s","n":1}`, []string{"sum(a)", "sum(b)"}},
		{again, staged + running, []string{"a + 1", "a * 100"}},
		{again, sums, []string{"sum(a)", "sum(a * 100)"}},
		{again, sums, []string{"sum(a)", "sum(a) FILTER (WHERE a > 0)"}},
		{again, inSQL("SELECT sum(a) AS s FROM o"), []string{"sum(a)", "avg(a)"}},
		{kept, source + running, []string{`"s":"sum(a)"`, `"cents":"sum(a * 100)"`}},
		{kept, sums, []string{"sum(a) AS s", "sum(a * 100) AS cents"}},
		{kept, staged + running, []string{"b > 1", "b > 2"}},
		{kept, sums, []string{"b > 1", "b > 2"}},
		{"combines running", sums, []string{"AS s", "AS s, sum(a) / count(*) AS mean"}},
		{"changes the keys", staged + running, []string{"lower", "upper"}},

		{nulled, source + `,"filter":"b > 1"` + windows, []string{"b > 1", "b > 2"}},
		{nulled, source + windows, []string{`"t"}`, `"t","filter":"b > 1"}`}},
		{nulled, strings.Replace(staged+windows, "tumbling", "session", 1), []string{"b > 1", "b > 2"}},
		{nulled, staged + windows, []string{"a + 1", "a + 2"}},
		{nulled, hours, []string{"b > 1", "b > 2"}},
		{nulled, hours, []string{"AS s", "AS s, sum(a) / count(b) AS x, stddev(b) AS y"}},
		{nulled, source + windows + `,"select":{"x":"s * 2"}`, []string{"sum(a)", "sum(b)"}},
		{kept, source + windows + `,"having":"s > 1"`, []string{"s > 1", "s > 2"}},
		{tests, staged + windows + `,"having":"s > 1"`, []string{"b > 1", "b > 2"}},
		{tests, source + windows + `,"top":{"by":"s","n":1}`, []string{"sum(a)", "sum(b)"}},
		{tests, hours, []string{"BY window_start", "BY window_start HAVING count(*) > 1"}},
		{computes, source + windows + `,"select":{"x":"s > 5"}`, []string{"sum(a)", "sum(b)"}},
		{computes, hours, []string{"AS s", "AS s, coalesce(sum(b), sum(a)) AS x"}},

		{side, join, []string{"b > 1", "b > 2"}},
		{side, join, []string{`"prices"`, `"prices","filter":"a > 1"`}},
		{side, ofStage, []string{"b > 1", "b > 2"}},
		{side, joined, []string{"'x'", "'y'"}},
		{stored, ofStage, []string{"lower", "upper"}},
		{kept, join, []string{`"select"`, `"filter":"left.a > 0","select"`}},
		{kept, join, []string{`"left.a"`, `"left.a","x":"left.x * 2"`}},
		{kept, joined, []string{"SELECT o.a", "SELECT o.a, p.b"}},
		{tests, join, []string{`"select"`, `"filter":"left.x > 0","select"`}},
		{computes, join, []string{`"left.a"`, `"left.a","x":"left.x ?? 0"`}},
		{computes, join, []string{`"left.a"`, `"left.a","x":"left.x ?? left.a"`}},
		{computes, joined, []string{"SELECT o.a", "SELECT o.a, p.b IS NULL AS x"}},

		{stored, lag, []string{"a + 1", "a + 2"}},
		{"changes which rows precede", lag, []string{"b > 1", "b > 2"}},
		{stored, staged + `,"distinct":{"by":"k + 'x'","within":"1h"}`, []string{"lower", "upper"}},
		{stored, staged + pattern, []string{"lower", "upper"}},
		{kept, source + pattern, []string{"a > 1", "a > 2"}},
		{`tests "b"`, source + pattern, []string{"a > 1", "b > 1"}},
		{"changes the values of rows that a table", stage + `"source":{"query":"in","table":{"key":"k"}}`,
			[]string{"a + 1", "a + 2"}},
	} {
		changes := editOf(t, c.members, c.texts...)
		got := changes.Reason()
		if got == "" && strings.Contains(changes[0].Effect, "null for the groups") && changes.Reshapes() {
			got = nulled
		}
		if !strings.HasPrefix(got, c.want) || c.want == kept && got != kept {
			t.Errorf("%s\nwith %q gives %q, want %q: %+v", c.members, c.texts, got, c.want, changes)
		}
	}
}
