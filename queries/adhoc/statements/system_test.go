package statements

import (
	"log/slog"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/queries/stored/authz"
)

// shopReader may read the names that begin with "shop.", and write to shop.visits.
type shopReader struct{ unguarded }

func (g shopReader) Reading() Guard { return g }

func (shopReader) Allows(right Right, name string) bool {
	return right == Write && name == "shop.visits"
}

func (shopReader) CheckTouched(name string, _ authz.Touched) error {
	if strings.HasPrefix(name, "shop.") {
		return nil
	}
	return fault.New(fault.Forbidden, "forbidden", "the token does not cover %s", name)
}

func TestCatalogShowsWhatTheTokenAllows(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE shop.visits (page text); CREATE TABLE shop.orders (id int PRIMARY KEY);
		CREATE TABLE staff.pay (salary int PRIMARY KEY); CREATE VIEW shop.pay AS TABLE staff.pay`, "CREATE VIEW")
	oid, _ := n.outcome(t.Context(), Request{SQL: `SELECT 'staff.pay'::regclass::oid`})
	n.want(`SELECT `+oid+`::regclass, pg_get_indexdef(`+oid+` + 1, 1, true)`, "staff.pay|salary")
	for _, c := range [][2]string{
		{`SELECT relname FROM pg_class WHERE oid >= 16384 ORDER BY 1`, "orders; orders_pkey; pay; visits"},
		{`SELECT nspname FROM pg_namespace WHERE nspname LIKE 's%'`, "shop"},
		{`SELECT column_name FROM information_schema.columns WHERE table_schema !~ '_' ORDER BY 1`, "id; page"},
		{`SELECT ` + oid + `::regclass, pg_get_indexdef(` + oid + ` + 1)`, oid + "|NULL"},
		{`SELECT 'staff.pay'::regclass`, "42P01 at…"},
		{`SELECT has_table_privilege('shop.visits', 'insert'), has_table_privilege('shop.visits', 'delete'),
			has_table_privilege('shop.orders', 'insert'), has_schema_privilege('shop', 'create')`, "t|f|f|f"},
	} {
		n.wantOf(Request{SQL: c[0], Guard: shopReader{}}, c[1])
	}
}

func TestCatalogHasTopicsAndQueries(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE "in" (city text, n int); INSERT INTO "in" VALUES ('Oslo', 1); DROP TABLE "in";
		CREATE VIEW own AS SELECT attname, pg_get_viewdef('in') AS text FROM pg_attribute`, "CREATE VIEW")
	sampled := func(topic string) { t.Errorf("%s is read", topic) }
	n.bus.before.Store(&sampled)
	n.want(`SELECT relname, relkind, relhasindex FROM pg_class WHERE relnamespace = 2200 ORDER BY 1`, "in|r|f; own|v|f")
	n.want(`SELECT attname FROM pg_attribute WHERE attrelid = 'pg_am'::regclass AND attnum = 2`, "amname")
	n.want(`SELECT (SELECT max(attname) FROM pg_attribute WHERE attrelid = prrelid) FROM pg_publication_rel`, "SELECT 0")
	for range 8 { // a statement that comes again is bound without its literals, in order to keep its plan
		n.want(`SELECT attname FROM pg_attribute WHERE attrelid = 2601 AND attnum = 2`, "amname")
	}
	n.bus.before.Store(nil)
	n.want(`CREATE MATERIALIZED VIEW cities AS SELECT DISTINCT city FROM "in";
		SELECT table_name, column_name, data_type FROM information_schema.columns WHERE table_schema = 'public' ORDER BY 1, 2`,
		"cities|city|text; in|city|text; in|n|bigint; own|attname|name; own|text|text")
	// The first two names have the same checksum.
	n.want(`CREATE TABLE plumless (a int); CREATE TABLE buckeroo (a int); CREATE TABLE "a.b.c" (a int);
		CREATE TABLE public.pg_am (a int); TABLE a."b.c"; SELECT a FROM public.pg_am;
		SELECT attrelid::regclass::text FROM pg_attribute WHERE attname = 'a' ORDER BY 1`,
		`a."b.c"; buckeroo; plumless; public.pg_am`)
	n.want(`CREATE TABLE copied (a oid PRIMARY KEY, b name, c "char", d int2vector);
		INSERT INTO copied SELECT oid, amname, amtype, '1 2' FROM pg_am; SELECT * FROM copied WHERE a = 2`, "2|heap|t|1 2")
}

func TestFailuresAboutTheCatalogAreLogged(t *testing.T) {
	t.Parallel()
	n, logs := start(t, Limits{}), &strings.Builder{}
	n.config.Logger = slog.New(slog.NewTextHandler(logs, nil))
	for _, c := range [][2]string{
		{`SELECT nothing FROM pg_class`, "42703 at nothing"}, {`TABLE pg_locks`, "42P01 at pg_locks"},
		{`SELECT pg_nothing()`, "42883 at pg_nothing()"}, {`SELECT amname::regclass FROM pg_am`, "42P01…"},
		{`WITH RECURSIVE r AS (SELECT oid FROM pg_am UNION ALL TABLE r) TABLE r`, "0A000…"},
	} {
		n.want(`SELECT 'private';`+c[0], c[1])
		if !strings.Contains(logs.String(), c[0]) {
			t.Errorf("%s is not logged", c[0])
		}
	}
	n.want(`TABLE pg_am; DROP TABLE private`, "42P01…")
	n.want(`CREATE MATERIALIZED VIEW v AS SELECT oid FROM pg_class`, "0A000 at pg_class")
	n.want(`CREATE TABLE t (a regclass)`, "0A000…")
	if strings.Contains(logs.String(), "private") {
		t.Errorf("other statements are logged:\n%s", logs)
	}
}
