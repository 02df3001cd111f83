package statements

import (
	"fmt"
	"strings"
	"testing"
)

func TestAlterTable(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, code text, note text); INSERT INTO t VALUES (1, '12', 'x'), (2, '7', NULL);
		CREATE TABLE empty (id int PRIMARY KEY); CREATE VIEW v AS SELECT 1`, "CREATE VIEW")
	for _, c := range [][2]string{
		{`ALTER TABLE t ADD extra int DEFAULT 1`, "0A000 at t"},
		{`ALTER TABLE t ADD extra int NOT NULL`, "23502 at t"},
		{`ALTER TABLE t ALTER note SET NOT NULL`, "23502 at t"},
		{`ALTER TABLE t ALTER note TYPE int`, "22P02 at t"},
		{`ALTER TABLE t ALTER code TYPE int USING code::int`, "0A000 at USING"},
		{`ALTER TABLE t ALTER id TYPE text`, "0A000 at t"},
		{`ALTER TABLE t ALTER id DROP NOT NULL`, "42P16 at ALTER"},
		{`ALTER TABLE t DROP id`, "0A000 at t"},
		{`ALTER TABLE t ADD PRIMARY KEY (code)`, "0A000 at PRIMARY"},
		{`ALTER TABLE t ADD UNIQUE (code)`, "0A000 at UNIQUE"},
		{`ALTER TABLE t SET (topic = 'other')`, "0A000…"},
		{`ALTER TABLE t SET (partitions = 2)`, "22023 at partitions"},
		{`ALTER TABLE t SET (evnt_time = 'id')`, "22023 at evnt_time"},
		{`ALTER TABLE t RESET (evnt_time)`, "22023 at evnt_time)"},
		{`ALTER TABLE t ADD first int, ADD code int`, "42701 at ADD"},
		{`ALTER TABLE t DROP missing`, "42703 at DROP"},
		{`ALTER TABLE t RENAME TO u`, "0A000 at ALTER"},
		{`ALTER TABLE t SET SCHEMA shop`, "0A000 at ALTER"},
		{`ALTER TABLE v ADD a int`, "42809 at v"},
		{`ALTER TABLE missing ADD a int`, "42P01 at missing"},
		{`TABLE t ORDER BY id`, "1|12|x; 2|7|NULL"}, // none of them has changed anything
		{`ALTER TABLE IF EXISTS missing ADD a int`, `ALTER TABLE; table "missing" does not exist, skipping`},
		{`ALTER TABLE t ADD IF NOT EXISTS code int, DROP IF EXISTS missing`, `ALTER TABLE; column "code" of relation "t" already…`},
		{`ALTER TABLE t ADD CONSTRAINT c CHECK (id > 5) NOT ENFORCED`, "ALTER TABLE; the CHECK constraint is NOT ENFORCED…"},
		{`ALTER TABLE empty ADD a int DEFAULT 3 NOT NULL, ALTER id TYPE text; INSERT INTO empty VALUES ('k'); TABLE empty`, "k|3"},
		{`ALTER TABLE t ALTER id TYPE bigint, ALTER code TYPE int, DROP note, ADD userId int; SELECT sum(code) FROM t`, "19"},
		{`ALTER TABLE t ALTER userid SET DEFAULT greatest(1, 2), ALTER code SET NOT NULL;
			DELETE FROM t WHERE id = 1; INSERT INTO t (id, code) VALUES (1, 5); TABLE t ORDER BY id`, "1|5|2; 2|7|NULL"},
		{`ALTER TABLE t ALTER userid DROP DEFAULT, SET (filter = 'id > 1'); TABLE t`, "2|7|NULL"},
		{`ALTER TABLE t RESET (filter); SHOW CREATE TABLE t`,
			"t|CREATE TABLE t (\n  id bigint NOT NULL,\n  code integer NOT NULL,\n  userId integer,\n  PRIMARY KEY (id)\n)"},
		{`DROP TABLE t; CREATE TABLE t (id int); TABLE t`, "SELECT 0"}, // the table still owns its topic
	} {
		n.want(c[0], c[1])
	}
}

// TestDeclaringATopicRebuildsItsReaders: they have inferred the columns that the declaration now gives.
func TestDeclaringATopicRebuildsItsReaders(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.produce("in", nil, `{"v":3}`)
	n.want(`CREATE MATERIALIZED VIEW half AS SELECT v / 2 AS v FROM "in";
		CREATE MATERIALIZED VIEW raw AS SELECT v / 2 AS v FROM topic.in; SELECT * FROM half, raw`, "1|1")
	n.wantRebuilt(`CREATE TABLE "in" (other int)`, "2BP01…")
	n.wantRebuilt(`CREATE TABLE "in" (v float8)`, `CREATE TABLE; the change rebuilds "half"`, "half")
	n.want(`SELECT * FROM half, raw`, "1.5|1")
}

func TestTruncate(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE keyed (id int PRIMARY KEY); CREATE TABLE plain (v int) WITH (partitions = 3);
		INSERT INTO keyed VALUES (1), (2); INSERT INTO plain SELECT generate_series(1, 9);
		CREATE MATERIALIZED VIEW a AS SELECT count(*) FROM keyed; CREATE MATERIALIZED VIEW b AS SELECT count(*) FROM plain;
		CREATE MATERIALIZED VIEW c AS TABLE b; CREATE MATERIALIZED VIEW rows AS TABLE plain; SELECT * FROM a, c`, "2|9")
	n.wantRebuilt(`TRUNCATE keyed`, "TRUNCATE TABLE")
	for range 2 {
		n.wantRebuilt(`TRUNCATE TABLE plain`, "TRUNCATE TABLE; the change rebuilds…", "b", "c", "rows")
		n.want(`INSERT INTO plain VALUES (5); SELECT * FROM a, c, rows, plain`, "0|1|5|5")
	}
	n.want(`CREATE OR REPLACE MATERIALIZED VIEW b AS SELECT sum(v) AS count FROM plain; TABLE c`, "5") // nothing is lost
	n.want(`TRUNCATE plain, b`, "42809 at b")
	n.want(`CREATE TABLE few (v int) WITH (topic = 'plain', filter = 'v = 1'); TRUNCATE few`, "0A000…")
	n.want(`TABLE plain`, "5")
}

