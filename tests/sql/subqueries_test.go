package sql

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/testenv"
	"leat/queries/querytest/fetchtest"
	"leat/queries/sql/sqlstate"
)

// follow compares statements with Postgres after each of some scripts, as views and as single SELECTs. The first script
// creates the tables. The view of statement i is called v<i>.
func follow(t *testing.T, statements, scripts []string, check func(leat *node, view, statement string)) {
	postgres := connect(t, startPostgres(t))
	answers := make([][]answer, len(scripts))
	for round, script := range scripts {
		postgres.must(script)
		for _, text := range statements {
			want, err := postgres.run(text)
			if err != nil {
				t.Errorf("%s\nfails in Postgres in round %d: %v", text, round, err)
			}
			answers[round] = append(answers[round], want)
		}
	}
	if t.Failed() {
		return
	}
	synctest.Test(t, func(t *testing.T) {
		leat := startNode(t)
		for round, script := range scripts {
			leat.must(script)
			if round == len(scripts)-1 {
				leat.restart(shutdown)
			}
			for i, text := range statements {
				view := fmt.Sprint("v", i)
				if round == 0 {
					leat.must("CREATE MATERIALIZED VIEW " + view + " AS " + text)
				}
				if v := leat.judge(text, answers[round][i], false); v.outcome != right {
					t.Errorf("%s\nin round %d: %s", text, round, v.reason)
				}
				if v := leat.judgeView(view, answers[round][i]); v.outcome != right {
					t.Errorf("%s\nin round %d as a view: %s", text, round, v.reason)
				}
			}
		}
		for i, text := range statements {
			check(leat, fmt.Sprint("v", i), text)
		}
	})
}

func (n *node) deadLetters(view string) string {
	letters, err := fetchtest.DeadLetters(n.manager.Logs, view, 0, 1)
	if err != nil {
		n.t.Fatal(err)
	}
	if len(letters.Rows) == 0 { // a group that fails stops the query instead
		status, err := n.manager.Status.Get(n.t.Context(), view)
		if err != nil {
			n.t.Fatal(err)
		}
		return status.Error
	}
	return string(letters.Rows[0])
}

const guardedTables = `CREATE TABLE orders (id int PRIMARY KEY, extras text, ref text, n int, ok bool);
	CREATE TABLE items (id int PRIMARY KEY, o int, q int, code text);
	CREATE TABLE clicks (o int, q int);
	INSERT INTO orders VALUES (1, '1,2', '1', 2, true), (2, 'none', 'none', 0, false), (3, NULL, NULL, NULL, NULL);
	INSERT INTO items VALUES (1, 1, 5, '7'), (2, 2, 0, 'x'), (3, 1, 2, '8');
	INSERT INTO clicks VALUES (1, 5), (2, 0)`

