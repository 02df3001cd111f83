package statements

import (
	"testing"

	"leat/queries/sql/settings"
	"leat/queries/stored/authz"
)

// inPath returns a request of a session in the database "db" with a search_path.
func (n *node) inPath(path, script string) Request {
	n.t.Helper()
	session, err := settings.New("ada", "db", 1).With("search_path", path)
	if err != nil {
		n.t.Fatal(err)
	}
	return Request{SQL: script, Settings: session}
}

func TestSearchPath(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (v int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE only_public (v int);
		CREATE TABLE shop.t (v int PRIMARY KEY, at timestamptz); INSERT INTO shop.t VALUES (2, '2026-01-01');
		CREATE TABLE "Big".t (v int); INSERT INTO "Big".t VALUES (3); CREATE VIEW over_t AS TABLE t;
		CREATE TABLE "db.shop.t2" (v int); INSERT INTO "db.shop.t2" VALUES (4); CREATE TABLE shop.t2 (v int)`, "CREATE TABLE")
	for _, c := range [][3]string{
		{`shop, public`, `SELECT v, shop.t.v, db.shop.t.v FROM t`, "2|2|2"},
		{`public, shop`, `SELECT v FROM t`, "1"},
		{`"$user", missing, "Big"`, `SELECT v FROM t`, "3"},
		{`pg_catalog`, `SELECT v FROM t`, "1"},
		{`shop`, `SELECT v FROM public.t`, "1"},
		{`shop`, `SELECT v FROM "shop.t"`, "2"},
		{`shop`, `TABLE only_public`, "42P01 at only_public"},
		{``, `TABLE t`, "42P01 at t"},
		{``, `CREATE TABLE u (v int)`, "3F000 at u"},
		{`shop`, `WITH t AS (SELECT 9 AS v) SELECT v FROM t`, "9"},
		{`shop`, `SELECT count(*) FROM tumble(t, at, INTERVAL '1 day')`, "1"},
		{`shop, public`, `TABLE over_t`, "1"}, // a stored statement has its own meaning
		{`information_schema, shop`, `SELECT count(*) FROM tables WHERE table_name = 't'`, "3"},
		{`public`, `SELECT a.v, b.v FROM db.shop.t a, leat.public.t b`, "2|1"},
		{`public`, `TABLE db.shop.t2`, "4"},
		{`public`, `TABLE other.shop.t`, "42P01 at other.shop.t"},
		{`public`, `CREATE TABLE other.shop.u (v int)`, "0A000 at other.shop.u"},
		{`missing, shop, public`, `SELECT current_schema(), current_schemas(true)`, "shop|{pg_catalog,shop,public}"},
		{`shop, public`, `SELECT 't'::regclass, 'public.t'::regclass, pg_table_is_visible('only_public'::regclass)`,
			"t|public.t|t"},
		{`shop, public`, `INSERT INTO t VALUES (5) ON CONFLICT DO NOTHING; UPDATE t SET v = 6 WHERE v = 5;
			DELETE FROM t WHERE v = 2; SELECT s.v, p.v FROM shop.t s, public.t p`, "6|1"},
		{`missing, shop`, `CREATE TABLE made (v int); TABLE shop.made; ALTER TABLE made ADD w int; DROP TABLE made`,
			"DROP TABLE"},
		{`fresh`, `CREATE TABLE made (v int); TABLE fresh.made`, "SELECT 0"},
		{`fresh, public`, `CREATE TABLE t AS TABLE t; TABLE fresh.t`, "1"}, // the new table hides its own input
	} {
		n.wantOf(n.inPath(c[0], c[1]), c[2])
	}
}

// TestWriteFindsOneTable: an UPDATE must not take its rows from a table that comes later in the path.
func TestWriteFindsOneTable(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE hidden.t (id int PRIMARY KEY, v int); CREATE TABLE shop.t (id int PRIMARY KEY, v int);
		INSERT INTO shop.t VALUES (1, 1)`, "INSERT 0 1")
	r := n.inPath("hidden, shop", `SELECT v FROM t`)
	r.Guard = hiddenWriter{}
	n.wantOf(r, "1")
	r.SQL = `UPDATE t SET v = 2`
	n.wantOf(r, "42501…")
	n.want(`SELECT count(*) FROM hidden.t`, "0")
}

// hiddenWriter is a shopReader that may write to all tables.
type hiddenWriter struct{ shopReader }

func (hiddenWriter) Allows(right Right, _ string) bool { return right == Write }
func (g hiddenWriter) Reading() Guard                  { return g }

func TestStoredStatementsGetFullNames(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE shop.t (v int, at timestamptz); INSERT INTO shop.t VALUES (2, now()); CREATE TABLE u (v int);
		INSERT INTO u VALUES (2)`, "INSERT 0 1")
	const written = `SELECT db.shop.t.v /* t */ FROM t JOIN db.public.u USING (v) WHERE v IN (SELECT v FROM "t")`
	const stored = `SELECT shop.t.v /* t */ FROM shop.t JOIN public.u USING (v) WHERE v IN (SELECT v FROM shop."t")`
	for _, kind := range []string{"VIEW", "MATERIALIZED VIEW"} {
		n.wantOf(n.inPath("shop, public", "CREATE "+kind+" x AS "+written), "CREATE "+kind)
		n.want("SHOW CREATE "+kind+" shop.x", "shop.x|CREATE "+kind+" shop.x AS\n"+stored)
		n.want("TABLE shop.x", "2")
		n.wantOf(n.inPath("shop", "DROP "+kind+" x"), "DROP "+kind)
	}
	n.wantOf(n.inPath("public", `CREATE MATERIALIZED VIEW db.public.m AS SELECT v FROM db.shop.t; TABLE m`), "2")
}

// TestKeptPlanNoticesAnEarlierTable: a lookup whose plan is kept finds a table that is created earlier in the path.
func TestKeptPlanNoticesAnEarlierTable(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)`, "INSERT 0 1")
	r := n.inPath("shop, public", `SELECT v FROM t WHERE id = 1`)
	for range 5 {
		n.wantOf(r, "1")
	}
	n.want(`CREATE TABLE shop.t (id int PRIMARY KEY, v int); INSERT INTO shop.t VALUES (1, 2)`, "INSERT 0 1")
	n.wantOf(r, "2")
}

