package sql

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestCases compares the statements of a file with Postgres, each as a single SELECT and as a view.
func TestCases(t *testing.T) {
	t.Parallel()
	const path = "testdata/cases.sql"
	postgres, leat, sorted := connect(t, startPostgres(t)), startNode(t), regexp.MustCompile(`ORDER BY [^()]*$`)
	for i, e := range split(readFile(t, path), path, 1) {
		want := postgres.must(e.text)
		if !strings.HasPrefix(e.text, "SELECT") {
			leat.must(e.text)
			continue
		}
		if v := leat.judge(e.text, want, sorted.MatchString(e.text)); v.outcome != right {
			t.Errorf("%s: %s", e.place, v.reason)
		}
		view := fmt.Sprint("view", i)
		if _, err := leat.run("CREATE MATERIALIZED VIEW " + view + " AS " + e.text); err != nil {
			t.Errorf("%s: %v", e.place, err)
		} else if v := leat.judgeView(view, want); v.outcome != right {
			t.Errorf("%s as a view: %s", e.place, v.reason)
		}
		leat.must("DROP MATERIALIZED VIEW IF EXISTS " + view)
	}
	if _, err := leat.run("INSERT INTO a (id, j) VALUES (9, 'null')"); judgeError(err).outcome != refused {
		t.Errorf("the null of JSON would be read as NULL, but storing it gives the error %v", err)
	}
}
