package sql

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/queries/sql"
)

// TestEventTime compares views that follow the watermark with the same statement asked once. That uses no watermark, but
// only the operations that TestCases and the generator compare with Postgres.
func TestEventTime(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const (
		clicks = "tumble(clicks, at, '10s')"
		counts = "(SELECT k, window_start, window_end, count(*) FROM hop(clicks, at, '5s', '15s') GROUP BY 1, 2, 3)"
		near   = "s.k = c.k AND s.at BETWEEN c.at AND c.at + $4"
	)
	statements := []string{
		"SELECT k, window_start, window_end, avg(id) FROM " + clicks + " WHERE id > 3 GROUP BY 1, 2, 3 HAVING count(*) > 1",
		"SELECT count(*), min(at - window_start) FROM " + clicks + " GROUP BY window_end",
		"SELECT window_start, sum(id) FROM hop(clicks, at, '4s', '10s') GROUP BY 1",
		"SELECT k, window_start, window_end, count(*) FROM session(clicks, at, '3s') WHERE id % 7 > 0 GROUP BY 1, 2, 3",
		"SELECT window_start, max(count) FROM " + counts + " q GROUP BY 1",
		"SELECT DISTINCT ON (window_end) * FROM " + counts + " q ORDER BY window_end, count DESC, k",
		"WITH c AS " + counts + " SELECT * FROM c WHERE count = (SELECT max(count) FROM c m WHERE m.window_end = c.window_end)",
		"SELECT id FROM (SELECT id, row_number() OVER (PARTITION BY window_start, k ORDER BY -id) n FROM " + clicks +
			") q WHERE n <= 2",
		"SELECT c.id, s.id AS sale, window_start FROM " + clicks + " c FULL JOIN tumble(sales, at, '10s') s USING (k, window_start)",
		"SELECT c.id, s.id AS sale FROM clicks c, sales s WHERE " + near,
		"SELECT c.id, s.id AS sale FROM clicks c RIGHT JOIN sales s ON " + near + " AND c.id % 2 = 0",
		"SELECT c.id, s.id AS sale FROM clicks c JOIN sales s ON s.at > c.at - $4 AND s.at < c.at",
		"SELECT id FROM clicks c WHERE NOT EXISTS (SELECT FROM sales s WHERE " + near + ")",
		"WITH j AS (SELECT s.at FROM clicks c JOIN sales s ON " + near + ") " +
			"SELECT window_end, count(*) FROM tumble(j, at, '7s') GROUP BY 1",
		"WITH j AS (SELECT s.at FROM sales s LEFT JOIN clicks c ON " + near + ") " +
			"SELECT window_end, count(*) FROM tumble(j, at, '7s') GROUP BY 1",
		"WITH j AS (SELECT at FROM clicks c WHERE NOT EXISTS (SELECT FROM sales s WHERE " + near + ")) " +
			"SELECT window_end, count(*) FROM tumble(j, at, '7s') GROUP BY 1",
		"SELECT window_start, count(*) FROM tumble((TABLE clicks UNION ALL TABLE sales), at, '10s') GROUP BY 1",
		"SELECT id, lag(id) OVER w, sum(id) OVER (w RANGE $4 PRECEDING) FROM clicks WINDOW w AS (PARTITION BY k ORDER BY at)",
	}
	for _, c := range []struct{ column, ofSeconds, fourSeconds string }{
		{"timestamptz", "to_timestamp", "INTERVAL '4s'"}, {"bigint", "1000::bigint * ", "4000"},
	} {
		leat := startNode(t)
		for table, step := range map[string]int{"clicks": 1, "sales": 3} {
			leat.must(fmt.Sprintf(`CREATE TABLE %s (id int, k int, at %s) WITH (event_time = 'at', until = 'end');
				INSERT INTO %[1]s SELECT i, nullif(i * i %% 11 %% 4, 0), %[3]s(1700000000 + i * %[4]d)
				FROM generate_series(1, 60) i`, table, c.column, c.ofSeconds, step))
		}
		for i, text := range statements {
			text, view := strings.ReplaceAll(text, "$4", c.fourSeconds), fmt.Sprint("view", i)
			want, err := leat.run(text)
			if err != nil || len(want.rows) == 0 {
				t.Fatalf("%s has %d rows: %v", text, len(want.rows), err)
			}
			leat.must("CREATE MATERIALIZED VIEW " + view + " AS " + text)
			if v := leat.judgeView(view, want); v.outcome != right {
				t.Errorf("%s with %s: %s", text, c.column, v.reason)
			}
			if table, err := leat.manager.SQL.Tables(t.Context(), false).Table(sql.Name{Table: view}); err != nil || table.Changes {
				t.Errorf("%s does not follow the watermark: %v", text, err)
			}
		}
	}
}