// guardedStatements returns statements over guardedTables whose subqueries would fail for rows that do not reach them.
func guardedStatements() (statements []string) {
	const extras = "(SELECT sum(x::int) FROM unnest(string_to_array(extras, ',')) x)"
	for _, form := range []string{
		"SELECT id, CASE WHEN extras <> 'none' THEN $ ELSE 0 END AS v FROM orders",
		"SELECT id, CASE WHEN n = 0 THEN 0 WHEN $ > 2 THEN 1 ELSE 2 END AS v FROM orders",
		"SELECT id, CASE extras WHEN 'none' THEN -1 ELSE $ END AS v FROM orders",
		"SELECT id, n <> 0 AND $ > 2 AS v, n = 0 OR $ > 2 AS w FROM orders",
		"SELECT id, coalesce(CASE n WHEN 0 THEN 0 END, $) AS v FROM orders",
		"SELECT id FROM orders WHERE n = 0 OR $ > 2",
		"SELECT id FROM orders WHERE ok AND $ > 2",
		"SELECT sum($) FILTER (WHERE ok) AS v FROM orders",
		"SELECT sum(CASE WHEN ok THEN $ END) AS v FROM orders",
		"SELECT id FROM orders GROUP BY id HAVING max(n) = 0 OR $ > 2",
		"SELECT id, CASE WHEN (SELECT min(q * n) FROM items WHERE o = orders.id) > 0 THEN $ END AS v FROM orders",
		"SELECT id, (SELECT CASE WHEN ok THEN $ END) AS v FROM orders",
		"SELECT * FROM (SELECT n, CASE WHEN 10 / n > 20 THEN 1 WHEN ok THEN $ END AS v FROM orders) q WHERE n > 0",
		"SELECT * FROM (SELECT id, CASE WHEN ok THEN $ END AS v, n = 0 OR $ > 2 AS w FROM orders) q WHERE id = 1",
		"SELECT * FROM (SELECT id, CASE WHEN ok THEN $ END AS v FROM orders) q WHERE id > 1 AND v > 0",
		"WITH q AS (SELECT id, CASE WHEN ok THEN $ END AS v FROM orders) SELECT a.v, b.id FROM q a, q b WHERE a.id = 1",
	} {
		for _, subquery := range []string{extras, "(SELECT sum(10 / q) FROM items WHERE o = orders.id)"} {
			statements = append(statements, strings.ReplaceAll(form, "$", subquery))
		}
	}
	for _, subquery := range []string{
		"(SELECT q FROM items WHERE items.id = ref::int)",
		"(SELECT count(*) FROM clicks WHERE o = ref::int)",
		"(SELECT q FROM items WHERE items.id = orders.id AND q > 4 / n)",
		"(SELECT coalesce(10 / q, 0) FROM items WHERE items.id = orders.id)",
		"(SELECT code::int FROM items WHERE o = orders.id AND q < 3)",
		"(SELECT count(*) FROM items WHERE o = orders.id AND code::int > 7)",
		"(SELECT q FROM items WHERE o = orders.id ORDER BY 10 / q LIMIT 1)",
		"(SELECT sum(q / n) FROM clicks)",
		"(SELECT y FROM (SELECT 6 / n AS y) q)",
		"ARRAY(SELECT code::int FROM items WHERE o = orders.id ORDER BY 1)",
		"EXISTS (SELECT FROM items WHERE o BETWEEN orders.id AND orders.id AND 10 / q > 2)",
		"EXISTS (SELECT FROM generate_series(1, 4 / n))",
		"ref::int IN (SELECT id FROM items)",
		"7 NOT IN (SELECT code::int FROM items WHERE o = orders.id)",
		"id + 6 IN (SELECT code::int FROM items WHERE o = orders.id)",
		"n < ALL (SELECT 10 / q FROM items WHERE o = orders.id)",
		"(id, 7) = (SELECT o, code::int FROM items WHERE items.id = orders.id)",
	} {
		statements = append(statements, "SELECT id, CASE WHEN ok THEN "+subquery+" END AS v FROM orders")
	}
	return statements
}

// TestGuardedSubqueries has subqueries that would fail for order 2, or for its item, if they were computed for it.
func TestGuardedSubqueries(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	statements := guardedStatements()
	// In a view, these are computed for all rows of a stream or of an uncorrelated table. Only their results are compared.
	quiet := len(statements)
	statements = append(statements,
		"SELECT id, CASE WHEN ok THEN (SELECT sum(10 / q) FROM clicks WHERE o = orders.id) END AS v FROM orders",
		"SELECT id, CASE WHEN id > 9 THEN (SELECT sum(10 / q) FROM items) END AS v FROM orders",
		"SELECT id, CASE WHEN ok THEN (SELECT sum(10 / q) FROM items WHERE o = 1) END AS v FROM orders",
		"SELECT id, id < 9 OR id IN (SELECT code::int FROM items) AS v FROM orders",
		"SELECT id, CASE WHEN id > 9 THEN (SELECT max(q) FROM items HAVING 10 / count(*) > 1) END AS v FROM orders",
		"SELECT * FROM (SELECT id, n = 0 OR n IN (SELECT 10 / q FROM items WHERE o = 1) AS v FROM orders) q WHERE id < 3",
		"SELECT CASE WHEN (SELECT min(q) FROM items) > 0 THEN (SELECT sum(10 / q) FROM items) END AS v",
	)
	follow(t, statements, []string{
		guardedTables,
		`INSERT INTO orders VALUES (4, 'none', 'none', 0, false); INSERT INTO items VALUES (4, 4, 0, 'y');
			UPDATE orders SET extras = 'none', ref = 'none', n = 0, ok = false WHERE id = 1`,
		`UPDATE orders SET extras = '3,4', ref = '3', n = 1, ok = true WHERE id IN (1, 3); DELETE FROM orders WHERE id = 4`,
	}, func(leat *node, view, statement string) {
		letter := leat.deadLetters(view)
		if letter != "" && !slices.Contains(statements[quiet:], statement) {
			leat.t.Errorf("%s\nhas the dead letter %s", statement, letter)
		}
	})
}