func TestTruncateRebuildsAnOutdatedView(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE s (v int); INSERT INTO s VALUES (3); CREATE VIEW kept AS TABLE s;
		CREATE MATERIALIZED VIEW m AS SELECT sum(v) FROM kept; CREATE MATERIALIZED VIEW sent WITH (sink.topic = 'out') AS TABLE s;
		SELECT * FROM m, sent`, "3|3")
	n.wantOf(Request{SQL: `CREATE OR REPLACE VIEW kept AS SELECT v AS other FROM s`, AllowLoss: true}, "CREATE VIEW…")
	n.want(`TRUNCATE s; CREATE OR REPLACE VIEW kept AS TABLE s; INSERT INTO s VALUES (10); TABLE m`, "10")
}

// TestNewTableTakesAName: views follow when one of their names gets another meaning.
func TestNewTableTakesAName(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE "Orders" (v int); INSERT INTO "Orders" VALUES (1); CREATE VIEW kept AS SELECT v FROM orders;
		CREATE MATERIALIZED VIEW m AS SELECT sum(v) AS v FROM kept; CREATE MATERIALIZED VIEW above AS SELECT max(v) FROM m;
		TABLE above`, "1")
	n.want(`CREATE TABLE orders (v int); INSERT INTO orders VALUES (50); SELECT * FROM kept, above`, "50|50")
	if err := n.bus.CreateTopic("m", 1); err != nil {
		t.Fatal(err)
	}
	n.want(`CREATE TABLE m (v int); INSERT INTO m VALUES (99); SELECT * FROM m, above`, "99|99")
}

func TestTruncateOutlastsACancelledRebuild(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const count = `CREATE OR REPLACE MATERIALIZED VIEW m AS SELECT count(*) FROM s`
	n.want(`CREATE TABLE s (v int); INSERT INTO s VALUES (1), (2); `+count+`; TABLE m`, "2")
	if err := n.manager.Changes.Pause(t.Context(), "m"); err != nil {
		t.Fatal(err)
	}
	n.want(`TRUNCATE s; `+count+` WHERE v > 0; `+count, "CREATE MATERIALIZED VIEW…")
	if err := n.manager.Changes.Resume(t.Context(), "m"); err != nil {
		t.Fatal(err)
	}
	n.want(`REFRESH MATERIALIZED VIEW m; TABLE m`, "0")
}

