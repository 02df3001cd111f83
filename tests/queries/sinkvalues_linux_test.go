package queries

import (
	"fmt"
	"strings"
	"testing"

	"leat/connectors"
	"leat/connectors/sinks/postgres"
	"leat/internal/testenv"
)

// TestValuesArriveInPostgres is TestValuesArriveOrAreRefused for a table that the sink creates.
func TestValuesArriveInPostgres(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	database := testenv.StartPostgres(t)
	databases, err := postgres.ParseDatabases("db=" + database.Address)
	if err != nil {
		t.Fatal(err)
	}
	tables := 0
	forEachValueSource(t, func(t *testing.T, start valueStarter) {
		tables++
		s, name := start(t, connectors.Outside{Postgres: databases}), fmt.Sprint("t", tables)
		s.sendTo(name, `{"postgres":"db","table":"`+name+`"}`)
		var skipped int64
		testenv.Eventually(t, "the sink has handled all rows", func() bool {
			status, err := s.Status.Get(t.Context(), name)
			if err != nil || len(status.Sinks) == 0 || status.Sinks[0].Kind != "postgres" {
				return false
			}
			skipped = status.Sinks[0].Skipped
			return int(status.Sinks[0].Written)+int(skipped) == len(s.values)
		})
		s.check("postgres", strings.Split(database.Query(t, "select row_to_json(t) from "+name+" t"), "\n"), skipped)
	})
}
