package statements

import (
	"fmt"
	"strings"
	"testing"

	"leat/queries/manage/change"
)

func TestSelectRightAfterAnEdit(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const view = `CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT k AS k%d, count(*) AS n%[1]d FROM s GROUP BY k; TABLE v`
	n.want(`CREATE TABLE s (k text, at timestamptz); INSERT INTO s VALUES ('x', now());`+fmt.Sprintf(view, 0), "x|1")
	for i := range 10 {
		n.wantOf(Request{SQL: fmt.Sprintf(view, i+1), FromNow: true}, "x|1")
	}
	const retyped = `CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT k AS k10, 'n' || count(*) AS n10 FROM s GROUP BY k`
	n.wantOf(Request{SQL: retyped + `; SELECT n10 FROM v`, FromNow: true}, "n1")
	if err := n.manager.Changes.Pause(t.Context(), "v"); err != nil {
		t.Fatal(err)
	}
	n.wantNamed(Request{SQL: strings.ReplaceAll(retyped, "n10", "n11"), FromNow: true}, "have their old fields until")
}

func TestInsertRightAfterAnEdit(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const view = `CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT a FROM s WHERE a = %d; INSERT INTO s VALUES (%[1]d);`
	n.want(`CREATE TABLE s (a int)`, "CREATE TABLE")
	for i := range 10 {
		n.wantOf(Request{SQL: fmt.Sprintf(view, i) + `SELECT count(*) FROM v`, FromNow: true}, fmt.Sprint(i+1))
	}
}

func TestSelectRightAfterAnEditOfTheSpec(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const spec = `{"name":"v","sql":"SELECT k, count(*) AS n%d FROM s GROUP BY k"}`
	n.want(`CREATE TABLE s (k text); INSERT INTO s VALUES ('x')`, "INSERT 0 1")
	n.create(fmt.Sprintf(spec, 0))
	for i := range 10 {
		n.want(`TABLE v`, "x|1")
		if _, err := n.manager.Changes.Change(t.Context(), change.ByEdit, fmt.Appendf(nil, spec, i+1)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestEditWarnsOfRetypedRows(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const view = `CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT %s AS a FROM s`
	n.want(`CREATE TABLE s (a int, at timestamptz); INSERT INTO s VALUES (1);`+fmt.Sprintf(view, "a")+`; TABLE v`, "1")
	n.wantOf(Request{SQL: fmt.Sprintf(view, "a::bigint"), FromNow: true}, "CREATE MATERIALIZED VIEW")
	n.wantNamed(Request{SQL: fmt.Sprintf(view, "at"), FromNow: true}, `another type in "a"`)
}
