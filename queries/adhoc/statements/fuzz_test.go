package statements

import (
	"testing"
	"time"

	"leat/internal/fault"
	"leat/queries/querytest"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

// FuzzPlan parses, binds and compiles a SELECT, to run once and continuously. Each has to give a plan or a proper
// refusal, in a limited time.
func FuzzPlan(f *testing.F) {
	for _, seed := range []string{
		`SELECT b, count(DISTINCT a) FILTER (WHERE c > 1.5), avg(c) FROM t GROUP BY ROLLUP (b) HAVING max(a) > 1 ORDER BY 2`,
		`SELECT t.a, (SELECT max(d) FROM s WHERE s.a < t.a) FROM t FULL JOIN s u USING (a) WHERE a NOT IN (SELECT a FROM s)`,
		`WITH w (x) AS (VALUES (1), (NULL)) SELECT x FROM w UNION SELECT a FROM t EXCEPT ALL SELECT 2 LIMIT 3 OFFSET 1`,
		`SELECT DISTINCT ON (b) rank() OVER w, sum(c) OVER (w ROWS 2 PRECEDING) FROM t WINDOW w AS (PARTITION BY b ORDER BY a)`,
		`SELECT window_start, count(*) FROM hop(s, d, INTERVAL '1 minute', INTERVAL '1 hour') GROUP BY 1`,
		`SELECT e -> 'k' #>> '{0}', u FROM s, unnest(f) u, LATERAL (SELECT b FROM t WHERE a = u ORDER BY c LIMIT 1) l`,
		`SELECT CASE WHEN b LIKE 'a%' THEN to_char(d, 'YYYY') ELSE f[1]::text || 'x' END FROM s LEFT JOIN t ON s.a = t.a
			WHERE d > now() - INTERVAL '1 day' AND EXISTS (SELECT FROM t v WHERE (v.a, 1) = (s.a, 1))`,
	} {
		f.Add(seed)
	}
	n := newNode(f, querytest.Bus(f, nil), Limits{})
	n.want(`CREATE TABLE t (a int PRIMARY KEY, b text, c numeric(9,2));
		CREATE TABLE s (a bigint, d timestamptz, e jsonb, f int[]) WITH (event_time = 'd')`, "CREATE TABLE")
	f.Fuzz(func(t *testing.T, text string) {
		defer time.AfterFunc(8*time.Second, func() { panic("planning takes too long") }).Stop()
		s, err := sql.ParseSelect(text)
		if err != nil {
			return
		}
		for _, once := range []bool{true, false} {
			catalog := n.manager.SQL.Tables(t.Context(), once)
			q, err := sql.Bind(s, sql.Options{Catalog: catalog, Once: once})
			if err == nil {
				_, err = n.manager.SQL.CompileSQL(t.Context(), catalog, q)
			}
			if hasState(err, sqlstate.InternalError) ||
				err != nil && sqlstate.As(err) == nil && fault.KindOf(err) == fault.Internal {
				t.Errorf("once %t: %v", once, err)
			}
		}
	})
}
