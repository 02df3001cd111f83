package statements

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
)

type timeUnit struct {
	name, column string
	perSecond    int64
}

// unitCase is a statement with the rows that it has once, and as a view.
type unitCase struct{ name, statement, once, view string }

// TestUnitsOfEventTimes: a statement has the same rows in every unit, once and as a view. A view discards its state
// without a warning, and lacks only what waits for the watermark.
func TestUnitsOfEventTimes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	// The rows are 10, 20, 70, 200 and 1000 seconds after a full hour. @x is the seconds from that hour to x, and #50 is a
	// length of 50 seconds.
	cases := []unitCase{
		{"tumble", `SELECT @window_start a, @window_end b, count(*) FROM tumble(t, ts, '1 minute')
			GROUP BY window_start, window_end`, "0|60|2; 60|120|1; 180|240|1; 960|1020|1", "0|60|2; 60|120|1; 180|240|1"},
		{"hop", `SELECT @window_start a, count(*) FROM hop(t, ts, '2 minutes', '4 minutes') GROUP BY window_start`,
			"-120|3; 0|4; 120|1; 840|1; 960|1", "-120|3; 0|4; 120|1"},
		{"session", `SELECT @window_start a, @window_end b, count(*) FROM session(t, ts, '1 minute')
			GROUP BY window_start, window_end`, "10|130|3; 200|260|1; 1000|1060|1", "10|130|3; 200|260|1"},
		{"subquery", `SELECT @window_start a, count(*) FROM tumble((SELECT ts AS x FROM t UNION ALL SELECT ts FROM t), x,
			'2 minutes') GROUP BY window_start`, "0|6; 120|2; 960|2", "0|6; 120|2"},
		{"of_view", `SELECT @window_start a, count(*) FROM tumble(passed, x, '2 minutes') GROUP BY window_start`,
			"0|3; 120|1; 960|1", "0|3; 120|1"},
		{"of_spec", `SELECT @window_start a, count(*) FROM tumble(spec, ts, '2 minutes') GROUP BY window_start`,
			"0|3; 120|1; 960|1", "0|3; 120|1"},
		{"top", `SELECT @window_start a, v FROM (SELECT *, row_number() OVER (PARTITION BY window_start ORDER BY v DESC) n
			FROM tumble(t, ts, '2 minutes')) r WHERE n = 1`, "0|3; 120|4; 960|5", "0|3; 120|4"},
		{"interval", `SELECT l.v a, r.v b FROM t l JOIN t r ON l.k = r.k AND r.ts BETWEEN l.ts AND l.ts + #50
			WHERE l.v < r.v`, "1|2; 2|3", "1|2; 2|3"},
		{"in_windows", `SELECT l.v a, r.v b FROM tumble(t, ts, '1 minute') l JOIN tumble(t, ts, '1 minute') r
			USING (k, window_start) WHERE l.v < r.v`, "1|2", "1|2"},
		{"as_of", `SELECT t.v a, p.price FROM t JOIN as_of(prices, t.ts, '100 seconds') p ON p.k = t.k`,
			"1|7; 2|7; 3|8", "1|7; 2|7; 3|8"},
		{"over", `SELECT * FROM (SELECT v a, sum(v) OVER (ORDER BY ts RANGE #50 PRECEDING) FROM t) r WHERE a < 5`,
			"1|1; 2|3; 3|5; 4|4", "1|1; 2|3; 3|5; 4|4"},
	}
	for _, u := range []timeUnit{
		{"s", "bigint", 1}, {"s", "int", 1}, {"ms", "bigint", 1e3}, {"us", "bigint", 1e6}, {"ns", "bigint", 1e9},
	} {
		t.Run(u.name+" "+u.column, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { checkUnit(t, u, cases) })
		})
	}
}

func checkUnit(t *testing.T, u timeUnit, cases []unitCase) {
	const first = 1767603600
	n, at := start(t, Limits{}), func(seconds int64) int64 { return (first + seconds) * u.perSecond }
	options := fmt.Sprintf("WITH (event_time = 'ts', event_time_unit = '%s')", u.name)
	n.want(fmt.Sprintf(`CREATE TABLE t (ts %[1]s, k int, v int) %[2]s;
				CREATE TABLE prices (ts %[1]s, k int, price int) %[2]s;
				INSERT INTO t VALUES (%d, 1, 1), (%d, 1, 2), (%d, 1, 3), (%d, 1, 4), (%d, 1, 5);
				INSERT INTO prices VALUES (%d, 1, 7), (%d, 1, 8), (%d, 2, 9);
				CREATE MATERIALIZED VIEW passed AS SELECT ts AS x FROM t; SELECT count(*) FROM passed`,
		u.column, options, at(10), at(20), at(70), at(200), at(1000), at(0), at(60), at(2000)), "5")
	spec := `{"name":"spec","source":{"topic":"t","event_time":"ts","event_time_unit":"` + u.name + `"}}`
	if _, _, _, err := n.manager.Changes.Create(t.Context(), []byte(spec)); err != nil {
		t.Fatal(err)
	}
	seconds := func(column string) string { return fmt.Sprintf("%s / %d - %d", column, u.perSecond, first) }
	inUnit := strings.NewReplacer("@window_start", seconds("window_start"), "@window_end", seconds("window_end"),
		"#50", fmt.Sprint(50*u.perSecond))
	for _, c := range cases {
		statement := inUnit.Replace(c.statement)
		n.want(statement+" ORDER BY 1", c.once)
		got, err := n.outcome(t.Context(), Request{SQL: "CREATE MATERIALIZED VIEW v_" + c.name + " AS " + statement})
		if err != nil || strings.Contains(got, "never close") || strings.Contains(got, "keeps all") {
			t.Errorf("%s: %s %v", c.name, got, err)
		}
		time.Sleep(time.Second) // of the bubble: the watermark of another view follows its rows
		n.want("SELECT * FROM v_"+c.name+" ORDER BY 1", c.view)
	}
}

func TestExpressionsOverSeconds(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (ts bigint) WITH (event_time = 'ts', event_time_unit = 'seconds');
		INSERT INTO t VALUES (70), (130); CREATE MATERIALIZED VIEW last AS SELECT max(ts) AS ts FROM t; TABLE last`, "130")
	for from, want := range map[string]string{
		"t, ts + 60, '1 minute'":                      "120; 180",
		"t, coalesce(ts, 0), '1 minute'":              "60; 120",
		"t, ts * 1000, '1 minute'":                    "60000; 120000",
		"(SELECT DISTINCT ts FROM t), ts, '1 minute'": "60; 120",
		"last, ts, '1 minute'":                        "120",
		"t, ts, '3 seconds'":                          "69; 129",
	} {
		n.want("SELECT window_start FROM tumble("+from+") ORDER BY 1", want)
	}
	for _, prefix := range []string{"", "CREATE MATERIALIZED VIEW w AS "} {
		n.wantNamed(Request{SQL: prefix + "SELECT window_start FROM tumble(t, ts, '2500 milliseconds')"}, "write '3 seconds'")
	}
	// A running total follows the watermark, so it waits for a later row.
	n.want(`CREATE MATERIALIZED VIEW total AS SELECT sum(ts) OVER (ORDER BY ts) FROM t; TABLE total`, "70")
}