// TestGuardsWithLongValues has subqueries that read an outer value which is too long for the key of a group.
func TestGuardsWithLongValues(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var statements []string
	for _, condition := range []string{
		"o = (body->>'order')::int", "o = length(note) / 100000", "o = notes.id AND note <> ''",
	} {
		statements = append(statements,
			"SELECT id, CASE WHEN ok THEN (SELECT sum(10 / q) FROM items WHERE "+condition+") END AS v FROM notes")
	}
	follow(t, append(statements,
		"SELECT id, CASE WHEN ok THEN (SELECT 10 / id FROM items WHERE id = notes.id AND code < note) END AS v FROM notes",
	), []string{
		guardedTables + `; CREATE TABLE notes (id int PRIMARY KEY, ok bool, note text, body jsonb);
			INSERT INTO notes VALUES (1, true, repeat('x', 100000), jsonb_build_object('order', 1, 's', repeat('x', 100000))),
				(2, false, repeat('x', 200000), '{"order": "none"}')`,
		`UPDATE notes SET body = '{"order": 2}' WHERE id = 2; INSERT INTO items VALUES (4, 1, 1, '')`,
	}, wantNoDeadLetters)
}

// TestLongKeysInSingleSelects has values that are too long for a key of a continuous query. The plan of a guarded
// subquery groups by such a value, although the statement does not.
func TestLongKeysInSingleSelects(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const script = guardedTables + `;
		CREATE TABLE notes (id int PRIMARY KEY, ok bool, note text);
		CREATE TABLE posts (id int, ok bool, note text);
		INSERT INTO notes VALUES (1, true, repeat('x', 100000)), (2, false, 'x'), (3, true, '7'),
			(4, true, repeat('x', 100000)), (5, true, repeat('x', 100000) || 'y');
		INSERT INTO posts SELECT * FROM notes`
	postgres := connect(t, startPostgres(t))
	postgres.must(script)
	answers := map[string]answer{}
	for _, table := range []string{"notes", "posts"} {
		for _, text := range []string{
			"SELECT id, CASE WHEN ok THEN (SELECT sum(10 / q) FROM items WHERE code = note) END AS v FROM " + table,
			"SELECT id, CASE WHEN ok THEN (SELECT count(10 / q) FROM items WHERE code = note) END AS v FROM " + table,
			"SELECT length(note), count(*), min(id) FROM " + table + " GROUP BY note",
			"SELECT count(*) FROM (SELECT DISTINCT note FROM " + table + ") n",
		} {
			want, err := postgres.run(text)
			if err != nil {
				t.Fatalf("%s\nfails in Postgres: %v", text, err)
			}
			answers[text] = want
		}
	}
	synctest.Test(t, func(t *testing.T) {
		leat := startNode(t)
		leat.must(script)
		for text, want := range answers {
			if v := leat.judge(text, want, false); v.outcome != right {
				t.Errorf("%s\n%s", text, v.reason)
			}
		}
	})
}

