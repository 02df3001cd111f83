package postgres_test

import (
	"fmt"
	"testing"
)

const (
	plain   = "create table out (id int primary key, n int);"
	newRole = "create role SCHEMA login; grant usage on schema SCHEMA to SCHEMA;"
)

// failsWith makes a trigger fail with an error code, which is how a condition of the server reaches the sink.
func failsWith(code string) step {
	return sql(`create or replace function fail() returns trigger language plpgsql as $$
		begin raise 'trouble' using errcode = '` + code + `'; end $$;
		create or replace trigger fail before insert on out execute function fail()`)
}

// conditionScripts: while the database cannot take rows, the sink waits, says why, and skips nothing.
var conditionScripts = []script{
	{"few rights", keyed("id", "n"), []step{
		sql(plain + newRole), address("user=SCHEMA"), waits("create table leat_sinks", `{"id":1,"n":1}`), obey,
		sql("revoke all on leat_sinks from SCHEMA"), waits("grant select, insert, update on leat_sinks"), obey,
		waits("permission denied for table out"), sql("grant select (id, n), insert (id, n), update (n) on out to SCHEMA"),
		write(), waits("permission denied", `-{"id":1}`), sql("grant delete on out to SCHEMA"), write(), has(""),
	}},
	{"row security", keyed("id", "n"), []step{
		sql(plain + newRole + `grant create on schema SCHEMA to SCHEMA; grant all on out to SCHEMA;
			alter table out enable row level security`),
		address("user=SCHEMA"), waits("no policy", `{"id":1,"n":1}`, `{"id":2,"n":-1}`),
		sql(`create policy a on out for select using (true); create policy b on out for insert with check (n > 0);
			create policy c on out for update to SCHEMA using (true)`),
		write(), skips("row-level security"), has("1|1"),
		waits("lets this user delete", `-{"id":1}`), sql("create policy d on out for delete using (true)"), write(), has(""),
	}},
	{"read-only", keyed("id", "n"), []step{
		address("default_transaction_read_only=on"), waits("leads to a primary", `{"id":1,"n":1}`),
		address("application_name=primary"), write(), has("1|1"),
	}},
	{"conditions of the server", keyed("id", "n"), []step{
		sql(plain), failsWith("25006"), waits("leads to a primary", `{"id":1,"n":1}`),
		failsWith("40P01"), waits("40P01"), failsWith("40001"), waits("40001"), failsWith("53100"), waits("53100"),
		failsWith("57014"), waits("statement_timeout"), sql("drop trigger fail on out"), write(), has("1|1"),
	}},
	{"a lock", keyed("id", "n"), []step{
		sql(plain), write(`{"id":1,"n":1}`), address("lock_timeout=20"), sql("begin; lock table out"),
		waits("another session has a lock", `{"id":2,"n":2}`), sql("commit"), address("lock_timeout=0"), write(),
		has("1|1; 2|2"),
	}},
	{"a statement timeout", keyed("id", "n"), []step{
		sql(plain + `create function slow() returns trigger language plpgsql as $$ begin
				if (select count(*) from added) > 10 then raise query_canceled; end if; return null; end $$;
			create trigger slow after insert on out referencing new table as added execute function slow()`),
		write(numbered(50, func(i int) string { return fmt.Sprintf(`{"id":%d,"n":1}`, i) })...),
		gives("select count(*) from out", "50"),
	}},
	{"settings of the session", keyed("id", "at", "name"), []step{
		sql("create table out (id int primary key, at timestamptz, name text)"),
		address("timezone=Asia/Tokyo&client_encoding=LATIN1&datestyle=German&default_transaction_isolation=serializable"),
		write(`{"id":1,"at":"2024-03-05T14:00:00","name":"Zürich"}`), has("1|2024-03-05 14:00:00+00|Zürich"),
	}},
	{"the position is deleted", keyed("id", "n"), []step{
		write(`{"id":1,"n":1}`), sql("truncate leat_sinks"), waits("has been deleted", `{"id":2,"n":2}`), write(),
		has("1|1; 2|2"),
	}},
	{"a row that release 0.3 has refused", keyed("id", "n"), []step{
		sql(plain), write(), func(t *testing.T, r *rig) { r.add(t, []string{`{"id":1,"n":"x"}`}) },
		sql(`update leat_sinks set next = 1, refused = '[{"offset":0,"reason":"no number"}]'`),
		reopen, write(), reopen, write(`{"id":2,"n":2}`), skips("no number"), has("2|2"),
	}},
}

// testPooler: sinks share one session of the server through PgBouncer, and leave nothing in it.
func testPooler(t *testing.T, s *schema, pooler string) {
	r := newRig(t, s, `"source":{"topic":"in","table":{"key":"id"}},`+
		`"sink":{"postgres":"warehouse","table":"`+s.name+`.out","key":"id"}`)
	r.Query(t, "create table out (id int primary key, n int unique check (n > 0))")
	for i, mode := range []string{"", "cache_statement", "cache_describe", "describe_exec", "exec", "simple_protocol"} {
		if mode != "" {
			mode = "&default_query_exec_mode=" + mode
		}
		r.connect(t, pooler+mode)
		reopen(t, r)
		write(fmt.Sprintf(`{"id":1,"n":%d}`, 1+i%2), fmt.Sprintf(`{"id":2,"n":%d}`, 2-i%2), `{"id":3,"n":0}`)(t, r)
		skips("out_n_check")(t, r)
		has(fmt.Sprintf("1|%d; 2|%d", 1+i%2, 2-i%2))(t, r)
	}
	left := "select (select count(*) from pg_prepared_statements), current_setting('idle_in_transaction_session_timeout')"
	if got := session(t, pooler).Query(t, left); got != "0|0" {
		t.Errorf("%s gives %s", left, got)
	}
}
