package statements

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/source/store"
	"leat/queries/sql/sqlstate"
)

// runSpec returns the sorted rows of a spec in the notation of outcome. The rows must be flat.
func (n *node) runSpec(spec string) (string, SpecSummary, error) {
	var rows []string
	summary, err := n.RunSpec(n.t.Context(), SpecRequest{Spec: []byte(spec), Row: func(row []byte) error {
		var cells []string
		for member := range strings.SplitSeq(string(row), ",") {
			_, value, _ := strings.Cut(member, ":")
			cells = append(cells, strings.ReplaceAll(strings.Trim(value, `"}`), "null", "NULL"))
		}
		rows = append(rows, strings.Join(cells, "|"))
		return nil
	}})
	slices.Sort(rows)
	return strings.Join(rows, "; "), summary, err
}

// startUnordered starts a node whose topics "in" and "prices" go back in event time. "in" has an empty partition.
// All events are long before their append times.
func startUnordered(t *testing.T) *node {
	record := func(k string, v int, clock string) string {
		return fmt.Sprintf(`{"k":%q,"v":%d,"at":"1960-01-05T%s:00Z"}`, k, v, clock)
	}
	b := querytest.Bus(t, []string{record("a", 8, "12:00"), record("a", 2, "09:10"), record("b", 4, "09:20")}, nil,
		[]string{record("a", 1, "09:00")})
	if err := b.CreateTopic("prices", 1); err != nil {
		t.Fatal(err)
	}
	values := &fakebus.Values{}
	values.Put("names", "b", `"Ben"`)
	n := newNode(t, b, Limits{}, func(c *manage.ManagerConfig) { c.Values = values })
	n.produce("prices", nil, record("a", 20, "11:00"))
	n.produce("prices", nil, record("a", 10, "09:05"))
	n.run()
	return n
}

