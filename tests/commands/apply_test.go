package commands

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// deployment is a node with a folder of definitions.
type deployment struct {
	t           *testing.T
	dir         string
	environment map[string]string
}

func newDeployment(t *testing.T, flags ...string) deployment {
	return deployment{t, t.TempDir(), map[string]string{"LEAT_SERVER": start(t, t.TempDir(), flags...).URL}}
}

// write takes pairs of a path and a text, and writes those files. An empty text removes the file.
func (d deployment) write(files ...string) {
	d.t.Helper()
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(d.dir, files[i])
		err := os.MkdirAll(filepath.Dir(path), 0o777)
		if err == nil && files[i+1] == "" {
			err = os.Remove(path)
		} else if err == nil {
			err = os.WriteFile(path, []byte(files[i+1]), 0o666)
		}
		if err != nil {
			d.t.Fatal(err)
		}
	}
}

// want runs a command, with DIR replaced by the folder, and checks its exit code. Its output, without the lines of
// diffs, has to contain text.
func (d deployment) want(exit int, text string, args ...string) {
	d.t.Helper()
	for i := range args {
		args[i] = strings.Replace(args[i], "DIR", d.dir, 1)
	}
	got, shown := leat(d.t, "", d.environment, args...), ""
	for line := range strings.Lines(got.out + got.err) {
		if !strings.HasPrefix(line, "    ") {
			shown += strings.ReplaceAll(line, d.dir, "DIR")
		}
	}
	if got.exit != exit || !strings.Contains(shown, text) {
		d.t.Errorf("leat %q exits with %d and prints\n%s\nwant %d and %s", args, got.exit, shown, exit, text)
	}
}

// await repeats a statement until its output contains text.
func (d deployment) await(statement, text string) {
	d.t.Helper()
	testenv.Succeeds(d.t, statement, func() error {
		if got := leat(d.t, "", d.environment, "sql", "-o", "csv", statement); !strings.Contains(got.out+got.err, text) {
			return errors.New(got.out + got.err)
		}
		return nil
	})
}

func (d deployment) files(folder string) map[string]string {
	files, root := map[string]string{}, os.DirFS(filepath.Join(d.dir, folder))
	_ = fs.WalkDir(root, ".", func(path string, _ fs.DirEntry, _ error) error {
		if text, err := fs.ReadFile(root, path); err == nil {
			files[path] = string(text)
		}
		return nil
	})
	return files
}

const (
	ordersFile = "CREATE TABLE shop.orders (id int PRIMARY KEY, amount int, note text);\n"
	viewsFile  = `CREATE MATERIALIZED VIEW shop.total AS SELECT sum(amount) FROM shop.large;
CREATE VIEW shop.large AS SELECT amount, note FROM shop.orders WHERE amount > 5`
	perHour = `{"name": "hourly", // a comment
"source": {"topic": "flights"}, "window": {"tumbling": "1h"}, "aggregate": [{"fn": "max", "field": "delay", "as": "worst"}]}`
)

func TestApply(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("a.sql", "\ufeff"+strings.ReplaceAll(viewsFile, "\n", "\r\n"), "tables/z.SQL", ordersFile, "README.md", "text",
		".git/x.sql", "not SQL")
	d.want(4, "create table shop.orders\ncreate view shop.large\ncreate materialized view shop.total\n", "diff", "DIR")
	d.want(1, "does not exist", "sql", "TABLE shop.orders")
	d.want(0, "applied 3 changes", "apply", "DIR")
	d.want(0, "sum\n10\n", "sql", "-o", "csv", "INSERT INTO shop.orders VALUES (1, 3), (2, 10); TABLE shop.total")
	d.write("a.sql", viewsFile)
	d.want(0, "no changes", "diff", "DIR")

	// The view drops its column before the table does.
	d.write("a.sql", strings.NewReplacer(", note", "", "> 5", "> 1").Replace(viewsFile),
		"tables/z.SQL", strings.Replace(ordersFile, ", note text", "", 1))
	d.want(4, "alter view shop.large\nrebuild materialized view shop.total\nalter table shop.orders\n", "diff", "DIR")
	d.want(0, "applied 3 changes", "apply", "DIR")
	d.want(0, "sum\n13\n", "sql", "-o", "csv", "TABLE shop.total")

	// Nothing changes unless all of the plan succeeds.
	d.write("b.sql", "CREATE VIEW fine AS SELECT 1;\n\nCREATE VIEW wrong AS\nSELECT amont FROM shop.orders")
	d.want(1, `DIR/b.sql:4: column "amont" does not exist`, "apply", "DIR")
	d.want(1, "does not exist", "sql", "TABLE fine")

	d.write("a.sql", "", "tables/z.SQL", "", "b.sql", "CREATE VIEW fine AS SELECT 1")
	d.want(0, "applied 1 change\n", "apply", "DIR")
	d.want(0, "no changes", "apply", "DIR", "--prune", "--prefix", "other.")
	d.want(0, "drop materialized view shop.total\ndrop view shop.large\napplied 2", "apply", "DIR", "--prune")
	d.want(0, "count\n2\n", "sql", "-o", "csv", "SELECT count(*) FROM shop.orders")
}

