package protocols

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"leat/tests/nodetest"
)

// dbtProject is a copy of testdata/sqlclients/dbt/shop, with the node that it builds on.
type dbtProject struct {
	dir      string
	commands io.Writer      // the input of commands.py
	printed  *bufio.Scanner // its output
	conn     *pgx.Conn
	http     *nodetest.Client
}

// newDBTProject installs dbt, and client/dbt as its users do. Only the download of dbt may skip the test.
func newDBTProject(t *testing.T) *dbtProject {
	t.Helper()
	packages := pip("dbt")
	packages.command = append(packages.command, "--no-compile", "--no-deps")
	c := downloadKafkaClients(t, "sqlclients", packages)
	source, err := filepath.Abs("../../client/dbt")
	if err != nil {
		t.Fatal(err)
	}
	dbt, adapter := filepath.Join(c.dir, "dbt"), filepath.Join(c.dir, "adapter")
	path := "PYTHONPATH=" + dbt + string(os.PathListSeparator) + adapter
	c.run(t, "", "", "env", path, "python3", "-m", "pip", "install", "-q", "--no-index", "--no-deps",
		"--no-build-isolation", "--target", adapter, source)

	node, _, conn := startWithSQLTables(t)
	port := strconv.Itoa(int(conn.Config().Port))
	p := &dbtProject{dir: filepath.Join(dbt, "shop"), conn: conn, http: nodetest.Dial(t, node.URL)}
	p.start(t, path, "DO_NOT_TRACK=1", "LEAT_SQL_PORT="+port)
	return p
}

// start starts commands.py, which runs until the test ends.
func (p *dbtProject) start(t *testing.T, env ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), clientTime)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "python3", "../commands.py")
	out, err := cmd.StdoutPipe()
	cmd.Dir, cmd.Env, cmd.Stderr = p.dir, append(os.Environ(), env...), cmd.Stdout
	if err == nil {
		p.commands, err = cmd.StdinPipe()
	}
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test has killed it
	p.printed = bufio.NewScanner(out)
}

// run runs a command of dbt, and returns what it prints.
func (p *dbtProject) run(t *testing.T, command string) (printed string, succeeded bool) {
	t.Helper()
	_, err := fmt.Fprintln(p.commands, command)
	var lines []string
	for p.printed.Scan() {
		if outcome, last := strings.CutPrefix(p.printed.Text(), "command succeeded: "); last {
			return strings.Join(lines, "\n"), outcome == "True"
		}
		lines = append(lines, p.printed.Text())
	}
	t.Fatalf("the process ends during dbt %s (%v, %v):\n%s", command, err, p.printed.Err(), strings.Join(lines, "\n"))
	return "", false
}

// edit replaces a text throughout a file of the project.
func (p *dbtProject) edit(t *testing.T, file, old, next string) {
	t.Helper()
	path := filepath.Join(p.dir, file)
	text, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(text), old) {
		t.Fatalf("%s lacks %q (%v)", file, old, err)
	}
	if err := os.WriteFile(path, []byte(strings.ReplaceAll(string(text), old, next)), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (p *dbtProject) wantRows(t *testing.T, sql, want string) {
	t.Helper()
	rows, _ := p.conn.Query(nodetest.Deadline(t), sql) // CollectRows returns the error
	got, err := pgx.CollectRows(rows, pgx.CollectableRow.Values)
	if err != nil || fmt.Sprint(got) != want {
		t.Errorf("%s gives %v (%v), want %s", sql, got, err, want)
	}
}

// computation has the parts of a query's status that change if it is computed again, or dropped and created.
type computation struct {
	CreatedMs  int64  `json:"created_ms"`
	Version    string `json:"version"`
	Rebuilding bool   `json:"-"`
}

// computations returns those of all queries by their names.
func (p *dbtProject) computations(t *testing.T) map[string]computation {
	t.Helper()
	var list struct {
		Queries []struct {
			computation
			Name    string
			Rebuild json.RawMessage
		}
	}
	body, err := p.http.Get(nodetest.Deadline(t), "/queries", nil)
	if err == nil {
		err = json.Unmarshal(body, &list)
	}
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]computation{}
	for _, q := range list.Queries {
		q.Rebuilding = q.Rebuild != nil
		all[q.Name] = q.computation
	}
	return all
}

