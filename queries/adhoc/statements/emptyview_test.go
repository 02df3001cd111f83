package statements

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/howto"
	"leat/queries/engine/monitor"
	"leat/queries/spec/advice"
)

// TestEmptyViewsGetAdviceThatWorks runs the statement that the notice names, after which the view has to have a row.
func TestEmptyViewsGetAdviceThatWorks(t *testing.T) {
	t.Parallel()
	const (
		table   = `CREATE TABLE s (at timestamptz) WITH (event_time = 'at'); `
		lenient = `CREATE TABLE s (at timestamptz) WITH (event_time = 'at', max_out_of_orderness = '0s', max_ahead = '36500d'); `
		windows = `CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM tumble(s, at, '1 minute') GROUP BY window_start`
	)
	statement := regexp.MustCompile(`(ALTER TABLE \S+ SET|CREATE TABLE \S+ \(\) WITH) \(.*?\)`)
	for _, c := range []struct{ name, script, cause, advice string }{
		{"old rows", table + `INSERT INTO s VALUES ('1999-01-05 09:10Z');` + windows,
			"rows wait for event time to pass", "ALTER TABLE s SET (until = 'end')"},
		{"new rows", table + `INSERT INTO s VALUES (now());` + windows,
			"rows wait for event time to pass", "ALTER TABLE s SET (max_delay = '5s')"},
		{"through a view", table + `INSERT INTO s VALUES (now());` + strings.Replace(windows, " m ", " w ", 1) +
			`; CREATE MATERIALIZED VIEW m AS TABLE w`, `it reads query "w"`, "ALTER TABLE s SET (max_delay"},
		{"empty partition", `CREATE TABLE s (at timestamptz) WITH (event_time = 'at', partitions = 2);
			INSERT INTO s VALUES ('1999-01-05 09:10Z'), ('1999-01-05 09:20Z');` + windows,
			"has no records with an event time", "ALTER TABLE s SET (idle_timeout = '5s')"},
		{"late", lenient + `INSERT INTO s VALUES ('1999-01-05 09:10Z'), ('1999-01-05 09:01Z'), ('1999-01-05 09:02Z');` +
			windows, "2 of 3 rows arrived too late", "ALTER TABLE s SET (max_out_of_orderness = '1h')"},
		{"wrong clock", lenient + `INSERT INTO s VALUES ('2090-01-05'), ('1999-01-05'), ('1999-01-06');` + windows,
			"a record from the future", "ALTER TABLE s SET (max_ahead = '5m', max_out_of_orderness = '5m')"},
		{"start", `CREATE TABLE shop."S" (v int) WITH (start = 'latest'); INSERT INTO shop."S" VALUES (1);
			CREATE MATERIALIZED VIEW m AS TABLE shop."S"`, `after the "start"`, `ALTER TABLE shop."S" SET (start = 'earliest')`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := start(t, Limits{})
				n.bus.SetTime(time.Now().UnixMilli())
				n.want(c.script, "CREATE MATERIALIZED VIEW…")
				got, _ := n.outcome(t.Context(), Request{SQL: `TABLE m`})
				_, why, _ := strings.Cut(got, `view "m" is empty: `)
				if !strings.Contains(why, c.cause) || !strings.Contains(why, c.advice) {
					t.Fatalf("got %s", got)
				}
				n.want(statement.FindString(why), "ALTER TABLE…")
				if c.name == "late" { // the windows now wait for an hour
					n.want(`INSERT INTO s VALUES ('1999-01-05 10:05Z')`, "INSERT 0 1")
				}
				for range 12 {
					time.Sleep(10 * time.Second) // of the bubble
					n.bus.SetTime(time.Now().UnixMilli())
				}
				n.want(`SELECT count(*) > 0 FROM m`, "t…")
			})
		})
	}
}

