package commands

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// newSourceDeployment returns a deployment with the connection pg, and a function that runs SQL in that database.
func newSourceDeployment(t *testing.T) (_ deployment, migrate func(string)) {
	database := testenv.StartPostgres(t, "wal_level=logical", "max_slot_wal_keep_size=1GB", "fsync=off")
	return newDeployment(t, "--postgres=pg="+database.Address), func(sql string) { database.Query(t, sql) }
}

// TestApplyOrdersEnums creates each view in the run that adds its table or column to the source.
func TestApplyOrdersEnums(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d, migrate := newSourceDeployment(t)
	migrate(`create type size as enum ('small', 'medium', 'large'); create domain fit as size; create schema more;
		create table a (id int primary key, v size, w size); create table b (id int primary key, v fit);
		create table more.c (id int primary key, v size[]);
		insert into a values (1, 'small', 'small'), (2, 'large', 'large');
		insert into b select id, v from a; insert into more.c select id, array[v] from a`)
	for _, c := range []struct{ name, members, selected string }{
		{"new_source", `"tables": [{"table": "a", "exclude": ["w"]}]`, "max(v) FROM pg.a"},
		{"new_column", `"tables": ["a"]`, "max(w) FROM pg.a"},
		{"new_table", `"tables": ["a", "b"]`, "max(v) FROM pg.b"},
		{"new_schema", `"tables": ["a", "b"], "schemas": ["more"]`, `max(v[1]) FROM "pg.more.c"`},
	} {
		d.write("sources/pg.json", `{"name": "pg", "postgres": "pg", `+c.members+"}",
			c.name+".sql", "CREATE MATERIALIZED VIEW "+c.name+" AS SELECT "+c.selected)
		d.want(0, "applied 2", "apply", "DIR")
		d.await("TABLE "+c.name, "max\nlarge\n")
	}
}

func TestApplyAfterMigration(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d, migrate := newSourceDeployment(t)
	migrate("create table t (id int primary key, code text); insert into t values (1, '7')")
	d.write("sources/pg.json", `{"name": "pg", "postgres": "pg", "schemas": ["public"]}`,
		"a.sql", "CREATE VIEW codes AS SELECT code FROM pg.t")
	d.want(0, "applied 2", "apply", "DIR")
	d.await("TABLE codes", "code\n7\n")
	d.write("sources/pg.json", "", "a.sql", "")
	for i, c := range []struct{ migration, path, text string }{
		{"alter table t add a int", "a.sql", "CREATE VIEW v%d AS SELECT a FROM pg.t"},
		{"alter table t rename a to b", "a.sql", `CREATE MATERIALIZED VIEW v%d AS SELECT b FROM "pg"."t"`},
		{"alter table t add c float default random()", "queries/q.json", `{"name": "v%d", "sql": "SELECT c FROM pg.t"}`},
		{"alter table t alter code type int using code::int", "a.sql", "CREATE VIEW v%d AS SELECT sum(code) FROM codes"},
		{"create table u (id int primary key)", "a.sql", "CREATE VIEW v%d AS TABLE pg.u"},
	} {
		d.write(c.path, fmt.Sprintf(c.text, i))
		migrate(c.migration)
		d.want(0, "applied 1", "apply", "DIR")
		d.write(c.path, "")
	}
	d.want(0, "", "source", "pause", "pg")
	for column, exit := range map[string]int{"id": 4, "missing": 1} {
		d.write("a.sql", "CREATE VIEW w AS SELECT "+column+" FROM pg.t")
		d.want(exit, `source "pg" is paused`, "diff", "DIR")
	}
}

func TestDiffNamesStoppedViews(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d, migrate := newSourceDeployment(t)
	migrate(`create type mood as enum ('glad'); create table u (id int primary key);
		create table t (id int primary key, a int, b int, c int, m mood); insert into t values (1, 2, 3, 4, 'glad')`)
	const views = "CREATE VIEW dropped AS\nSELECT (b) FROM pg.t;\n" + // as exported, so that its step is skipped
		`CREATE MATERIALIZED VIEW renamed AS SELECT sum(a) FROM pg.t;
		CREATE MATERIALIZED VIEW retyped AS SELECT sum(c) FROM pg.t; CREATE MATERIALIZED VIEW reader AS TABLE renamed;
		CREATE MATERIALIZED VIEW relabeled AS SELECT id FROM pg.t WHERE m = 'glad'`
	d.write("sources/pg.json", `{"name": "pg", "postgres": "pg", "tables": ["t", "u"]}`, "a.sql", views)
	d.want(0, "applied 6", "apply", "DIR")
	d.await("TABLE reader", "sum\n2\n")
	diff := func() string { return leat(t, "", d.environment, "diff", d.dir).err }
	for _, c := range []struct{ migration, warning string }{
		{"alter table t rename a to z", `"renamed" in a.sql no longer matches its input`},
		{"insert into t values (2)", `query "reader" is stale`},
		{"alter table t drop b", `"dropped" in a.sql no longer matches its input`},
		{"alter table t alter c type text", `"retyped" in a.sql no longer matches its input`},
		{"alter type mood rename value 'glad' to 'happy'", `"relabeled" in a.sql no longer matches its input`},
		{"drop table u", `stopped following table "pg.u"`},
	} {
		migrate(c.migration)
		testenv.Succeeds(t, c.warning, func() error {
			if got := diff(); !strings.Contains(got, c.warning) {
				return fmt.Errorf("diff prints %q", got)
			}
			return nil
		})
	}
	d.want(0, `"renamed" in a.sql no longer matches its input`, "apply", "DIR")
	d.write("a.sql", strings.NewReplacer("(a)", "(z)", "(b)", "id", "(c)", "(c::int)", "glad", "happy").Replace(views))
	if got := diff(); strings.Contains(got, "no longer matches its input") || strings.Contains(got, "is stale") {
		t.Errorf("diff of the corrected files prints %s", got)
	}
	d.want(0, "applied 5", "apply", "DIR")
	d.want(0, "", "query", "pause", "reader")
	d.want(0, `query "reader" is paused`, "diff", "DIR")
}
