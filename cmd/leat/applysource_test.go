package main

import (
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
