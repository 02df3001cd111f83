package statements

import "testing"

// TestSubqueriesOfDoUpdateSeeOnlyConflicts: the row 2 of parts has no conflict, so Postgres never divides by its zero.
func TestSubqueriesOfDoUpdateSeeOnlyConflicts(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, v int); CREATE TABLE parts (id int PRIMARY KEY, n int);
		INSERT INTO parts VALUES (1, 2), (2, 0)`, "INSERT 0 2")
	for _, update := range []string{
		`v = (SELECT 10 / n FROM parts WHERE id = excluded.id)`,
		`v = (SELECT sum(10 / n) FROM parts WHERE id = excluded.id)`,
		`v = (SELECT 10 / n FROM parts WHERE id = t.id LIMIT 1)`,
		`v = (SELECT 10 / excluded.v)`,
		`v = (SELECT count(*) + 4 FROM parts WHERE id = t.id AND 10 / n > 0)`,
		`v = 5 WHERE (SELECT max(10 / n) FROM parts WHERE id = t.id) > 0`,
	} {
		n.want(`DELETE FROM t; INSERT INTO t VALUES (1, 1);
			INSERT INTO t VALUES (1, 2), (2, 0) ON CONFLICT (id) DO UPDATE SET `+update+`; SELECT * FROM t ORDER BY id`,
			"1|5; 2|0")
	}
}
