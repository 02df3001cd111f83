package statements

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/queries/sql/settings"
)

const describedTables = `
	CREATE TABLE orders (region varchar(8), id bigint, amount numeric(10,2) NOT NULL DEFAULT 0, at timestamptz,
		paid boolean, PRIMARY KEY (id, region));
	CREATE TABLE shop.visits (page text);
	CREATE TABLE shop."Kinds" ("order" int2 PRIMARY KEY, b real, c float8, d numeric, e char(3), f text[], g date, h time(2),
		i interval day to second(3), j uuid, k jsonb, l bytea, m text);
	CREATE TABLE "in" (n int);
	INSERT INTO orders VALUES ('north', 1, 10.5, '2026-01-05 09:00Z', true), ('north', 2, 4, '2026-01-05 09:07Z', false),
		('south', 3, 7, '2026-01-06 10:00Z', NULL);
	CREATE VIEW paid (number) AS SELECT id, amount FROM orders WHERE paid;
	CREATE MATERIALIZED VIEW totals AS SELECT region, sum(amount) FROM orders GROUP BY region;`

// TestCatalogAgainstPostgres also runs the files in the folder LEAT_CLIENT_STATEMENTS, for statements of programs whose
// licences keep them out of this project. An empty line separates two statements.
func TestCatalogAgainstPostgres(t *testing.T) {
	t.Parallel()
	pg, n := testenv.StartPostgres(t, "timezone=UTC"), start(t, Limits{})
	pg.Query(t, "CREATE SCHEMA shop;"+describedTables+"CREATE UNIQUE INDEX totals_pkey ON totals (region) NULLS NOT DISTINCT")
	n.want(describedTables, "CREATE MATERIALIZED VIEW")
	user, database, _ := strings.Cut(pg.Query(t, "SELECT user, current_catalog"), "|")
	// For this application, information_schema lacks the materialized views as that of Postgres does.
	session, err := settings.New(user, database, 1).With("application_name", "Metabase v0.50")
	var files []string
	if folder := os.Getenv("LEAT_CLIENT_STATEMENTS"); folder != "" {
		if files, _ = filepath.Glob(filepath.Join(folder, "*.sql")); files == nil {
			t.Fatalf("%s has no file *.sql", folder)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	asPsql := strings.NewReplacer("; ", "\n", "SELECT 0", "", "NULLS", "NULLS", "NULL", "")
	for _, file := range append(files, "testdata/catalog.sql") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		answers := strings.Split(pg.Query(t, strings.ReplaceAll(string(text), "\n\n", "; SELECT '(next)';")), "(next)")
		for i, statement := range strings.Split(string(text), "\n\n") {
			got, err := n.outcome(t.Context(), Request{SQL: statement, Settings: session})
			if got, want := asPsql.Replace(got), strings.TrimSpace(answers[i]); got != want {
				t.Errorf("%s\ngives (%v)\n%s\nwant\n%s", statement, err, got, want)
			}
		}
	}
}