// TestManySubqueries has statements whose guards and semi joins take more steps than one byte can number.
func TestManySubqueries(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var columns, conditions []string
	for i := range 45 {
		const column = "CASE WHEN ok THEN (SELECT sum(%d / id) FROM items WHERE o = t.id) END AS c%[1]d"
		columns = append(columns, fmt.Sprintf(column, i))
	}
	for i := range 260 {
		conditions = append(conditions, fmt.Sprintf("n + %d <> low", i))
	}
	follow(t, []string{
		"SELECT id, " + strings.Join(columns, ", ") + " FROM orders t",
		"SELECT id FROM orders, (SELECT min(q) AS low FROM items) s WHERE " + strings.Join(conditions, " AND "),
	}, []string{guardedTables, "UPDATE orders SET ok = NOT ok; DELETE FROM items WHERE q = 0"}, wantNoDeadLetters)
}

func wantNoDeadLetters(leat *node, view, statement string) {
	if letter := leat.deadLetters(view); letter != "" {
		leat.t.Errorf("%s\nhas the dead letter %.500s", statement, letter)
	}
}

// TestSubqueriesThatHaveToFail has errors that a guard or a semi join must not hide.
func TestSubqueriesThatHaveToFail(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leat := startNode(t)
		leat.must(guardedTables)
		for text, want := range map[string]string{
			"SELECT id FROM orders WHERE n > (SELECT q FROM items)":                                     "more than one row",
			"SELECT id FROM orders WHERE (SELECT q FROM items) = n":                                     "more than one row",
			"SELECT id FROM orders WHERE n > (SELECT q FROM items WHERE o = orders.id)":                 "more than one row",
			"SELECT id FROM orders WHERE ok OR 1 < (SELECT sum(10 / q) FROM items WHERE o = orders.id)": "division by zero",
			"SELECT id FROM orders WHERE ok OR EXISTS (SELECT FROM items WHERE items.id = ref::int)":    "invalid input",
			"SELECT id FROM orders WHERE ok OR 1 < (SELECT sum(10 / q) FROM items)":                     "division by zero",
			"SELECT id FROM orders WHERE 1 / n > 0 OR 1 < (SELECT sum(q / id) FROM clicks)":             "division by zero",
		} {
			if _, err := leat.run(text); sqlstate.As(err) == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s gives the error %v, want %s", text, err, want)
			}
			leat.must("CREATE MATERIALIZED VIEW v AS " + text + "; TABLE v")
			if letter := leat.deadLetters("v"); !strings.Contains(letter, want) {
				t.Errorf("%s has the dead letter %s, want %s", text, letter, want)
			}
			leat.must("DROP MATERIALIZED VIEW v")
		}
	})
}

// comparisons returns statements that compare the rows of t with a bound that depends on all rows of u.
func comparisons() (statements []string) {
	var conditions []string
	for _, op := range []string{"<", "<=", ">", ">=", "<>", "="} {
		conditions = append(conditions, "v "+op+" (SELECT avg(v) FROM u)", "(SELECT count(*) FROM u) "+op+" v")
	}
	for _, c := range append(conditions,
		"v > (SELECT avg(v) FROM t)",
		"NOT v + 1 > 1.5 * (SELECT avg(v::float8) FROM u)",
		"v > (SELECT avg(v) FROM u) + (SELECT count(*) / 9 + min(g) FROM u)",
		"v BETWEEN (SELECT avg(v) / 2 FROM u) AND (SELECT avg(v) FROM u)",
		"v > (SELECT min(v) FROM u) + (SELECT avg(v) FROM u) + (SELECT count(*) / 9 FROM u)",
		"g = 1 AND v > (SELECT avg(v) FROM u HAVING count(*) > 2)",
		"v >= coalesce((SELECT avg(v) FROM u), 2)",
		"v < (SELECT v FROM u ORDER BY v DESC NULLS LAST OFFSET 1 LIMIT 1)",
		"v < (SELECT avg(v) FROM u GROUP BY g HAVING g + 1 = 1)",
		"v::text > (SELECT max(v)::text FROM u)",
		"v > (SELECT avg(v) FROM u WHERE u.g = t.g)",
	) {
		statements = append(statements, "SELECT id FROM t WHERE "+c)
	}
	return append(statements,
		"SELECT v, count(*) FROM t GROUP BY v HAVING sum(v) > (SELECT avg(v) FROM u)",
		"SELECT t.id FROM t JOIN t o ON o.id = t.v WHERE t.v > (SELECT avg(v) FROM u)",
		"SELECT id FROM (SELECT avg(v) AS mean FROM u) s, t WHERE v BETWEEN mean - 1 AND 2 * mean",
		"SELECT id FROM t, (SELECT avg(v) AS mean FROM u) s, (SELECT min(v) AS low FROM u) m WHERE v > mean + low",
		"SELECT count(*) FROM t WHERE v > (SELECT avg(v) FROM u)",
	)
}

