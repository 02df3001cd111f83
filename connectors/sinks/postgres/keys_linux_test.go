package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
)

const groups = `"source":{"topic":"in","table":true},"group_by":["a","b"],"aggregate":{"n":"count()"},` +
	`"sink":{"postgres":"warehouse","table":"out","key":["a","b"]}`

// nullGroups adds, changes and withdraws groups with null in their keys.
func nullGroups(t *testing.T, r *rig) {
	write(`{"a":null,"b":1,"n":1}`, `{"a":"x","b":null,"n":2}`, `{"a":null,"b":null,"n":3}`, `{"a":"x","b":1,"n":4}`)(t, r)
	write(`{"a":null,"b":1,"n":5}`, `-{"a":"x","b":null,"n":null}`, `{"a":null,"b":null,"n":6}`, `{"a":null,"b":2,"n":7}`)(t, r)
	gives("select * from out order by n", "x|1|4; |1|5; ||6; |2|7")(t, r)
}

// keyScripts: each key has one row in the table.
var keyScripts = []script{
	{"null keys at once", groups, []step{nullGroups}},
	{"null keys later", groups, []step{
		write(`{"a":"x","b":1,"n":1}`), gives("select indisprimary from pg_index where indrelid = 'out'::regclass", "t"),
		sql("create publication SCHEMA for table out"), nullGroups,
	}},
	{"null keys of a user", groups, []step{
		sql("create table out (a text, b int, n int, primary key (a, b))"),
		write(`{"a":null,"b":1,"n":1}`), skips("replace the primary key by a unique index"),
		sql("alter table out drop constraint out_pkey, alter a drop not null, alter b drop not null, add unique (b, a)"),
		nullGroups,
	}},
	{"a record without its key", `"source":{"topic":"in"},"sink":{"postgres":"warehouse","table":"out","key":"id"}`, []step{
		write(`{"id":1}`, `{"id":null}`, `{}`, `{"id":1}`), skips("not-null", "not-null"), has("1"),
	}},
	{"keys that are equal for Postgres", keyed("id", "n"), []step{
		sql("create table out (id numeric(3,1) primary key, n int)"),
		write(`{"id":1,"n":1}`, `{"id":1.0,"n":2}`, `{"id":2.25,"n":3}`, `{"id":3,"n":4}`, `-{"id":"3"}`),
		write(`-{"id":2.25}`), has("1.0|2"),
	}},
	{"no unique index", keyed("id", "n"), []step{
		sql("create table out (id int, n int)"), waits("no unique index", `{"id":1,"n":1}`), obey, write(), has("1|1"),
	}},
	{"deferrable key", keyed("id", "n"), []step{
		sql("create table out (id int primary key deferrable, n int)"),
		write(`{"id":1,"n":1}`), write(`{"id":1,"n":2}`, `{"id":2,"n":3}`), has("1|2; 2|3"),
	}},
	{"partitions", keyed("id", "year"), []step{
		sql(`create table out (id int, year int, primary key (id, year)) partition by list (year);
			create table a partition of out for values in (1); create table b partition of out for values in (2)`),
		write(`{"id":1,"year":1}`, `{"id":2,"year":1}`, `{"id":3,"year":9}`), skips("no partition"),
		write(`{"id":1,"year":2}`, `-{"id":2}`), has("1|2"),
	}},
	{"a view as the table", keyed("id", "n"), []step{
		sql("create table base (id int primary key, n int); create view out as select * from base"),
		write(`{"id":1,"n":1}`, `{"id":2,"n":1}`), write(`{"id":1,"n":2}`, `-{"id":2}`), has("1|2"),
	}},
}

// swapsIn returns a script in which two rows swap the values a and b of a column, in one transaction and then in two.
// Rows of another table refer to them, and they have a column that the sink does not write.
func swapsIn(name, column, onDelete, a, b string) script {
	row := func(id int, v string) string { return fmt.Sprintf(`{"id":%d,"v":%s}`, id, v) }
	both := func(first, second string) step {
		return gives("select to_json(v), mine from out join child using (id) order by id", first+"|x; "+second+"|x")
	}
	return script{"swap " + name, keyed("id", "v"), []step{
		sql("create table seats (n int primary key); insert into seats values (1), (2);" +
			"create table out (id int primary key, mine text, v " + column + ");" +
			"create table child (id int references out on delete " + onDelete + ")"),
		write(row(1, a), row(2, b)), sql("update out set mine = 'x'; insert into child values (1), (2)"),
		write(row(1, b), row(2, a)), skips(), both(b, a),
		write(row(1, a)), skips("violates"), reopen, write(row(2, b)), both(a, b),
	}}
}

const seats = "create table out (id int primary key, v int not null unique check (v <> 13))"

