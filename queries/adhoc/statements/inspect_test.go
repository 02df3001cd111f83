package statements

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/queries/stored/authz"
)

func TestObjectsAndDependencies(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (k int); CREATE TABLE other (k int) WITH (topic = 'in'); CREATE VIEW v AS TABLE t;
		CREATE VIEW w AS WITH c AS (TABLE v) SELECT * FROM c UNION ALL TABLE other;
		CREATE MATERIALIZED VIEW m AS SELECT k, count(*) FROM w GROUP BY k;
		CREATE MATERIALIZED VIEW top AS SELECT k FROM m JOIN t USING (k);
		CREATE VIEW graph AS TABLE leat_catalog.dependencies`, "CREATE VIEW")
	n.create(`{"name": "spec", "source": {"query": "m"}}`)
	n.want(`SELECT name, kind, definition IS NULL FROM leat_catalog.objects ORDER BY name`,
		"graph|view|f; in|topic|t; m|materialized view|f; other|table|f; spec|materialized view|t; t|table|f; "+
			"top|materialized view|f; v|view|f; w|view|f")
	n.want(`SELECT definition FROM leat_catalog.objects WHERE name IN ('t', 'v') ORDER BY name`,
		"CREATE TABLE t (\n  k integer\n); CREATE VIEW v AS\nTABLE t")
	n.want(`SELECT * FROM graph ORDER BY 1, 2`, "m|w; other|in; spec|m; top|m; top|t; v|t; w|other; w|v")
	n.wantOf(n.inPath("leat_catalog", `SELECT reads FROM dependencies WHERE name = 'v'`), "t")
	n.want(`CREATE MATERIALIZED VIEW no AS TABLE leat_catalog.status`, "0A000 at leat_catalog.status")
	n.want(`TABLE leat_catalog.nothing`, "42P01 at leat_catalog.nothing")
}

func (n *node) create(spec string) {
	n.t.Helper()
	if _, _, _, err := n.manager.Changes.Create(n.t.Context(), []byte(spec)); err != nil {
		n.t.Fatal(err)
	}
}

func TestStatusAndRejects(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (at timestamptz, v int) WITH (event_time = 'at', max_out_of_orderness = '0s');
		INSERT INTO t VALUES ('2020-01-03', 1), ('2020-01-01', 0)`, "INSERT 0 2")
	n.produce("t", nil, "caf\xe9\x00é")
	n.want(`CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM tumble(t, at, '1 day') GROUP BY window_start;
		CREATE MATERIALIZED VIEW copy AS SELECT v FROM t; CREATE MATERIALIZED VIEW above AS SELECT 1 / v FROM copy;
		SELECT count(*) FROM m, above`, "0…")
	n.want(`SELECT * FROM leat_catalog.status WHERE name = 'm'`,
		"m|running|f|0|2020-01-03 00:00:00+00|3|0|1|1|watermark|rows wait for event time to pass…")
	n.want(`TABLE leat_catalog.late_rows`, `m|t|0|1|{"at":"2020-01-01T00:00:00.000000Z","v":0}|`+
		`its event time is 2020-01-01T00:00:00Z, and the watermark had reached 2020-01-03T00:00:00Z`)
	n.want(`SELECT name, topic, record_offset, record, reason ~ 'by zero' FROM leat_catalog.dead_letters ORDER BY name`,
		`above|copy|1|{"v":0}|t; copy|t|2|caf\xe9\x00é|f; m|t|2|caf\xe9\x00é|f`)
	if err := n.manager.Changes.Pause(t.Context(), "m"); err != nil {
		t.Fatal(err)
	}
	n.want(`SELECT state, reason FROM leat_catalog.status WHERE name = 'm'`, "paused|paused")
}

func TestNewestDeadLetters(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (v int); INSERT INTO t SELECT 0 FROM generate_series(1, 1200);
		CREATE MATERIALIZED VIEW m AS SELECT 1 / v AS x FROM t; TABLE m`, "SELECT 0…")
	const letters = `SELECT count(*), min(record_offset), max(record_offset) FROM leat_catalog.dead_letters`
	n.want(letters, "1000|200|1199")
	n.want(`CREATE OR REPLACE MATERIALIZED VIEW m AS SELECT v AS x FROM t; `+letters, "0|NULL|NULL")
}

// shopper may read what has only topics whose names begin with "shop.".
type shopper struct{ unguarded }

func (g shopper) Reading() Guard                 { return g }
func (shopper) Allows(_ Right, name string) bool { return strings.HasPrefix(name, "shop.") }

func (g shopper) CheckTouched(_ string, t authz.Touched) error {
	covered := t.Topics != nil
	for _, topic := range t.Topics {
		covered = covered && g.Allows(Read, topic)
	}
	if !covered {
		return fault.New(fault.Forbidden, "forbidden", "the token does not cover that")
	}
	return nil
}

func TestLeatCatalogShowsWhatTheTokenCovers(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for _, schema := range []string{"shop", "staff"} {
		n.want(fmt.Sprintf(`CREATE TABLE %s.t (at timestamptz, v int) WITH (event_time = 'at', max_out_of_orderness = '0s');
			INSERT INTO %[1]s.t VALUES ('2020-01-03', 1), ('2020-01-01', 1), (NULL, 1);
			CREATE MATERIALIZED VIEW %[1]s.m AS SELECT count(*) FROM tumble(%[1]s.t, at, '1 day') GROUP BY window_start;
			TABLE %[1]s.m`, schema), "SELECT 0…")
	}
	n.want(`CREATE VIEW shop.peek AS TABLE staff.t`, "CREATE VIEW")
	for view, want := range map[string]string{
		"objects": "shop.m; shop.peek; shop.t", "dependencies": "shop.m", "status": "shop.m", "late_rows": "shop.m",
		"dead_letters": "shop.m",
	} {
		n.want(`SELECT count(*) FROM leat_catalog.`+view+` WHERE name = 'staff.m'`, "1")
		n.wantOf(Request{SQL: `SELECT name FROM leat_catalog.` + view + ` ORDER BY 1`, Guard: shopper{}}, want)
	}
}

func TestTablesOfUsersWinOverLeatCatalog(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE leat_catalog.status (k int PRIMARY KEY); INSERT INTO leat_catalog.status VALUES (1);
		UPDATE leat_catalog.status SET k = 2; CREATE MATERIALIZED VIEW m AS TABLE leat_catalog.status; TABLE m`, "2")
	n.wantOf(n.inPath("leat_catalog, public", `TABLE status`), "2")
	n.want(`TABLE leat_catalog.dependencies`, "m|leat_catalog.status")
	n.want(`DROP TABLE leat_catalog.status CASCADE; SELECT state FROM leat_catalog.status`, "SELECT 0")
	// A name without a schema keeps the table that is later in the path.
	n.want(`CREATE TABLE objects (k int); INSERT INTO objects VALUES (3)`, "INSERT 0 1")
	n.wantOf(n.inPath("leat_catalog, public", `TABLE objects`), "3")
}
