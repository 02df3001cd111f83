package statements

import (
	"strings"
	"testing"

	"leat/queries/querytest"
)

// thirds writes out $A and $B, two numbers with the same nearest float.
var thirds = strings.NewReplacer("$A", "0.33333333333333333333", "$B", "0.33333333333333333334").Replace

// TestStoredJSONBKeepsItsDigits has the results of Postgres.
func TestStoredJSONBKeepsItsDigits(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(thirds(`CREATE TABLE t (id int PRIMARY KEY, j jsonb, list jsonb[]);
		CREATE MATERIALIZED VIEW v AS SELECT j, count(*) AS n FROM t GROUP BY j;
		INSERT INTO t VALUES (1, '$B', '{$A}'), (2, '$A', '{$B}'), (3, '{"a":[$B]}', '{$A}'), (4, '{"a":[$A]}', NULL)`),
		"INSERT 0 4")
	for _, c := range [][2]string{
		{`SELECT id FROM t WHERE j = '$A'`, "2"},
		{`SELECT id FROM t WHERE id = 1 AND j = '$B'`, "1"},
		{`SELECT id FROM t WHERE j @> '{"a":[$A]}' AND j->'a'->0 = '$A'`, "4"},
		{`SELECT id FROM t WHERE list = '{$B}'`, "2"},
		{`SELECT id FROM t ORDER BY j`, "2; 1; 4; 3"},
		{`SELECT count(DISTINCT j), count(DISTINCT list) FROM t`, "4|2"},
		{`SELECT count(*) FROM t a JOIN t b USING (j)`, "4"},
		{`SELECT j FROM v ORDER BY j`, `$A; $B; {"a": [$A]}; {"a": [$B]}`},
		{`SELECT n FROM v WHERE j = '{"a":[$B]}'`, "1"},
		{`INSERT INTO t SELECT 3, j FROM t WHERE id = 4 ON CONFLICT (id) DO UPDATE SET list = NULL
			WHERE t.j <> excluded.j AND excluded.j = '{"a":[$A]}'`, "INSERT 0 1"},
		{`CREATE TABLE u (j jsonb PRIMARY KEY); INSERT INTO u SELECT DISTINCT j FROM t;
			DELETE FROM u WHERE j IN ('$A', '{"a":[$B]}'); SELECT j FROM u ORDER BY j`, `$B; {"a": [$A]}`},
	} {
		n.want(thirds(c[0]), thirds(c[1]))
	}
}

func TestJoinWithVersionsKeepsDigits(t *testing.T) {
	t.Parallel()
	start(t, Limits{}).want(thirds(`
		CREATE TABLE p (k numeric[] PRIMARY KEY, at timestamptz, price int) WITH (event_time = 'at');
		CREATE TABLE o (k numeric[], at timestamptz) WITH (event_time = 'at');
		INSERT INTO p VALUES ('{$A}', '2020-01-01', 1), ('{$B}', '2020-01-01', 20), ('{$B1}', '2020-01-01', 300);
		DELETE FROM p WHERE price = 20;
		INSERT INTO o SELECT k::numeric[], now() + interval '1 hour' FROM unnest(ARRAY['{$A}', '{$B}', '{$B1}']) AS k;
		SELECT sum(price) FROM o JOIN as_of(p, o.at) USING (k)`), "301; topic…")
}

// TestDeletionWithoutItsRow: after compaction, the record of a deletion must not find the row of the nearest float.
func TestDeletionWithoutItsRow(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(thirds(`CREATE TABLE t (k numeric PRIMARY KEY) WITH (partitions = 1);
		INSERT INTO t VALUES (0.3333333333333333), ('NaN'), ($A); DELETE FROM t WHERE k = $A`), "DELETE 1")
	if err := n.bus.Compact("t"); err != nil {
		t.Fatal(err)
	}
	n.want(`SELECT k FROM t ORDER BY k`, "0.3333333333333333; NaN")
}

// TestEarlierTablesKeepRounding: the deletions in the topic of such a table have rounded keys.
func TestEarlierTablesKeepRounding(t *testing.T) {
	t.Parallel()
	n := newNode(t, querytest.Bus(t, nil), Limits{})
	n.run()
	n.want(`CREATE TABLE t (j jsonb); CREATE TABLE keyed (k jsonb PRIMARY KEY) WITH (partitions = 1)`, "CREATE TABLE")
	n.dropCanonicalKeys()
	n.want(thirds(`INSERT INTO keyed VALUES ('[$A]')`), thirds(`INSERT 0 1; the key "[$A]" may be ambiguous…`))
	n.produce("keyed", []byte("[0.3333333333333333]"), "")
	n.want(thirds(`CREATE MATERIALIZED VIEW fresh AS SELECT count(DISTINCT j) FROM t;
		INSERT INTO t VALUES ('[$A]'), ('[$B]'); SELECT * FROM fresh`), "2")
	n.want(`SELECT count(*) FROM keyed`, "0")
}

// TestRoundedKeyEqualsTheSameNumber has the results of Postgres, for a table that release 0.5 could have created.
func TestRoundedKeyEqualsTheSameNumber(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"$A", `{"a":[$A]}`} {
		n := newNode(t, querytest.Bus(t, nil), Limits{})
		n.run()
		want := func(statement, result string) {
			t.Helper()
			n.want(thirds(strings.ReplaceAll(statement, "$K", key)), result)
		}
		want(`CREATE TABLE child (id int PRIMARY KEY, parent jsonb); INSERT INTO child VALUES (1, '$K');
			CREATE TABLE parent (k jsonb PRIMARY KEY, same jsonb, n int)`, "CREATE TABLE")
		n.dropCanonicalKeys()
		want(`INSERT INTO parent VALUES ('$K', '$K', 1)`, "INSERT 0 1; the key…")
		want(`SELECT count(*) FROM parent WHERE k = same`, "1")
		want(`SELECT count(*) FROM child JOIN parent ON parent = k`, "1")
		want(`SELECT count(*) FROM (SELECT k FROM parent UNION SELECT parent FROM child) AS both_tables`, "1")
		want(`DELETE FROM child WHERE NOT EXISTS (SELECT FROM parent WHERE k = child.parent)`, "DELETE 0")
		want(`CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM child JOIN parent ON parent = k; SELECT * FROM v`, "1")
		want(`INSERT INTO parent VALUES ('$K', NULL, 2) ON CONFLICT DO NOTHING`, "INSERT 0 0…")
		want(`INSERT INTO parent VALUES ('$K', NULL, 3) ON CONFLICT (k) DO UPDATE SET n = parent.n + 10`, "INSERT 0 1…")
		want(`SELECT n, k::text LIKE '%$A%' FROM parent`, "11|t")
	}
}
