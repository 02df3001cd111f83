package queries

import (
	"context"
	"strings"
	"testing"

	"leat/connectors"
	"leat/connectors/sinks/postgres"
	"leat/internal/testenv"
	"leat/queries/manage"
	"leat/queries/querytest"
)

// TestRetryOfATable drops the constraint that has refused rows. A table with a key gets the current rows.
func TestRetryOfATable(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	database := testenv.StartPostgres(t)
	databases, err := postgres.ParseDatabases("db=" + database.Address)
	if err != nil {
		t.Fatal(err)
	}
	for table, c := range map[string]struct{ source, key, columns, want string }{
		"events": {`{"topic":"in"}`, ``, `k int`, "1=-1 1=1 2=-3 2=-2 3=3"},
		"latest": {`{"topic":"in","table":{"key":"k"}}`, `,"key":"k"`, `k int primary key`, "1=1 2=-3 3=3"},
	} {
		database.Query(t, "create table "+table+" ("+c.columns+", v int constraint positive check (v > 0))")
		b := querytest.Bus(t, []string{})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) {
			c.Clock, c.Sinks, c.SinkKinds = querytest.Clock{}, b.Sinks(), connectors.Outside{Postgres: databases}.SinkKinds()
		})
		defer m.stop()
		spec := named("q", `"source":`+c.source+`,"sink":{"postgres":"db","table":"`+table+`"`+c.key+`}`+withErrorTopic)
		if _, _, _, err := m.Changes.Create(context.Background(), []byte(spec)); err != nil {
			t.Fatal(err)
		}
		for i, row := range []string{`{"k":1,"v":-1}`, `{"k":1,"v":1}`, `{"k":2,"v":-2}`, `{"k":2,"v":-3}`} {
			querytest.Append(t, b, 0, row)
			testenv.Eventually(t, "the sink has handled "+row, func() bool {
				s, err := m.Status.Get(t.Context(), "q")
				return err == nil && len(s.Sinks) > 0 && int(s.Sinks[0].Written)+int(s.Sinks[0].Skipped) == i+1
			})
		}
		database.Query(t, "alter table "+table+" drop constraint positive")
		if done, err := m.Changes.Retry(t.Context(), "q"); err != nil || done.Rows != 3 {
			t.Fatalf("%s: %+v, %v", table, done, err)
		}
		querytest.Append(t, b, 0, `{"k":3,"v":3}`)
		testenv.Eventually(t, table+" has "+c.want, func() bool {
			rows := database.Query(t, "select k || '=' || v from "+table+" order by k, v")
			return strings.Join(strings.Fields(rows), " ") == c.want
		})
		if table == "latest" { // a sweep would delete the keys of another run
			if runs := database.Query(t, "select count(distinct run) from leat_keys"); strings.TrimSpace(runs) != "1" {
				t.Errorf("the keys are noted for %s runs", runs)
			}
		}
	}
}
