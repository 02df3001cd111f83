package postgres

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"leat/internal/testenv"
)

func testEnumOrder(t *testing.T, server *testenv.Postgres) {
	s := newFixture(t, server, `CREATE TYPE level AS ENUM ('low', 'high'); CREATE DOMAIN grade AS level;
		CREATE TYPE pair AS (l level); CREATE TABLE notes (id int PRIMARY KEY, a level, b grade, c grade[], p pair);
		INSERT INTO notes VALUES (1, 'low')`, "notes").follow()
	await := func(columns, labels string) {
		t.Helper()
		s.await(func() string {
			enums := s.table("notes").Enums
			if got := fmt.Sprint(slices.Sorted(maps.Keys(enums))); got != columns {
				return fmt.Sprintf("the enums are %s, want %s", got, columns)
			}
			for column, e := range enums {
				if fmt.Sprint(e.Labels) != labels || e.ID != enums["b"].ID {
					return fmt.Sprintf("column %s has %v, want %s", column, e, labels)
				}
			}
			return ""
		})
	}
	await("[a b c]", "[{low 1} {high 2}]")
	s.sql(`ALTER TYPE level ADD VALUE 'medium' BEFORE 'high'`)
	await("[a b c]", "[{low 1} {medium 1.5} {high 2}]")
	s.wantOperations("notes", "copy 1")
	s.sql(`ALTER TABLE notes RENAME a TO d; ALTER TYPE level RENAME VALUE 'low' TO 'minor'`)
	await("[b c d]", "[{minor 1} {medium 1.5} {high 2}]")
	s.sql(`ALTER TABLE notes ALTER d TYPE text`)
	await("[b c]", "[{minor 1} {medium 1.5} {high 2}]")
}
