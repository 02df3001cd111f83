package protocols

import (
	"fmt"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestSourceKeepsTypes copies a table through a source, a query and a Postgres sink. The copy has the same rows, from
// the first copy and from the stream, and columns of matching types.
func TestSourceKeepsTypes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	database := testenv.StartPostgres(t, "wal_level=logical")
	database.Query(t, `create domain price as numeric(10,2); create type mood as enum ('sad');
		create table t (a int, k text, n numeric, p price, f float8, ts timestamp, tz timestamptz, d date, tm time,
			iv interval, u uuid, b bytea, j jsonb, ia int[], na numeric[], ja jsonb[], m mood, primary key (a, k))`)
	const insert = `insert into t values (%d, '', 123456789012345678901234567890.12345678900, 1.1, 0.1,
			'2026-03-05 09:30:00.123456', '2026-03-05 09:30+02', '2026-03-05', '09:30:00.5', '-1 year 2 days 3.5 seconds',
			gen_random_uuid(), '\x00ff', '{"a":[1.10,1e30]}', '{{1,2},{3,NULL}}', '{1.10,NaN}', '{"[1]","{}"}', 'sad'),
		(%[1]d, '[x', 'NaN', null, '-Infinity', '0044-03-15 12:00 BC', '10000-01-01', 'infinity', '24:00', '0', null, '',
			'"s"', '{}', null, null, null)`
	database.Query(t, fmt.Sprintf(insert, 1))
	c := nodetest.Dial(t, start(t, t.TempDir(), "--postgres=shop="+database.Address).URL)
	c.MustPost(t, "/sources", map[string]any{"name": "shop", "postgres": "shop", "tables": []string{"t"}})
	c.MustStart(t, []byte(`{"name":"copy","source":{"topic":"shop.t","table":true},
		"sink":{"postgres":"shop","table":"copied","key":["a","k"]}}`))
	awaitCopy := func() {
		t.Helper()
		want := database.Query(t, "select * from t order by a, k")
		testenv.Succeeds(t, "the copy has the rows\n"+want, func() error {
			if got, err := database.TryQuery("select * from copied order by a, k"); err != nil || got != want {
				return fmt.Errorf("it has\n%s", got)
			}
			return nil
		})
	}
	awaitCopy()
	database.Query(t, fmt.Sprintf(insert, 2)+"; delete from t where a = 1 and k = ''; update t set a = 3 where a = 1")
	awaitCopy()
	const want = "int8 text numeric numeric float8 timestamp timestamptz date time interval uuid bytea jsonb _int8 " +
		"_numeric _jsonb text"
	if got := database.Query(t, `select string_agg(udt_name, ' ' order by ordinal_position)
		from information_schema.columns where table_name = 'copied'`); got != want {
		t.Errorf("the columns of the copy are %s, want %s", got, want)
	}
}
