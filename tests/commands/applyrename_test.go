package commands

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"leat/internal/testenv"
)

func TestApplyRenamesAlert(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r, d := newAlertReceiver(t)
	const oldKey, newKey = `/old", "batch": 1`, `/new", "batch": 1`
	d.write("queries/q.json", r.alert("a", 90, oldKey))
	d.want(0, "applied 2", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (91)")
	r.await("", 91)

	d.write("queries/q.json", r.alert("b", 90, oldKey))
	d.want(1, "to rename a query, use --prune", "apply", "DIR")
	d.want(4, `rows that query "a" has sent`, "diff", "DIR", "--allow-loss")
	d.write("queries/q.json", r.alert("b", 80, newKey))
	d.want(1, `rows that query "a" has sent`, "diff", "DIR", "--prune")
	d.write("queries/q.json", strings.Replace(r.alert("b", 80, oldKey), `"heat"`, `"heat", "start": "latest"`, 1))
	d.want(4, "drop query a\ncreate query b\n", "diff", "DIR", "--prune")

	d.write("queries/q.json", r.alert("b", 90, newKey))
	d.want(0, "alter query b (renamed from a)\napplied 1 change\n", "apply", "DIR", "--prune")
	d.want(3, "", "query", "show", "a")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (92)")
	r.await("", 91, 92)

	d.write("queries/q.json", r.alert("c", 80, newKey))
	d.want(4, "drop query b\ncreate query c\n", "diff", "DIR", "--prune", "--allow-loss")
	d.want(0, "alter query c (renamed from b)", "apply", "DIR", "--prune", "--from-now")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (93)")
	r.await("", 91, 92, 93)
	d.want(0, "no changes", "diff", "DIR", "--prune")

	d.write("queries/q.json", r.alert("d", 80, newKey))
	d.write("queries/reused.json", r.alert("c", 70, oldKey))
	d.want(1, `rows that query "c" has sent`, "apply", "DIR", "--prune", "--from-now")
}

// TestRenamedAndChangedQueryRepeatsNoRows follows each remedy of the refusals.
func TestRenamedAndChangedQueryRepeatsNoRows(t *testing.T) {
	t.Parallel()
	for _, start := range []string{`"earliest"`, `{"timestamp": 1}`} {
		d := newDeployment(t)
		write := func(file, name, filter string) {
			d.write("queries/"+file, fmt.Sprintf(`{"name": %q, "source": {"topic": "heat", "start": %s}, "filter": %q,
				"sink": {"topic": "sent"}}`, name, start, filter))
		}
		insert := func(v int, want string) {
			d.want(0, "", "sql", fmt.Sprintf("INSERT INTO heat VALUES (%d)", v))
			d.await("SELECT string_agg(v::text, ' ' ORDER BY v) FROM sent", "\n"+want+"\n")
		}
		d.write("a.sql", heatTable+"CREATE TABLE sent (v int)")
		write("q.json", "a", "v > 0")
		d.want(0, "applied", "apply", "DIR")
		insert(5, "5")

		write("q.json", "b", "v > 1")
		for _, command := range []string{"diff", "apply"} {
			d.want(1, `to run both, add a file for query "a"`, command, "DIR")
			d.want(1, "change it only in a later run, or add --from-now", command, "DIR", "--prune")
		}
		d.want(4, `rows that query "a" has sent`, "diff", "DIR", "--prune", "--allow-loss")
		write("a.json", "a", "v > 0")
		d.want(4, "create query b", "diff", "DIR")
		d.write("queries/a.json", "")
		d.want(0, "renamed from a", "apply", "DIR", "--prune", "--from-now")
		insert(6, "5 6")

		write("q.json", "c", "v > 1")
		d.want(0, "renamed from b", "apply", "DIR", "--prune")
		write("q.json", "c", "v > 2")
		d.want(0, "applied 1", "apply", "DIR", "--prune")
		insert(7, "5 6 7")
	}
}

// TestPruneKeepsRowsThatCannotBeComputedAgain: only the input of "total" has expired.
func TestPruneKeepsRowsThatCannotBeComputedAgain(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	const total = "CREATE MATERIALIZED VIEW total AS SELECT sum(v) FROM heat"
	d.write("a.sql", heatTable+"CREATE TABLE sent (v int)", "total.sql", total, "others.sql",
		`CREATE MATERIALIZED VIEW copy WITH (sink.topic = 'sent') AS TABLE heat;
		CREATE MATERIALIZED VIEW n AS SELECT count(*) FROM sent`)
	d.want(0, "applied", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (1), (2)")
	d.await("SELECT * FROM total, n", "3,2")
	d.want(0, "", "topic", "delete-before", "heat", "--partition", "0", "--offset", "1")
	d.write("others.sql", "")
	d.want(0, "applied 2", "apply", "DIR", "--prune")

	renamed := strings.Replace(total, "total", "sums", 1)
	for _, text := range []string{"", renamed + " WHERE v > 0", strings.Replace(total, "MATERIALIZED ", "", 1)} {
		d.write("total.sql", text)
		for _, command := range []string{"diff", "apply"} {
			d.want(1, `the rows of query "total" cannot be computed again`, command, "DIR", "--prune")
		}
		d.want(4, "cannot be computed again", "diff", "DIR", "--prune", "--allow-loss")
	}
	d.write("total.sql", renamed)
	d.want(0, "renamed from total", "apply", "DIR", "--prune")
	d.await("TABLE sums", "\n3\n")
	d.write("total.sql", "")
	d.want(0, "drop materialized view sums", "apply", "DIR", "--prune", "--allow-loss")
}

// TestApplyRenamesQueryWithReaders deletes the input, so that only queries that keep their state have the right rows.
func TestApplyRenamesQueryWithReaders(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := newDeployment(t)
	files := map[string]string{
		"a.sql":          heatTable + `CREATE MATERIALIZED VIEW @ AS SELECT v % 2 AS k, sum(v) AS v FROM heat GROUP BY 1`,
		"b.sql":          `CREATE MATERIALIZED VIEW direct AS SELECT max(v) FROM @`,
		"c.sql":          `CREATE VIEW plain AS SELECT v FROM @; CREATE MATERIALIZED VIEW indirect AS SELECT min(v) FROM plain`,
		"d.sql":          `CREATE MATERIALIZED VIEW joined AS SELECT sum(a.v + b.v) FROM @ a JOIN query.@ b USING (k)`,
		"e.sql":          `CREATE VIEW unread AS TABLE @`,
		"queries/f.json": `{"name": "counted", "source": {"query": "@"}, "aggregate": {"n": "sum(v)"}, "emit": "changes"}`,
	}
	write := func(name string) {
		for path, text := range files {
			d.write(path, strings.ReplaceAll(text, "@", name))
		}
	}
	const all = "SELECT * FROM direct, indirect, joined, counted"
	write("sums")
	d.want(0, "applied", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (1), (2)")
	d.await(all, "2,1,6,3")
	write("totals")
	d.want(4, "drop materialized view sums", "diff", "DIR", "--prune")
	d.want(0, "", "topic", "delete-before", "heat", "--partition", "0", "--offset", "2")
	for path, text := range files {
		if path != "a.sql" {
			d.write(path, strings.ReplaceAll(text, "@", "sums"))
			d.want(1, `"sums"`, "apply", "DIR", "--prune")
			write("totals")
		}
	}
	for i, name := range []string{"totals", "sums"} {
		write(name)
		got := leat(t, "", d.environment, "apply", d.dir, "--prune")
		if strings.Count("\n"+got.out, "\nalter ") != 6 || !strings.Contains(got.out, "applied 6") {
			t.Fatalf("renaming to %s prints %s%s", name, got.out, got.err)
		}
		d.want(0, "no changes", "diff", "DIR", "--prune")
		d.want(0, "", "sql", "INSERT INTO heat VALUES (10)")
		d.await(all, fmt.Sprintf("%d,1,%d,%d", 12+10*i, 26+20*i, 13+10*i))
	}
}

func TestRenamedQueriesContinueTheirSinks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	database, lake := testenv.StartPostgres(t, "fsync=off"), deployment{t: t, dir: t.TempDir()}
	d := newDeployment(t, "--postgres=pg="+database.Address, "--files=lake="+lake.dir)
	d.write("t.sql", heatTable+"CREATE TABLE sent (v int); CREATE TABLE chained (v int)")
	for round, name := range []string{"first", "second", "third"} {
		for i, sink := range []string{
			`"topic": "sent"`, `"postgres": "pg", "table": "sent"`, `"kv": "sent", "key": "v"`,
			`"files": "lake", "path": "sent", "format": "ndjson", "every": "1s"`,
		} {
			d.write(fmt.Sprintf("queries/%d.json", i),
				fmt.Sprintf(`{"name": "%s%d", "sql": "SELECT v FROM heat", "sink": {%s}}`, name, i, sink))
		}
		d.write("r.sql", fmt.Sprintf("CREATE MATERIALIZED VIEW %s WITH (sink.topic = 'chained') AS TABLE %[1]s0", name))
		d.want(0, "applied", "apply", "DIR", "--prune")
		d.want(0, "", "sql", fmt.Sprintf("INSERT INTO heat VALUES (%d)", round+1))
		want := "123"[:round+1]
		const values = "SELECT string_agg(v::text, '' ORDER BY v) FROM "
		d.await(values+"sent", "\n"+want+"\n")
		d.await(values+"chained", "\n"+want+"\n")
		d.await("SELECT count(*) FROM kv.sent", fmt.Sprintf("\n%d\n", round+1))
		testenv.Succeeds(t, "the table and the files have each row once", func() error {
			var lines string
			for path, text := range lake.files("sent") {
				if filepath.Ext(path) == ".ndjson" && strings.HasPrefix(path, "first3-") {
					lines += text
				}
			}
			if strings.Count(lines, "\n") != round+1 || database.Query(t, "select to_regclass('sent') is null") == "t" {
				return fmt.Errorf("the table is missing, or the files have %q", lines)
			}
			if got := database.Query(t, values+"sent"); got != want {
				return fmt.Errorf("the table has %s", got)
			}
			return nil
		})
	}
	if got := database.Query(t, "select count(*) from leat_sinks"); got != "1" {
		t.Errorf("the sink has %s positions", got)
	}
}

// writeCopies defines a query for each name. The i-th one appends the table heat to the table sent<i>.
func writeCopies(d deployment, names ...string) {
	text := heatTable
	for i, name := range names {
		text += fmt.Sprintf(`CREATE TABLE sent%d (v int);
			CREATE MATERIALIZED VIEW %s WITH (sink.topic = 'sent%[1]d') AS SELECT v FROM heat;`, i, name)
	}
	d.write("copies.sql", text)
}

func TestReusedNameDoesNotRepeatRows(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	writeCopies(d, "a", "b")
	d.want(0, "applied", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (1)")
	const sent = "SELECT string_agg(v::text, '' ORDER BY v) FROM (TABLE sent0 UNION ALL TABLE sent1) s"
	d.await(sent, "\n11\n")
	for _, names := range [][]string{{"b", "a"}, {"b", "c"}, {"c", "b", "a"}, {"b"}} {
		writeCopies(d, names...)
		d.want(1, `rows that query "a" has sent; to rename a query, use --prune and a free name`, "diff", "DIR", "--prune")
		d.want(4, `rows that query "a" has sent`, "diff", "DIR", "--prune", "--allow-loss")
	}
	for _, names := range [][]string{{"c", "b"}, {"c", "a"}, {"b", "a"}} {
		writeCopies(d, names...)
		d.want(0, "renamed from", "apply", "DIR", "--prune")
	}
	d.want(0, "", "sql", "INSERT INTO heat VALUES (2)")
	d.await(sent, "\n1122\n")
}

func TestReusedNameOfAChangedQueryDoesNotRepeatRows(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	writeCopies(d, "a", "b")
	d.want(0, "applied", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (1)")
	d.await("SELECT * FROM sent0, sent1", "1,1")
	writeCopies(d, "b", "a")
	d.write("copies.sql", strings.ReplaceAll(d.files(".")["copies.sql"], "FROM heat", "FROM heat WHERE v > 0"))
	d.want(1, `rows that query "a" has sent`, "apply", "DIR")
}

func TestQueriesWithoutResultsMaySwapNames(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	writeCopies(d, "a", "b")
	d.want(0, "applied", "apply", "DIR")
	writeCopies(d, "b", "a")
	d.want(0, "applied 2", "apply", "DIR", "--prune")
}

func TestApplyReplacesAQueryByAnother(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	write := func(high, all string) {
		d.write("a.sql", heatTable+`CREATE TABLE alerts (v int); CREATE TABLE copies (v int);
			CREATE MATERIALIZED VIEW `+all+` WITH (sink.topic = 'copies') AS TABLE heat`)
		name, filter, _ := strings.Cut(high, ":")
		d.write("queries/q.json", fmt.Sprintf(`{"name": %q, "source": {"topic": "heat"}, "filter": %q, "sink": {"topic": "alerts"}}`,
			name, filter))
	}
	const values = "SELECT string_agg(v::text, ' ' ORDER BY v) FROM "
	write("high:v > 0", "first")
	d.want(0, "applied", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (5), (-5)")
	d.await(values+"alerts", "\n5\n")
	d.await(values+"copies", "\n-5 5\n")
	d.want(0, "", "query", "pause", "high")
	write("low:v < 0", "second")
	d.want(1, `rows that query "high" has sent`, "apply", "DIR", "--prune")
	d.want(0, "second (renamed from first)\ndrop query high\ncreate query low\n", "apply", "DIR", "--prune", "--allow-loss")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (-7)")
	d.await(values+"alerts", "\n-7 -5 5\n")
	d.await(values+"copies", "\n-7 -5 5\n")
}

func TestConcurrentRunsRenameAndPrune(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	writeCopies(d, "first")
	d.want(0, "applied", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (1)")
	for round := range 8 {
		d.want(0, "", "sql", "CREATE VIEW extra AS SELECT 1")
		writeCopies(d, fmt.Sprint("q", round))
		var runs sync.WaitGroup
		for range 3 {
			runs.Go(func() { d.want(0, "", "apply", "DIR", "--prune") })
		}
		runs.Wait()
		d.want(0, "no changes", "diff", "DIR", "--prune")
	}
	d.want(0, "", "sql", "INSERT INTO heat VALUES (2)")
	d.await("SELECT string_agg(v::text, '' ORDER BY v) FROM sent0", "\n12\n")
}