func TestCreateTableAs(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for _, c := range [][2]string{
		{`CREATE TABLE a (n) WITH (partitions = 2) AS SELECT i, 'x' AS label, 1.50::numeric(4,2) AS price FROM generate_series(1, 3) i`,
			"SELECT 3"},
		{`SHOW CREATE TABLE a`, "a|CREATE TABLE a (\n  n integer,\n  label text,\n  price numeric(4,2)\n) WITH (\n  partitions = 2\n)"},
		{`SELECT n INTO b FROM a WHERE n = 1 UNION ALL SELECT 9; INSERT INTO a VALUES (1); SELECT sum(n) FROM b`, "10"},
		{`CREATE TABLE c AS TABLE a WITH NO DATA`, "CREATE TABLE AS"},
		{`SELECT count(price) FROM c`, "0"},
		{`CREATE TABLE IF NOT EXISTS b AS TABLE a`, `CREATE TABLE AS; relation "b" already exists, skipping`},
		{`CREATE TABLE "in" AS TABLE a`, `42P07 at "in"`},
		{`CREATE TABLE d AS SELECT 1 AS x, 2 AS x`, "42701 at d"},
		{`CREATE TABLE d AS SELECT 1 / (n - 2) FROM a`, "22012"},
		{`TABLE d`, "42P01 at d"},
		{`CREATE TEMP TABLE d AS SELECT 1`, "0A000 at d"},
		{`SELECT * FROM (SELECT 1 INTO d) s`, "0A000 at d)"},
	} {
		n.want(c[0], c[1])
	}
}

func TestStatementsWithoutEffect(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for _, c := range [][2]string{
		{`CREATE TABLE t (a int CHECK (a > 5) NOT ENFORCED DEFAULT 1, b int REFERENCES u NOT ENFORCED, enforced bool,
			UNIQUE (a) NOT ENFORCED, CONSTRAINT k PRIMARY KEY (b) NOT ENFORCED)`, "CREATE TABLE; the CHECK constraint is NOT ENFORCED…"},
		{`INSERT INTO t (b) VALUES (1), (1); SELECT sum(a) FROM t`, "2"},
		{`CREATE TABLE u (enforced bool, CHECK (NOT enforced))`, "0A000 at CHECK"},
		{`CREATE TABLE u (a int UNIQUE, b int CHECK (b > 0) NOT ENFORCED)`, "0A000 at UNIQUE,"},
		{`CREATE INDEX i ON t (a)`, "CREATE INDEX; CREATE INDEX has no effect…"},
		{`CREATE INDEX ON missing (a)`, "42P01 at missing"},
		{`CREATE UNIQUE INDEX i ON t (a)`, "0A000 at CREATE"},
		{`DROP INDEX i`, "DROP INDEX; DROP INDEX has no effect…"},
		{`CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM t; REFRESH MATERIALIZED VIEW CONCURRENTLY m`, "REFRESH MATERIALIZED VIEW"},
		{`REFRESH MATERIALIZED VIEW t`, "42809 at t"},
	} {
		n.want(c[0], c[1])
	}
	if status, _ := n.manager.Status.Get(t.Context(), "m"); status.Rows.In != 2 {
		t.Errorf("after REFRESH the view has read %d rows", status.Rows.In)
	}
	if err := n.manager.Changes.Pause(t.Context(), "m"); err != nil {
		t.Fatal(err)
	}
	n.wantNamed(Request{SQL: `INSERT INTO t DEFAULT VALUES; REFRESH MATERIALIZED VIEW m`}, "55000", "paused")
}