func TestSchemas(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const listed = `SELECT nspname FROM pg_namespace WHERE nspname LIKE 's%'`
	n.want(`CREATE SCHEMA shop; `+listed, "shop")
	n.want(`CREATE SCHEMA shop`, "42P06")
	n.want(`CREATE SCHEMA IF NOT EXISTS public`, `CREATE SCHEMA; schema "public" already exists, skipping`)
	n.want(`CREATE SCHEMA "a.b"`, "42602")
	n.want(`DROP SCHEMA public CASCADE`, "2BP01")
	n.want(`DROP SCHEMA missing`, "3F000")
	n.want(`CREATE TABLE shop.t (v int); CREATE MATERIALIZED VIEW shop.m AS TABLE shop.t; CREATE VIEW v AS TABLE shop.m;
		CREATE TABLE shopping (v int)`, "CREATE TABLE")
	n.want(`DROP SCHEMA shop`, "2BP01")
	if err := n.bus.CreateTopic("shop.raw", 1); err != nil {
		t.Fatal(err)
	}
	n.want(`DROP SCHEMA IF EXISTS missing, shop CASCADE`, `DROP SCHEMA; schema "missing" does not exist, skipping; `+
		`drop cascades to view "v"; drop cascades to materialized view "shop.m"; drop cascades to table "shop.t"; DROP does not remove…`)
	n.want(`SELECT table_name FROM information_schema.tables WHERE table_schema !~ '_' ORDER BY 1`, "in; raw; shopping")
}

func TestOlderKeepsTheName(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	topic := func(name string) {
		if err := n.bus.CreateTopic(name, 1); err != nil {
			t.Fatal(err)
		}
		n.produce(name, nil, `{"v":0}`)
	}
	create := func(g Guard, spec string) {
		if _, _, _, err := n.manager.Changes.Create(Limited(t.Context(), g), []byte(spec)); err != nil {
			t.Fatal(err)
		}
	}
	n.want(`CREATE TABLE shop.t (v int); INSERT INTO shop.t VALUES (1); CREATE MATERIALIZED VIEW first AS TABLE shop.t;
		CREATE MATERIALIZED VIEW sunk WITH (sink.topic = 'sunk') AS SELECT sum(v) AS v FROM shop.t`, "CREATE MATERIALIZED VIEW")
	topic("first")
	topic("second")
	topic("input")
	create(nil, `{"name":"second","sql":"TABLE shop.t"}`)
	create(nil, `{"name":"input","sql":"SELECT v + 1 AS v FROM input"}`)
	create(prefixed{}, `{"name":"taken","sql":"TABLE shop.t"}`)
	topic("taken")
	const clash = `; a query and a topic have the name `
	for statement, want := range map[string]string{
		`TABLE first`: `1` + clash + `"first", and in SQL it means the query; write topic."first"…`, `TABLE topic.first`: "0",
		`TABLE second`: `0` + clash + `"second", and in SQL it means the topic…`, `TABLE query.second`: "1",
		`TABLE taken`: `0` + clash + `…`, `TABLE sunk`: "1", `TABLE input`: "0",
		`SELECT relname FROM pg_class WHERE relkind = 'm' ORDER BY 1`: "first; sunk",
	} {
		n.want(statement, want)
	}
	if status, err := n.manager.Status.Get(t.Context(), "first"); status.NameWarning == "" {
		t.Errorf("the status has no warning about the name: %v", err)
	}
	if err := n.bus.DeleteTopic(t.Context(), "second"); err != nil {
		t.Fatal(err)
	}
	topic("second")
	n.want(`TABLE second`, `1`+clash+`…`)
}

// prefixed covers the queries that touch only names which begin with "shop.".
type prefixed struct{ unguarded }

func (g prefixed) Reading() Guard { return g }

func (prefixed) CheckTouched(name string, t authz.Touched) error {
	if len(t.Topics) == 0 {
		return shopReader{}.CheckTouched(name, t)
	}
	for _, topic := range t.Topics {
		if err := (shopReader{}).CheckTouched(topic, t); err != nil {
			return err
		}
	}
	return nil
}

func TestSearchPathOfAViewWithOptions(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (v int, at timestamptz); INSERT INTO t VALUES (1); CREATE TABLE u (v int); INSERT INTO u VALUES (3);
		CREATE TABLE shop.t (v int, at timestamptz); INSERT INTO shop.t VALUES (2); CREATE TABLE shop.s (v int)`, "CREATE TABLE")
	const view = `DROP MATERIALIZED VIEW IF EXISTS m;
		CREATE MATERIALIZED VIEW m WITH ("with" = '{"s":{"source":{"topic":"u"},"select":{"v":"int(v)"}}}') AS
		SELECT v FROM s UNION ALL SELECT v FROM `
	for from, want := range map[string]string{
		"t ": "0A000 at t", "tumble( t , at, '1 day')": "0A000 at t", "shop.t": "2; 3", "public.t": "1; 3", "u": "3; 3",
		"(WITH t AS (TABLE u) TABLE t) x": "3; 3",
	} {
		n.wantOf(n.inPath("shop, public", view+from+"; SELECT v FROM m ORDER BY v"), want)
	}
}