// conflictScripts: rows that swap or pass on a unique value end right.
var conflictScripts = []script{
	swapsIn("text", "varchar(8) not null unique", "cascade", `"seat 1A"`, `"seat 1B"`),
	swapsIn("address", "text not null unique check (v like '%@%')", "cascade", `"a@x"`, `"b@x"`),
	swapsIn("number", "int not null unique check (v > 0)", "cascade", `1`, `2`),
	swapsIn("date", "date not null unique", "set null", `"2024-01-01"`, `"2024-01-02"`),
	swapsIn("nullable reference", "int unique references seats", "cascade", `1`, `2`),
	swapsIn("required reference", "int not null unique references seats", "no action", `1`, `2`),
	swapsIn("deferrable", "int unique deferrable", "cascade", `1`, `2`),
	swapsIn("range", "int4range not null, exclude using gist (v with &&)", "cascade", `"[1,3)"`, `"[3,5)"`),
	swapsIn("generated", "text not null, g text generated always as (lower(v)) stored unique", "cascade", `"A"`, `"B"`),
	{"a swap deletes no children", keyed("id", "v"), []step{
		sql(`create table out (id int primary key, v bool not null unique);
			create table child (id int references out on delete cascade)`),
		write(`{"id":1,"v":true}`, `{"id":2,"v":false}`), sql("insert into child values (1), (2)"),
		write(`{"id":1,"v":false}`, `{"id":2,"v":true}`), skips("out_v_key", "out_v_key"),
		gives("select count(*) from child", "2"),
	}},
	{"partial index of an expression", keyed("id", "v", "live"), []step{
		sql("create table out (id int primary key, v text, live bool); create unique index on out (lower(v)) where live"),
		write(`{"id":1,"v":"a","live":true}`, `{"id":2,"v":"b","live":true}`, `{"id":3,"v":"c","live":true}`),
		write(`{"id":4,"v":"C","live":true}`, `{"id":1,"v":"B","live":true}`, `{"id":2,"v":"A","live":true}`,
			`{"id":3,"v":"c","live":false}`),
		has("1|B|t; 2|A|t; 3|c|f; 4|C|t"),
	}},
	{"real duplicates", keyed("id", "v"), []step{
		sql(seats), write(`{"id":1,"v":1}`, `{"id":2,"v":2}`, `{"id":2,"v":1}`, `{"id":3,"v":1}`, `{"id":4,"v":13}`),
		skips("already exists", "already exists", "out_v_check"), has("1|1; 2|2"),
		write(`{"id":5,"v":5}`), write(`-{"id":2}`), reopen, write(`-{"id":1}`), has("3|1; 5|5"),
		gives("select refused from leat_sinks", "[]"),
	}},
	{"a bad row beside a swap", keyed("id", "v"), []step{
		sql(seats), write(`{"id":1,"v":1}`, `{"id":2,"v":2}`),
		write(`{"id":1,"v":2}`, `{"id":3,"v":"x"}`, `{"id":4,"v":13}`, `{"id":2,"v":1}`),
		skips("integer", "out_v_check"), has("1|2; 2|1"),
	}},
	{"a rotation of more rows than a transaction has", keyed("id", "v"), []step{
		sql("create table out (id int primary key, v int not null unique)"),
		write(numbered(4200, func(i int) string { return fmt.Sprintf(`{"id":%d,"v":%[1]d}`, i) })...),
		write(numbered(4200, func(i int) string { return fmt.Sprintf(`{"id":%d,"v":%d}`, i, (i+1)%4200) })...),
		gives("select count(*) from out where v = (id + 1) % 4200", "4200"),
	}},
	{"a swap is no reason to stop", keyed("id", "v") + `,"on_error":"stop"`, []step{
		sql(seats), write(`{"id":1,"v":1}`, `{"id":2,"v":2}`),
		func(t *testing.T, r *rig) {
			r.add(t, []string{`{"id":1,"v":2}`, `{"id":2,"v":1}`, `{"id":3,"v":1}`, `{"id":4,"v":4}`})
			r.catchUp(t)
			if fault.KindOf(r.err) != fault.Unprocessable || !strings.Contains(r.err.Error(), "row 4 ") {
				t.Errorf("the pump ended with %v", r.err)
			}
		},
		has("1|2; 2|1"),
	}},
}

// testRandomSwaps: a table with two unique columns changes at random, and its rows arrive in any order and in any
// transactions. Whenever all have arrived, the copy is equal.
func testRandomSwaps(t *testing.T, s *schema) {
	const n = 8
	random, r := testenv.Rand(t), newRig(t, s, keyed("id", "a", "b"))
	r.Query(t, "create table out (id int primary key, a int not null unique, b text not null unique)")
	for range 12 {
		a, b := random.Perm(n+1), random.Perm(n+1)
		rows, want := make([]string, n), []string{}
		for id := range rows {
			rows[id] = fmt.Sprintf(`-{"id":%d}`, id)
			if random.IntN(5) > 0 {
				rows[id] = fmt.Sprintf(`{"id":%d,"a":%d,"b":"seat %d"}`, id, a[id], b[id])
				want = append(want, fmt.Sprintf("%d|%d|seat %d", id, a[id], b[id]))
			}
		}
		random.Shuffle(n, func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		for len(rows) > 0 {
			count := 1 + random.IntN(len(rows))
			write(rows[:count]...)(t, r)
			rows = rows[count:]
		}
		has(strings.Join(want, "; "))(t, r)
	}
}