// wantComputed runs dbt, which has to compute exactly the named queries from the start. The names are sorted.
func (p *dbtProject) wantComputed(t *testing.T, command string, want ...string) {
	t.Helper()
	before := p.computations(t)
	if printed, succeeded := p.run(t, command); !succeeded {
		t.Fatalf("dbt %s fails:\n%s", command, printed)
	}
	var got []string
	for name, c := range p.computations(t) {
		if c != before[name] {
			got = append(got, name)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("dbt %s computes %v, want %v", command, got, want)
	}
}

// TestSQLClientDBT changes a project step by step. Each command of dbt takes seconds, so some steps make several changes.
func TestSQLClientDBT(t *testing.T) {
	const (
		byRegion, orderCount, byManager = "mart.by_region", "mart.order_count", "mart_reports.by_manager"

		totals = `SELECT manager, total::text FROM mart_reports.by_manager ORDER BY 1`
		kinds  = `SELECT relname::text, relkind::text FROM pg_class
			WHERE relnamespace = 'mart'::regnamespace AND relkind IN ('r', 'v', 'm') ORDER BY 1`
	)
	p := newDBTProject(t)
	p.wantComputed(t, "build", byRegion, orderCount, byManager)
	p.wantRows(t, kinds, "[[by_region m] [order_count m] [regions r] [sales v]]")
	p.wantRows(t, totals, `[[Ada "A.", Countess 14.75] [Grace 7.00]]`)
	p.wantRows(t, `SELECT * FROM mart_dbt_test__audit.small_totals`, "[[south]]")
	var definition string
	err := p.conn.QueryRow(nodetest.Deadline(t), "SHOW CREATE MATERIALIZED VIEW "+orderCount).Scan(nil, &definition)
	if err != nil || !strings.Contains(definition, "100ms") {
		t.Errorf("the options of the model are not in %q (%v)", definition, err)
	}

	t.Log("Without a change, neither the models nor the seed start a rebuild.")
	p.wantComputed(t, "build")

	t.Log("An edited model rebuilds itself and its dependent.")
	p.edit(t, "models/by_region.sql", "sum(amount)", "max(amount)")
	p.wantComputed(t, "run", byRegion, byManager)
	p.wantRows(t, totals, `[[Ada "A.", Countess 10.50] [Grace 7.00]]`)

	t.Log("A view may break only the dependents that the run replaces too.")
	p.edit(t, "models/sales.sql", "region, amount", "region, amount as paid")
	p.edit(t, "models/by_region.sql", "max(amount)", "max(paid)")
	p.edit(t, "models/properties.yml", "amount:", "paid:")
	p.wantPrinted(t, "run --select sales", false, `would break materialized view "mart.by_region"`)
	p.wantRows(t, `CREATE VIEW unmanaged AS SELECT amount FROM mart.sales`, "[]")
	p.wantPrinted(t, "run", false, `view "unmanaged"`)
	p.wantRows(t, `DROP VIEW unmanaged`, "[]")
	p.wantComputed(t, "run", byRegion, byManager)
	p.wantRows(t, totals, `[[Ada "A.", Countess 10.50] [Grace 7.00]]`)

	t.Log("An edited seed rebuilds nothing, and a materialized view becomes a view.")
	p.edit(t, "seeds/regions.csv", "Grace", "Hopper")
	p.edit(t, "models/order_count.sql", "'materialized_view'", "'view'")
	p.wantComputed(t, "build --select regions+ order_count")
	p.wantRows(t, totals, `[[Ada "A.", Countess 10.50] [Hopper 7.00]]`)

	t.Log("A full refresh computes an unchanged model again.")
	p.wantComputed(t, "run --full-refresh --select by_manager", byManager)

	t.Log("What is refused changes nothing.")
	p.edit(t, "seeds/regions.csv", "2026-02-01", "never")
	p.edit(t, "models/order_count.sql", "'view'", "'incremental'")
	p.edit(t, "models/by_region.sql", "'table') }}\nselect region", "'view') }}\nselect nothing")
	printed, succeeded := p.run(t, "build --select regions order_count by_region --indirect-selection empty")
	for _, want := range []string{`"never"`, "Leat has no incremental models", `column "nothing" does not exist`} {
		if succeeded || !strings.Contains(printed, want) {
			t.Errorf("dbt does not fail with %s:\n%s", want, printed)
		}
	}
	p.wantRows(t, kinds, "[[by_region m] [order_count v] [regions r] [sales v]]")
	p.wantRows(t, totals, `[[Ada "A.", Countess 10.50] [Hopper 7.00]]`)

	checkSeedEdits(t, p)
	checkSeedsWithSinks(t, p)
	checkComputedModels(t, p)
}

func (p *dbtProject) write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, file), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// wantPrinted runs dbt, and checks its outcome and parts of its output.
func (p *dbtProject) wantPrinted(t *testing.T, command string, succeeds bool, parts ...string) {
	t.Helper()
	printed, succeeded := p.run(t, command)
	if succeeded != succeeds || slices.ContainsFunc(parts, func(s string) bool { return !strings.Contains(printed, s) }) {
		t.Fatalf("dbt %s: want success %t and %q:\n%s", command, succeeds, parts, printed)
	}
}