// TestShowCreateRecreates: the statement makes an object that shows the same statement and has the same rows.
func TestShowCreateRecreates(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE s (k text, at timestamptz); INSERT INTO s VALUES ('a', '2026-01-01')`, "INSERT 0 1")
	for _, c := range []struct{ kind, name, rest, shown string }{
		{"TABLE", `shop."Page-Views"`, `("order" varchar(5)[], userId int DEFAULT 1 -- one
			, "ID" char(2), at timestamp(3), PRIMARY KEY ("ID", userid))
			WITH (event_time = 'at', max_out_of_orderness = '17m', partitions = 3, filter = 'ID != "it''s"', idle_advance, idle_timeout = '1s')`,
			"(\n  \"order\" character varying(5)[],\n  userId integer NOT NULL DEFAULT 1,\n  \"ID\" character(2) NOT NULL,\n" +
				"  at timestamp(3) without time zone,\n  PRIMARY KEY (\"ID\", userid)\n) WITH (\n  event_time = 'at',\n" +
				"  filter = 'ID != \"it''s\"',\n  idle_advance = true,\n  idle_timeout = '1s',\n  max_out_of_orderness = '17m',\n  partitions = 3\n)"},
		{"TABLE", `a."b.c"`, `(k text) WITH (topic = 's')`, "(\n  k text\n) WITH (\n  topic = 's'\n)"},
		{"VIEW", "v", `("Key") AS SELECT k, 1 AS one FROM s`, "(\"Key\") AS\nSELECT k, 1 AS one FROM s"},
		{"MATERIALIZED VIEW", "m", `(key, "a""b") WITH (sink.topic = 'out', sink.key = 'key', max_state_bytes = 10000000,
			emit = '{"changes": {"every": "1s"}}') AS SELECT k, count(*) FROM s GROUP BY k`,
			"(key, \"a\"\"b\") WITH (\n  emit.changes = '{\"every\":\"1s\"}',\n  max_state_bytes = 10000000,\n" +
				"  sink.key = 'key',\n  sink.topic = 'out'\n) AS\nSELECT k, count(*) FROM s GROUP BY k"},
	} {
		object := c.kind + " " + c.name
		for _, rest := range []string{c.rest, c.shown} {
			results, err := n.Run(t.Context(), Request{SQL: fmt.Sprintf("CREATE %s %s; SHOW CREATE %[1]s; DROP %[1]s", object, rest)})
			if err != nil {
				t.Fatalf("%s: %v", object, err)
			}
			if got := results[1].Rows[0][1].Str; got != "CREATE "+object+" "+c.shown {
				t.Errorf("%s is shown as\n%s", object, got)
			}
		}
	}
	n.produce("in", nil, `{"n":1}`)
	n.want(`SHOW CREATE TABLE "in"`, "in|CREATE TABLE \"in\" (\n  n bigint\n); this topic was not declared with CREATE TABLE…")
	n.want(`SHOW CREATE VIEW s`, "42809 at s")
	n.want(`SHOW CREATE TABLE missing`, "42P01 at missing")
	n.want(`SHOW CREATE TABLE s, v`, "42601 at SHOW")
	n.want(`SHOW CREATE TABLE s s`, "42601 at s")
}

func TestRefusalNamesTheFormOfAlterTable(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for action, form := range map[string]string{
		"RENAME TO u": "RENAME", "RENAME a TO b": "RENAME", "RENAME CONSTRAINT a TO b": "RENAME", "SET SCHEMA s": "SET SCHEMA",
	} {
		_, err := n.Run(t.Context(), Request{SQL: "ALTER TABLE t " + action})
		if want := "ALTER TABLE … " + form + " is not supported"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v, want %s", action, err, want)
		}
	}
}

// TestDroppedColumnStaysHidden: records keep the values of a dropped column, so no new column may read them.
func TestDroppedColumnStaysHidden(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for _, key := range []string{"PRIMARY KEY", ""} {
		n.want(`CREATE TABLE t (id int `+key+`, ssn text, "Pin" int, userId int, unused text);
			INSERT INTO t VALUES (1, 'x', 2, 3, NULL)`, "INSERT 0 1")
		for _, c := range [][2]string{
			{`ALTER TABLE t DROP ssn, ADD ssn text`, "42701…"},
			{`ALTER TABLE t DROP ssn, DROP "Pin", DROP userid, DROP unused`, "ALTER TABLE"},
			{`ALTER TABLE t ADD other int`, "ALTER TABLE"},
			{`ALTER TABLE t ADD ssn text`, "42701…"},
			{`ALTER TABLE t ADD IF NOT EXISTS ssn int`, "42701…"},
			{`ALTER TABLE t ADD pin int`, "42701…"},
			{`ALTER TABLE t ADD userid int`, "42701…"},
			{`ALTER TABLE t RENAME other TO ssn`, "0A000…"},
			{`ALTER TABLE t ADD unused int; TABLE t`, "1|NULL|NULL"},
			{`TRUNCATE t`, "TRUNCATE TABLE"},
			{`ALTER TABLE t ADD ssn text; INSERT INTO t (id, ssn) VALUES (1, 'y')`, "INSERT 0 1"},
			{`ALTER TABLE t ADD more int; SELECT ssn FROM t`, "y"},
			{`DROP TABLE t; CREATE TABLE t (id int, ssn text); TABLE t`, "SELECT 0"},
			{`DROP TABLE t`, "DROP TABLE"},
		} {
			n.want(c[0], c[1])
		}
	}
}