// TestLateRowsOfViewsGetAdviceThatWorks: a view is refused or stops at a late row, and counts it after the statement
// that the error names.
func TestLateRowsOfViewsGetAdviceThatWorks(t *testing.T) {
	t.Parallel()
	const (
		view = `CREATE MATERIALIZED VIEW m AS SELECT window_start, sum(v) FROM tumble(s, at, '1 minute') GROUP BY 1`
		late = `INSERT INTO s VALUES ('1999-01-05 09:00:59.9Z', 100), ('1999-02-01', 0)`
	)
	for _, steps := range [][2]string{{late, view}, {view, late}} {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, Limits{})
			n.want(`CREATE TABLE s (at timestamptz, v int) WITH (event_time = 'at');
				INSERT INTO s VALUES ('1999-01-05 09:00:59Z', 1), ('1999-01-05 09:01:00Z', 10)`, "INSERT 0 2")
			n.want(steps[0], strings.Fields(steps[0])[0]+"…")
			time.Sleep(time.Second)
			got, err := n.outcome(t.Context(), Request{SQL: steps[1]})
			if steps[1] == late {
				time.Sleep(time.Second)
				s, _ := n.manager.Status.Get(t.Context(), "m")
				got = s.Error
			}
			const remedy = `ALTER TABLE s SET (max_out_of_orderness = '1s')`
			if !strings.Contains(fmt.Sprint(got, err), remedy) {
				t.Fatalf("got %s, %v", got, err)
			}
			n.want(remedy, "ALTER TABLE…")
			if steps[1] == view {
				n.want(view, "CREATE…")
			}
			time.Sleep(10 * time.Second)
			n.want(`SELECT sum FROM m ORDER BY window_start LIMIT 1`, "101")
		})
	}
}

func TestOnlyEmptyViewsAreExplained(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const why = `view "m" is empty: there are no records in topic "t"; add some, for example with INSERT or ` +
		"`POST /broker/topics/t/produce` (body: a record)"
	n.want(`CREATE TABLE t (k int); CREATE MATERIALIZED VIEW m AS SELECT k, count(*) FROM t WHERE k > 0 GROUP BY k;
		SELECT count(*) FROM m a, m b`, "0; "+why)
	for range 4 { // the later ones have a kept plan
		n.want(`SELECT * FROM m WHERE k = 2`, "SELECT 0; "+why)
	}
	n.want(`INSERT INTO t VALUES (0); TABLE m`, `SELECT 0; view "m" is empty: the query has read 1 row, and has filtered `+
		`out all of them; `+howto.ShowSteps.For("m")+` shows which step drops them; if that is not intended, correct it with `+
		`CREATE OR REPLACE MATERIALIZED VIEW m`)
	n.want(`INSERT INTO t VALUES (1); SELECT * FROM m WHERE k = 2`, "SELECT 0")
}

// TestAdviceDeclaresATopic: ALTER TABLE refuses a topic that has no declaration.
func TestAdviceDeclaresATopic(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.produce("in", nil, `{"v": 1}`)
	n.want(`CREATE MATERIALIZED VIEW m AS SELECT sum(v) FROM "in"; TABLE m`, "1")
	q, err := n.manager.SQL.Query(t.Context(), "m")
	if err != nil {
		t.Fatal(err)
	}
	n.want(monitor.SubjectOf(q).Alter([]advice.Option{advice.Set("until", "end")}, "in"), "CREATE TABLE…")
	n.produce("in", nil, `{"v": 2}`)
	n.want(`TABLE m`, "1")
}

// TestViewsFollowLogTime: a window over empty partitions closes with the clock, unless producers can set its times.
func TestViewsFollowLogTime(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ column, options, rows string }{
		{"GENERATED ALWAYS AS (record_append_time())", "", "1"},
		{"GENERATED ALWAYS AS (record_append_time() - v * INTERVAL '1 second')", "", "0"},
		{"(3) GENERATED ALWAYS AS (record_append_time())", "", "1"},
		{"(0) GENERATED ALWAYS AS (record_append_time())", "", "0"},
		{"GENERATED ALWAYS AS (record_time())", "", "0"},
		{"GENERATED ALWAYS AS (record_time())", ", max_delay = '5s'", "1"},
		{"DEFAULT now()", ", max_delay = '5s'", "1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, Limits{})
			n.bus.SetTime(time.Now().UnixMilli())
			created := "CREATE MATERIALIZED VIEW"
			if c.rows == "0" {
				created += "…" // with a warning
			}
			n.want(`CREATE TABLE s (v int, at timestamptz `+c.column+`) WITH (event_time = 'at', partitions = 8`+c.options+`);
				INSERT INTO s (v) VALUES (1);
				CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM tumble(s, at, '1 minute') GROUP BY window_start`, created)
			n.want(`SELECT count(*) FROM m`, "0…")
			n.bus.Pass(65_000)
			time.Sleep(10 * time.Second) // of the bubble
			n.want(`SELECT count(*) FROM m`, c.rows+"…")
		})
	}
}