func checkSeedEdits(t *testing.T, p *dbtProject) {
	const seed = "seed --select plain keyed stream"
	p.write(t, "seeds/properties.yml", `seeds:
  - {name: plain, config: {unique_key: Name}} # release 0.6 ignored it, so the file may have duplicates and nulls
  - {name: keyed, config: {unique_key: Name, options: {table: true}}}
  - {name: stream, config: {options: {table: false}}}`)
	p.write(t, "seeds/plain.csv", "Name,n\na,1\na,1\n,2\nb,3\nc,4\n")
	p.write(t, "seeds/keyed.csv", "Name,n\na,1\nb,3\nc,4\n")
	p.write(t, "seeds/stream.csv", "n\n1\n")
	p.wantComputed(t, seed)
	p.wantRows(t, `INSERT INTO mart.plain VALUES ('manual', 0)`, "[]")
	for _, name := range []string{"plain", "keyed"} {
		p.wantRows(t, fmt.Sprintf(`CREATE MATERIALIZED VIEW %s_sum AS SELECT sum(n) FROM mart.%[1]s`, name), "[]")
		p.wantRows(t, fmt.Sprintf(`REFRESH MATERIALIZED VIEW %s_sum`, name), "[]")
	}
	results := func() string {
		var all []byte
		for _, name := range []string{"plain_sum", "keyed_sum"} {
			body, err := p.http.Get(nodetest.Deadline(t), "/queries/"+name+"/results", nil)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, body...)
		}
		return string(all)
	}
	before := strings.Count(results(), `"sum":`)

	t.Log("Edits that keep the sums of seeds write no other sum on the way.")
	p.write(t, "seeds/plain.csv", "Name,n\n,2\na,1\nb,4\nd,4\n")
	p.write(t, "seeds/keyed.csv", "Name,n\na,1\nb,5\nd,2\n")
	p.write(t, "seeds/stream.csv", "n\n1\n2\n")
	p.wantPrinted(t, seed, true, "INSERT 4 (5 changed)", "INSERT 3 (3 changed)", "INSERT 2 (1 changed)",
		`The unique_key of "mart"."plain" has no effect`)
	p.wantRows(t, `TABLE mart.plain ORDER BY 1`, "[[a 1] [b 4] [d 4] [<nil> 2]]")
	p.wantRows(t, `SELECT * FROM plain_sum, keyed_sum`, "[[11 8]]")
	if after := results(); before == 0 || strings.Count(after, `"sum":`) != before {
		t.Errorf("the views had written %d sums, and now have %s", before, after)
	}

	p.write(t, "seeds/keyed.csv", "Name,n\na,1\na,2\n")
	p.write(t, "seeds/stream.csv", "n\n2\n")
	p.wantPrinted(t, seed, false, "UNCHANGED 4", "have the unique_key a", "is truncated")
	p.wantRows(t, `TABLE mart.keyed ORDER BY 1`, "[[a 1] [b 5] [d 2]]")
	p.wantRows(t, `TABLE mart.stream`, "[[2]]")
}