func TestRunSpecOverUnorderedRecords(t *testing.T) {
	t.Parallel()
	expand := strings.NewReplacer("$in", `"topic":"in","event_time":"at"`, "$prices", `"topic":"prices","event_time":"at"`,
		"$sum", `"aggregate":{"s":"sum(v)"},"select":{"s":"s"}`, "$hours", `"window":{"tumbling":"1h"}`,
		"$pair", `"select":{"l":"left.v","r":"right.v"}`).Replace
	n := startUnordered(t)
	n.want(`CREATE TABLE e (k text, v int, at timestamptz) WITH (topic = 'in', event_time = 'at');
		CREATE TABLE p (k text PRIMARY KEY, v int, at timestamptz) WITH (topic = 'prices', event_time = 'at');
		CREATE TABLE live (k text, v int, at timestamptz) WITH (topic = 'in', event_time = 'at', max_delay = '1s');
		CREATE MATERIALIZED VIEW totals AS SELECT k, sum(v) AS v FROM e GROUP BY k`, "CREATE MATERIALIZED VIEW…")
	if _, _, _, err := n.manager.Changes.Create(t.Context(), []byte(expand(`{"name":"run","source":{$in}}`))); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, spec, sql, want string }{
		{"filter", `"source":{$in},"filter":"v > 2","select":{"v":"v"}`, `SELECT v FROM e WHERE v > 2`, "4; 8"},
		{"groups", `"source":{$in},"group_by":["k"],$sum`, `SELECT sum(v)::text FROM e GROUP BY k`, "11; 4"},
		{"tumbling", `"source":{$in},$hours,$sum`,
			`SELECT sum(v) FROM tumble(e, at, INTERVAL '1 hour') GROUP BY window_start`, "7; 8"},
		{"hopping", `"source":{$in},"window":{"hopping":"2h","every":"1h"},$sum`, "", "7; 7; 8; 8"},
		{"calendar", `"source":{$in},"window":{"tumbling":"1mo","time_zone":"Europe/Berlin"},$sum`, "", "15"},
		{"session", `"source":{$in},"window":{"session":"15m"},$sum`, "", "7; 8"},
		{"ttl", `"source":{$in},"group_by":["k"],"ttl":"1h",$sum`, "", "3; 4; 8"},
		{"append time", `"source":{"topic":"in"},"window":{"session":"1d"},$sum`, "", "15"},
		{"changes", `"source":{$in},$hours,$sum,"emit":"changes"`, "", "7; 8"},
		{"live settings", `"source":{$in,"max_out_of_orderness":"1s","idle_timeout":"1s",` +
			`"idle_advance":true},$hours,$sum,"allowed_lateness":"1s","sink":{"topic":"copy"}`, "", "7; 8"},
		{"max_delay", `"source":{$in,"max_delay":"1s"},$hours,$sum`,
			`SELECT sum(v) FROM tumble(live, at, INTERVAL '1 hour') GROUP BY window_start`, "7; 8"},
		{"as of with max_delay", `"join":{"left":{$in,"max_delay":"1s"},` +
			`"right":{$prices,"max_delay":"1s","table":{"ttl":"1d"}},"on":[["k","k"]]},$pair`,
			`SELECT live.v, p.v AS r FROM live JOIN as_of(p, live.at) USING (k)`, "2|10; 8|20"},
		{"distinct", `"source":{$in},"distinct":{"by":["k"],"within":"1h"},"select":{"v":"v"}`, "", "1; 4; 8"},
		{"lag", `"source":{$in},"lag":{"by":["k"],"values":{"b":"v"},"within":"1d"},"select":{"v":"v","b":"b"}`,
			`SELECT v, lag(v) OVER (PARTITION BY k ORDER BY at) FROM e`, "1|NULL; 2|1; 4|NULL; 8|2"},
		{"over", `"source":{$in},"over":{"per":"k","values":{"s":"sum(v)"}},"select":{"v":"v","s":"s"}`,
			`SELECT v, sum(v) OVER (PARTITION BY k ORDER BY at) FROM e`, "1|1; 2|3; 4|4; 8|11"},
		{"top", `"source":{$in},"top":{"n":1,"per":["k"],"by":"-v"},"select":{"k":"k","v":"v"}`, "", "a|8; b|4"},
		{"join", `"join":{"type":"left","left":{$in},"right":{$prices},"on":[["k","k"]],"window":{"within":"5m"}},$pair`,
			`SELECT e.v, r.v AS r FROM e LEFT JOIN prices r ON e.k = r.k
			AND r.at BETWEEN e.at - INTERVAL '5 minutes' AND e.at + INTERVAL '5 minutes'`, "1|10; 2|10; 4|NULL; 8|NULL"},
		{"as of", `"join":{"left":{$in},"right":{$prices,"table":{"ttl":"1d"}},"on":[["k","k"]]},$pair`,
			`SELECT e.v, p.v AS r FROM e JOIN as_of(p, e.at) USING (k)`, "2|10; 8|20"},
		{"table", `"source":{"topic":"prices","table":{"key":"k"}},"select":{"v":"v"}`, `SELECT v FROM p`, "10"},
		{"union", `"source":[{$in},{$prices}],$hours,$sum`, "", "17; 20; 8"},
		{"stage", `"with":{"g":{"source":{$in},"group_by":["k"],$sum}},"source":{"query":"g"},"aggregate":{"m":"min(s)"}`, "", "4"},
		{"stage in SQL", `"with":{"g":{"source":{$in},"group_by":["k"],"aggregate":{"s":"sum(v)"}}},` +
			`"sql":"SELECT upper(k), s + 1 AS s FROM g"`, "", "A|12; B|5"},
		{"lookup", `"source":{$in},"lookup":{"kv":"names","key":"k","as":"n","type":"inner"},"select":{"n":"n"}`, "", "Ben"},
		{"now", `"source":{$in},"filter":"at < now()",$sum`, `SELECT sum(v) FROM e WHERE at < now()`, "15"},
		{"constants", `"source":{"values":[{"v":1},{"v":2}]},$sum`, "", "3"},
		{"reader of a stream", `"source":{"query":"run"},$hours,$sum`, "", "7; 8"},
		{"reader of a table", `"source":{"query":"totals"},$sum`, `SELECT sum(v) FROM totals`, "15"},
	} {
		specs := []string{"{" + expand(c.spec) + "}"}
		if c.sql != "" {
			n.want(c.sql+" ORDER BY 1", c.want)
			specs = append(specs, fmt.Sprintf(`{"sql":%q}`, c.sql))
		}
		for _, spec := range specs {
			got, summary, err := n.runSpec(spec)
			if counts := summary.Counts; err != nil || got != c.want || counts.Late+counts.LateWindows+counts.DeadLettered > 0 {
				t.Errorf("%s: %s\n got %s, %+v, %v\nwant %s", c.name, spec, got, counts, err, c.want)
			}
			if len(summary.Warnings) > 0 {
				t.Errorf("%s: %s has the warnings %q", c.name, spec, summary.Warnings)
			}
		}
	}
	if _, exists := n.bus.Topic("copy"); exists {
		t.Error("a run has created the topic of its sink")
	}
}