func TestRefusedDefinitions(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("t.sql", ordersFile+"CREATE TABLE log (v int); CREATE MATERIALIZED VIEW n AS SELECT count(*) FROM log",
		"topics/raw.json", `{"partitions": 2, "ttl_ms": 60000}`)
	d.want(0, "applied 4", "apply", "DIR")
	d.want(0, "count\n2\n", "sql", "-o", "csv", "INSERT INTO log VALUES (1), (2); TABLE n")
	d.want(0, "", "topic", "delete-before", "log", "--partition", "0", "--offset", "1")
	before := d.files(".")
	for _, c := range []struct {
		path, text, problem string
		isLoss              bool
	}{
		{"x.sql", "\nDROP TABLE log", "DIR/x.sql:2: a file of definitions can only create", false},
		{"x.sql", "CREATE VIEW log AS SELECT 1", `"log" is also defined in t.sql`, false},
		{"x.sql", "CREATE VIEW a AS TABLE b; CREATE VIEW b AS TABLE a", "does not exist", false},
		{"x.sql", "CREATE TABLE raw (v int) WITH (partitions = 3)", "change both", false},
		{"t.sql", "CREATE TABLE shop.orders (id int)", "the key of table", false},
		{"queries/q.json", "{\n\"name\": \"q\",\n\"source\": {\"topic\": \"rwa\"}}", "DIR/queries/q.json:3: ", false},
		{"queries/q.json", "{\n,}", "DIR/queries/q.json:2: ", false},
		{"topics/raw.json", `{"partitions": 1}`, "their number cannot be reduced", false},
		{"topics/raw.json", `{"key_hash": "crc32"}`, "cannot be changed", false},
		{"topics/raw.json", `{"ttl": 1}`, `unknown field "ttl"`, false},
		{"topics/raw.json", `{"ttl_ms": 60000, "kafka": {"typo": "1"}}`, "it is not known", false},
		{"topics/raw.json", `{"ttl_ms": 60000, "enforce_schema": true}`, `needs the subject "raw-value"`, false},
		{"topics/raw.json", `{"ttl_ms": 60000, "key_field": "a..b"}`, `has to be a path`, false},
		{"topics/raw.json", `{"ttl_ms": 60000, "webhook": {"secret": "x"}}`, `unknown field "secret"`, false},
		{"subjects/s.json", `{"versions": [{"schema": "{"}]}`, `version 1 of subject "s"`, false},
		{"topics/raw.json", `{"ttl_ms": 59000}`, "for a shorter time", true},
		{"topics/raw.json", `{"ttl_ms": 60000, "cleanup": "compact"}`, "be compacted", true},
		{"t.sql", "CREATE MATERIALIZED VIEW n AS SELECT sum(v) FROM log", "have expired or been deleted", true},
	} {
		d.write(c.path, c.text)
		d.want(1, c.problem, "apply", "DIR")
		if c.isLoss {
			d.want(4, "", "diff", "DIR", "--allow-loss")
		}
		d.write(c.path, before[c.path])
	}
	d.want(0, "no changes", "diff", "DIR")
	d.write("other/package.json", "{}", "nested/queries/q.json", perHour)
	d.want(1, "none of the files has a definition", "diff", "DIR/other", "--prune")
	d.want(1, "its query dropped", "diff", "DIR", "--prune")
}

func TestTopicSettingsInFiles(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("topics/raw.json", `{"enforce_schema": true, "key_field": "id"}`,
		"subjects/raw-value.json", `{"versions": [{"schemaType": "JSON", "schema": "{\"required\": [\"id\"]}"}]}`)
	d.want(0, "applied 2", "apply", "DIR")
	d.want(0, "it enforces the schema raw-value\nits key is the field id\n", "topic", "describe", "raw")
	d.want(0, "no changes", "diff", "DIR")
	d.want(0, "", "export", "DIR/copy")
	if text := d.files("copy")["topics/raw.json"]; !strings.Contains(text, "\"enforce_schema\": true,\n  \"key_field\": \"id\"\n") {
		t.Errorf("the export has %s", text)
	}
	d.write("copy/topics/raw.json", `{"key_field": false, "webhook": false}`)
	d.want(0, "applied 1", "apply", "DIR/copy")
	d.want(0, "topic raw has 1 partition\nits key is the field n\n", "topic", "update", "raw", "--key-field", "n")
}

