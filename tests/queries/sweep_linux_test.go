package queries

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"leat/connectors"
	"leat/connectors/sinks/postgres"
	"leat/internal/testenv"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fetchtest"
)

// TestTableEqualsTheView runs the cases of TestKeyedSinkEqualsTheView for a Postgres sink, plus cases that are specific
// to Postgres.
func TestTableEqualsTheView(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	database := testenv.StartPostgres(t)
	var tables atomic.Int32
	start := func(t *testing.T, address, columns string) (s *swept, table string) {
		t.Parallel()
		table = fmt.Sprint("out", tables.Add(1))
		database.Query(t, "create table "+table+" ("+columns+")")
		databases, err := postgres.ParseDatabases("db=" + address)
		if err != nil {
			t.Fatal(err)
		}
		return startSwept(t, keyedTarget{
			sink: func(key string) string { return `{"postgres":"db","table":"` + table + `","key":` + key + `}` },
			rows: func(*swept) []string {
				return slices.Sorted(strings.FieldsSeq(database.Query(t, "select row_to_json(t) from "+table+" t")))
			},
			write: func(*swept) { database.Query(t, "insert into "+table+" values (99, 0)") },
		}, func(what string, holds func() bool) { testenv.Eventually(t, what, holds) },
			func(c *manage.ManagerConfig) { c.SinkKinds = connectors.Outside{Postgres: databases}.SinkKinds() }), table
	}
	for name, run := range sweepCases {
		t.Run(name, func(t *testing.T) {
			s, _ := start(t, database.Address, "id bigint primary key, v bigint unique")
			runSweepCase(s, run)
		})
	}
	t.Run("an edit abandons keys", func(t *testing.T) {
		s, _ := start(t, database.Address, "id bigint primary key, v bigint")
		editKeysOfTotals(s)
	})
	t.Run("a null key in a table that the sink has made", func(t *testing.T) {
		s, table := start(t, database.Address, "")
		database.Query(t, "drop table "+table)
		const groups = `"source":{"topic":"in","table":{"key":"id"}},"group_by":["a"],"aggregate":{"n":"count()"}`
		querytest.Append(t, s.bus, 0, `{"id":1,"a":"x"}`, `{"id":2}`)
		s.send(false, groups, `"a"`)
		s.wantView(2)
		s.send(true, groups+`,"filter":"id < 2"`, `"a"`)
		s.wantView(1)
	})
	for _, command := range []string{"drop", "truncate"} {
		t.Run("rows are written again after "+command, func(t *testing.T) {
			s, table := start(t, database.Address, "id bigint primary key, v numeric")
			querytest.Append(t, s.bus, 0, `{"id":1,"v":1.5}`, `{"id":2,"v":2}`)
			s.send(false, below(100), `"id"`)
			s.wantView(2)
			database.Query(t, command+" table "+table)
			s.put(3, 30)
			s.wantView(3)
		})
	}
	testConstraints(t, database, start)
}

// testConstraints has the cases in which the definition of a table matters.
func testConstraints(
	t *testing.T, database *testenv.Postgres, start func(t *testing.T, address, columns string) (*swept, string),
) {
	t.Run("a stale row has a unique value", func(t *testing.T) {
		s, _ := start(t, database.Address, "id bigint primary key, v bigint unique")
		runSweepCase(s, func(s *swept) int {
			s.call(s.Changes.Pause)
			s.put(1, 100, 7, 10)
			s.call(s.restartAnyway)
			return 6
		})
		// A pump of the old run that is still open finds that it has nothing to write.
		if database.Query(t, "select count(*) from leat_sinks where sink like 'q/1-%' and next > 1e18") == "0" {
			t.Error("the position of the old run is not sealed")
		}
	})
	t.Run("keys that only Postgres finds equal", func(t *testing.T) {
		s, _ := start(t, database.Address, "id bigint primary key, v bigint")
		querytest.Append(t, s.bus, 0, `{"id":"01","v":10}`, `{"id":1,"v":20}`)
		s.send(false, below(15), `"id"`)
		s.want(`{"id":1,"v":10}`)
		s.send(true, strings.Replace(below(15), "<", ">", 1), `"id"`)
		s.want(`{"id":1,"v":20}`)
	})
	t.Run("another column in the key", func(t *testing.T) {
		s, table := start(t, database.Address, "id bigint primary key, v bigint")
		s.put(1, 10, 2, 20)
		s.send(false, below(100), `"id"`)
		s.wantView(2)
		database.Query(t, "alter table "+table+" drop constraint "+table+"_pkey, add w bigint default 0, add primary key (id, w)")
		s.send(true, `"source":{"topic":"in","table":{"key":["id","v"]}},"filter":"v < 15","select":{"id":"id","v":"v","w":"v"}`,
			`["id","w"]`)
		s.wantView(1)
	})
	t.Run("a row that cannot be deleted", func(t *testing.T) {
		s, table := start(t, database.Address, "id bigint primary key, v bigint")
		s.put(1, 10, 2, 20, 3, 30)
		s.send(false, below(100), `"id"`)
		s.wantView(3)
		database.Query(t, "create table lines (id bigint references "+table+"); insert into lines values (2)")
		s.send(true, below(15)+withErrorTopic, `"id"`)
		s.wantView(1, `{"id":2,"v":20}`)
		if dead, err := fetchtest.DeadLetters(s.Logs, "q", 0, 10); err != nil || len(dead.Rows) != 1 || !strings.Contains(string(dead.Rows[0]), "foreign key") {
			t.Errorf("the dead letters are %s, %v", dead.Rows, err)
		}
		database.Query(t, "delete from lines")
		s.call(s.restartAnyway)
		s.wantView(1)
	})
	t.Run("a user who may not create tables or delete rows", func(t *testing.T) {
		s, table := start(t, strings.Replace(database.Address, "leat@", "writer@", 1)+"&search_path=own,public", "id bigint primary key, v bigint")
		database.Query(t, "create user writer; create schema own; grant usage on schema own to writer; "+
			"create table own.leat_sinks (sink text primary key, next bigint not null, refused json not null default '[]'); "+
			"grant all on own.leat_sinks, "+table+" to writer")
		runSweepCase(s, sweepCases["rebuild"])
		database.Query(t, "revoke delete on "+table+" from writer")
		s.send(true, below(25)+withErrorTopic, `"id"`)
		s.wantView(2, foreignRow, `{"id":3,"v":30}`)
		if status, err := s.Status.Get(s.t.Context(), "q"); err != nil || status.Sinks[0].Skipped != 1 {
			t.Errorf("the status is %+v, %v", status, err)
		}
	})
}