func TestRunSpecReadsASnapshot(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (k int PRIMARY KEY, v int); CREATE MATERIALIZED VIEW m AS SELECT sum(v) AS s FROM t;
		INSERT INTO t VALUES (1, 0)`, "INSERT 0 1")
	const spec = `{"join":{"left":{"topic":"t","table":{"key":"k"}},"right":{"query":"m"}},"select":{"v":"left.v","s":"right.s"}}`
	var writer sync.WaitGroup
	writer.Go(func() {
		for range 50 {
			n.want(`UPDATE t SET v = v + 1`, "UPDATE 1")
		}
	})
	for range 20 {
		got, _, err := n.runSpec(spec)
		if v, s, found := strings.Cut(got, "|"); err != nil || !found || v != s {
			t.Errorf("the table and its view have %q, %v", got, err)
		}
	}
	writer.Wait()
	if got, _, err := n.runSpec(spec); got != "50|50" {
		t.Errorf("after all updates: %q, %v", got, err)
	}
}

func TestRunSpecReportsDeadLetters(t *testing.T) {
	t.Parallel()
	n := newNode(t, querytest.Bus(t, append(slices.Repeat([]string{"broken"}, 30), `{"v":1}`)), Limits{})
	got, summary, err := n.runSpec(`{"source":{"topic":"in"}}`)
	if err != nil || got != "1" || len(summary.DeadLetters) != maxDeadLetters || !json.Valid(summary.DeadLetters[0]) ||
		!strings.Contains(strings.Join(summary.Warnings, "\n"), "30 in all") {
		t.Errorf("got %q, %d dead letters, %q, %v", got, len(summary.DeadLetters), summary.Warnings, err)
	}
}

func TestRunSpecHasTheLimitsOfASelect(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		records := make([]string, 20_000)
		for i := range records {
			records[i] = fmt.Sprintf(`{"k":"%0100d"}`, i)
		}
		n := newNode(t, querytest.Bus(t, records), Limits{MemoryBytes: 1 << 20})
		const spec = `{"source":{"topic":"in"},"group_by":["k"],"max_state_bytes":"1GiB"}`
		if _, _, err := n.runSpec(spec); !hasState(err, sqlstate.OutOfMemory) {
			t.Errorf("with too much state: %v", err)
		}
		n.config.Limits.MemoryBytes = 1 << 30
		n.limitMemory(3 << 20)
		if _, _, err := n.runSpec(spec); !hasState(err, sqlstate.OutOfMemory) {
			t.Errorf("with too little memory for all statements: %v", err)
		}
	})
}

func TestRunSpecNeedsTheWholeTableOfASource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startShop(t)
		s.fill("v")
		s.commit()
		const spec = `{"source":{"topic":"shop.t","table":true},"aggregate":{"s":"sum(v)"}}`
		if got, _, err := s.other.runSpec(spec); got != "30" {
			t.Errorf("got %q, %v", got, err)
		}
		s.describe(tableT, store.Following, "v", "v")
		s.commit()
		if got, _, err := s.other.runSpec(spec); !hasState(err, sqlstate.ObjectNotInPrerequisiteState) {
			t.Errorf("during a backfill: %q, %v", got, err)
		}
	})
}

func TestRunSpecBeginsAtItsStart(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for i := range 3 {
		n.bus.SetTime(1_767_603_600_000 + int64(i)*60_000)
		n.produce("in", nil, fmt.Sprintf(`{"v":%d}`, i))
	}
	for start, want := range map[string]string{
		`"earliest"`: "0; 1; 2", `{"offset":{"0":2}}`: "2", `{"timestamp":"2026-01-05T09:01:00Z"}`: "1; 2",
		`{"timestamp":"2027-01-01T00:00:00Z"}`: "",
	} {
		if got, _, err := n.runSpec(`{"source":{"topic":"in","start":` + start + `}}`); got != want || err != nil {
			t.Errorf("from %s, the rows are %s, %v; want %s", start, got, err, want)
		}
	}
	n.want(`CREATE TABLE later (v int) WITH (topic = 'in', start = '{"timestamp":"2026-01-05T09:01:00Z"}');
		SELECT sum(v), count(*) FROM later WHERE v < 5`, "3|2")
	_, _, err := n.runSpec(`{"source":{"topic":"in","start":"latest"}}`)
	if err == nil || !strings.Contains(err.Error(), `remove "start"`) {
		t.Errorf("a run from the latest record gives %v", err)
	}
}