// TestApplyAwaitsDependents checks that apply reports the failed rebuild of a dependent view that has no file. The
// changed view is written as an export would write it.
func TestApplyAwaitsDependents(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.want(0, "", "sql", `CREATE TABLE s (v int); INSERT INTO s VALUES (0), (5); CREATE VIEW kept AS SELECT v FROM s WHERE v > 0;
		CREATE MATERIALIZED VIEW m WITH (on_error = 'stop') AS SELECT max(10 / v) FROM kept`)
	d.write("kept.sql", "CREATE VIEW kept AS\nSELECT v FROM s;\n")
	for range 2 {
		d.want(1, "division by zero", "apply", "DIR")
	}
	d.write("m.sql", "CREATE MATERIALIZED VIEW m AS SELECT max(10 / v) FROM kept")
	d.want(1, "the new spec leaves out the record at offset 0", "apply", "DIR")
	d.want(0, "has left out rows with errors", "apply", "DIR", "--allow-loss")
}

func TestApplySource(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	database := testenv.StartPostgres(t, "wal_level=logical", "max_slot_wal_keep_size=1GB", "fsync=off")
	database.Query(t, `create table orders (id int primary key, amount int); create table customers (id int primary key);
		insert into orders values (1, 7), (2, 8)`)
	d := newDeployment(t, "--postgres=pg="+database.Address)
	const source = `{"name": "pg", "postgres": "pg", "tables": ["orders"]}`
	d.write("sources/pg.json", source, "a.sql", `CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM large;
		CREATE VIEW large AS SELECT amount FROM pg.orders WHERE amount > 5`)
	d.want(4, "create view large (checked when its source has been applied)", "diff", "DIR")
	d.want(0, "applied 3", "apply", "DIR")
	d.await("TABLE total", "sum\n15\n")
	d.want(0, "no changes", "diff", "DIR")
	d.want(0, "wrote 3 files", "export", "DIR/.out")
	d.want(0, "no changes", "diff", "DIR/.out")

	d.write("sources/pg.json", strings.Replace(source, `"orders"`, `"orders", "customers"`, 1),
		"b.sql", ordersFile+"CREATE VIEW wrong AS SELECT amont FROM shop.orders")
	d.want(1, `column "amont" does not exist`, "diff", "DIR")
	d.write("b.sql", "", "sources/pg.json", strings.Replace(source, `"orders"`, `"customers"`, 1))
	d.want(1, "would no longer follow table", "apply", "DIR")
	d.want(1, `would break query "total"`, "apply", "DIR", "--allow-loss")
	d.write("sources/pg.json", strings.Replace(source, `"orders"`, `{"table": "orders", "exclude": ["amount"]}`, 1))
	d.want(1, `would break query "total"`, "apply", "DIR")
	d.write("a.sql", "CREATE VIEW large AS SELECT amount FROM pg.orders")
	d.want(1, `would break view "large"`, "apply", "DIR", "--prune")
	d.write("a.sql", "CREATE VIEW large AS SELECT id FROM pg.orders")
	d.want(0, "applied 3", "apply", "DIR", "--prune")
	d.await("SELECT amount FROM pg.orders", "42703")
	d.write("sources/pg.json", source, "a.sql", "CREATE VIEW large AS SELECT amount FROM pg.orders")
	d.want(0, "applied 2", "apply", "DIR")
}