// checkSeedsWithSinks checks that a seed is append-only exactly if the key of a sink would be refused otherwise.
func checkSeedsWithSinks(t *testing.T, p *dbtProject) {
	const sink = "{{ config(materialized='table', options={'sink': {'kv': 'prices', 'key': 'id'}}) }}\n"
	p.write(t, "models/staged.sql", "{{ config(materialized='view') }} select * from {{ ref('copied') }}")
	p.write(t, "models/copy.sql", sink+"select * from {{ ref('staged') }} -- no group by id")
	p.write(t, "models/sums.sql", sink+"select id, sum(n) from {{ ref('summed') }} group by id")
	p.write(t, "models/missing.sql", sink+`select "Name" as id from {{ ref('keyed') }} k
		where not exists (select from {{ ref('summed') }} s where s.n = k.n)`)
	for _, name := range []string{"copied", "summed"} {
		p.write(t, "seeds/"+name+".csv", "id,n\n1,2\n1,3\n")
	}
	p.wantPrinted(t, "build --select copied+ summed+", true, "PASS=6")
	p.write(t, "seeds/summed.csv", "id,n\n1,2\n")
	p.wantPrinted(t, "seed --select summed", true, "INSERT 1 (1 changed)")
}

func checkComputedModels(t *testing.T, p *dbtProject) {
	const (
		table = "{{ config(materialized='table') }} "
		timed = table + "select n, now() as at from {{ ref('stream') }} -- 100%"
		live  = table + "select n from {{ ref('stream') }}"
		kinds = `SELECT relname::text, relkind::text FROM pg_class WHERE relname LIKE 'flip%' ORDER BY 1`
	)
	p.write(t, "models/timed.sql", timed)
	p.write(t, "models/flip.sql", live)
	p.write(t, "models/reader.sql", table+"select sum(n) from {{ ref('timed') }}")
	p.wantPrinted(t, "run --select timed+ flip", true, `"timed" is computed once in each run`)
	p.wantRows(t, `INSERT INTO mart.stream VALUES (5)`, "[]")
	p.wantRows(t, `TABLE mart.reader`, "[[2]]")

	t.Log("The next run has the new rows and a new column, and a materialized view becomes a table.")
	p.edit(t, "models/timed.sql", "as at", "as at, array['', null] as list")
	p.write(t, "models/flip.sql", timed)
	p.wantPrinted(t, "run --select timed flip", true, "SELECT 2")
	p.wantRows(t, `SELECT DISTINCT sum, list::text FROM mart.reader, mart.timed`, `[[7 {"",NULL}]]`)
	p.wantRows(t, kinds, "[[flip r] [flip__dbt_computed v]]")

	t.Log("It becomes a materialized view again. Dependents and the tables of others stay.")
	p.wantRows(t, `CREATE TABLE mart.taken (n int) WITH ("table" = true)`, "[]")
	p.write(t, "models/taken.sql", timed)
	p.write(t, "models/flip.sql", live)
	p.write(t, "models/timed.sql", live)
	p.write(t, "models/strict.sql", strings.Replace(timed, "'table'", "'materialized_view'", 1))
	p.wantPrinted(t, "run --select timed flip taken strict", false, "is a table", "MODEL+", "current time", "ERROR=3")
	p.wantRows(t, kinds, "[[flip m]]")
	p.wantRows(t, `SELECT * FROM mart.reader, mart.timed__dbt_computed`, "[[7 2]]")
}