const comparedTables = `CREATE TABLE t (id int PRIMARY KEY, g int, v int); CREATE TABLE u (id int PRIMARY KEY, g int, v int);`

// TestComparisonsWithASubquery changes the subquery from empty to null, through several values, and back.
func TestComparisonsWithASubquery(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	statements := append(comparisons(), "SELECT id, mean FROM t, (SELECT avg(v) AS mean FROM u) s WHERE v > mean")
	follow(t, statements, []string{
		comparedTables + "INSERT INTO t SELECT i, i % 2, nullif(i % 7, 6) FROM generate_series(1, 12) i",
		"INSERT INTO u VALUES (1, 0, NULL)",
		"INSERT INTO u VALUES (2, 0, 1), (3, 1, 5)",
		"INSERT INTO u VALUES (4, 0, 2); UPDATE t SET v = 3 WHERE id < 3; DELETE FROM t WHERE id = 4",
		"DELETE FROM u WHERE id < 4; INSERT INTO t VALUES (20, NULL, 2)",
		"DELETE FROM u",
	}, wantNoDeadLetters)
}

// TestWorkOfComparisons counts the rows that the steps of a view emit for inserts that move its bound past a few of
// 1,000 rows. A plan that joins all rows to the new bound emits hundreds for each insert.
func TestWorkOfComparisons(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const inserts, mostPerInsert = 3, 60
	synctest.Test(t, func(t *testing.T) {
		leat, statements := startNode(t), comparisons()
		leat.must(comparedTables + `INSERT INTO t SELECT i, i % 2, i FROM generate_series(1, 1000) i;
			INSERT INTO u SELECT * FROM t WHERE id <= 500`)
		var before []int
		for i, text := range statements {
			leat.must(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s", i, text))
			before = append(before, leat.emittedRows(fmt.Sprint("v", i)))
		}
		for i := range inserts {
			leat.must(fmt.Sprintf("INSERT INTO u VALUES (%d, 0, %[1]d); INSERT INTO t VALUES (-%[1]d, 0, 0)", 501+i))
			synctest.Wait()
		}
		for i, text := range statements {
			if work := leat.emittedRows(fmt.Sprint("v", i)) - before[i]; work < inserts || work > inserts*mostPerInsert {
				t.Errorf("%s\nemits %d rows in its steps for %d inserts", text, work, inserts)
			}
		}
	})
}

// emittedRows waits until a view is up to date, and returns how many rows all of its steps have emitted.
func (n *node) emittedRows(view string) (rows int) {
	n.must("SELECT * FROM " + view + " LIMIT 1")
	var plan struct {
		Nodes []struct {
			RowsOut int `json:"rows_out"`
		}
	}
	text, err := n.manager.Status.Plan(n.t.Context(), view, "json")
	if err == nil {
		err = json.Unmarshal(text, &plan)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	for _, step := range plan.Nodes {
		rows += step.RowsOut
	}
	return rows
}