func TestExport(t *testing.T) {
	t.Parallel()
	from, to := newDeployment(t), newDeployment(t)
	const delays = `{"type": "record", "name": "flight", "fields": [{"name": "delay", "type": "%s"}]}`
	version := func(kind string) string { return `{"schema": ` + strings.Replace(delays, "%s", kind, 1) + `}` }
	from.write("in/a.sql", ordersFile+viewsFile+"; CREATE SCHEMA shop; CREATE TABLE shop (v int)", "in/queries/h.json", perHour,
		"in/topics/flights.json", `{"partitions": 2, "key_hash": "murmur2", "max_bytes": 0, "kafka": {"segment.ms": "1"}}`,
		"in/subjects/flights-value.json", `{"compatibility": "FULL", "versions": [`+version("string")+","+version("long")+"]}",
		"in/subjects/x.json", `{"name": "../a/b", "versions": [{"schema": "[\"flight\"]",
			"references": [{"name": "flight", "subject": "flights-value", "version": 2}]}]}`,
		"clicks.json", `{"page":"a","userId":1}`)
	from.want(0, "applied 9", "apply", "DIR/in")
	from.want(0, "", "topic", "create", "clicks")
	from.want(0, "", "produce", "clicks", "-f", "DIR/clicks.json")
	from.want(0, "", "sql", "CREATE MATERIALIZED VIEW pages AS SELECT page, max(userid) FROM clicks GROUP BY page")
	from.want(0, "", "topic", "create", "pages")
	from.want(0, `topic "pages" is left out`, "export", "DIR/out")
	from.want(4, "is not empty", "export", "DIR/out")
	from.want(0, "no changes", "diff", "DIR/out")
	from.want(0, "wrote 5 files", "export", "DIR/part", "--prefix", "shop.")

	exported := from.files("out")
	if got := exported["sql/clicks.sql"]; !strings.Contains(got, `"userId" bigint`) || exported["queries/hourly.json"] != perHour+"\n" {
		t.Errorf("the export is %q", exported)
	}
	to.want(0, "applied", "apply", filepath.Join(from.dir, "out"))
	to.want(0, "", "export", "DIR/out")
	if again := to.files("out"); !maps.Equal(exported, again) {
		t.Errorf("the export\n%q\nhas become\n%q", exported, again)
	}
	to.want(0, "", "sql", "DROP TABLE shop.orders CASCADE")
	to.want(3, "", "topic", "describe", "shop.orders") // it belongs to the table there too
}

func TestScopesOfDefinitions(t *testing.T) {
	t.Parallel()
	const tokens = "LEAT_TOKENS=root:team@admin=shop.:viewer@read=shop.:mixed@read+query=own.:author@query"
	d := deployment{t, t.TempDir(), map[string]string{"LEAT_SERVER": launchWith(t, t.TempDir(), []string{tokens}).Ready(t)}}
	d.write("a.sql", ordersFile+viewsFile+`; CREATE TABLE pay (v int);
		CREATE MATERIALIZED VIEW shop.copy WITH (sink.topic = 'shop.out') AS SELECT id FROM shop.orders`)
	for _, c := range []struct {
		token, command, argument, text string
		exit                           int
	}{
		{"author", "apply", "DIR", "lacks the scope admin", 1},
		{"team", "diff", "DIR", "--prefix", 1},
		{"root", "apply", "DIR", "applied", 0},
		{"viewer", "sql", "TABLE shop.total; TABLE shop.large; EXPLAIN TABLE shop.orders; SHOW CREATE VIEW shop.large", "", 0},
		{"viewer", "sql", "SELECT string_agg(relname, ',' ORDER BY relname) FROM pg_class WHERE relkind = 'r' AND oid > 16383",
			"orders,out", 0},
		{"viewer", "sql", "SHOW CREATE MATERIALIZED VIEW shop.total", "sum(amount)", 0},
		{"viewer", "sql", "SHOW CREATE MATERIALIZED VIEW shop.copy", "42501", 1},
		{"viewer", "sql", "TABLE pay", "42501", 1},
		{"mixed", "sql", "CREATE VIEW own.v AS SELECT 1; TABLE pay", "", 0},
	} {
		d.environment["LEAT_TOKEN"] = c.token
		d.want(c.exit, c.text, c.command, c.argument)
	}
	for _, token := range []string{"viewer", "mixed"} {
		d.environment["LEAT_TOKEN"] = token
		for _, statement := range []string{
			"DROP MATERIALIZED VIEW shop.total", "DROP VIEW shop.large CASCADE", "DROP TABLE shop.orders CASCADE",
			"DROP SCHEMA shop CASCADE", "CREATE SCHEMA shop", "CREATE OR REPLACE VIEW shop.large AS SELECT 1 AS amount",
			"CREATE OR REPLACE MATERIALIZED VIEW shop.total AS SELECT 1", "CREATE MATERIALIZED VIEW own.m AS TABLE shop.orders",
			"ALTER TABLE shop.orders ADD v int", "TRUNCATE shop.orders", "INSERT INTO shop.orders VALUES (1)",
			"DELETE FROM shop.orders", "CREATE TABLE shop.t AS SELECT 1", "SELECT 1 INTO shop.t",
		} {
			d.want(1, "42501", "sql", statement)
		}
		d.want(1, "forbidden", "query", "delete", "shop.total")
		d.want(0, "", "query", "view", "shop.total")
	}
	d.environment["LEAT_TOKEN"] = "team"
	d.write("a.sql", ordersFile+"CREATE VIEW shop.pay AS TABLE pay")
	d.want(1, "lacks the scope", "apply", "DIR", "--prefix", "shop.")
}
