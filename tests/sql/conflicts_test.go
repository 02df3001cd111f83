package sql

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/testenv"
	"leat/queries/adhoc/statements"
	"leat/queries/sql/sqlstate"
)

// TestConflicts compares INSERT … ON CONFLICT with Postgres: the command tag or the SQLSTATE of each statement, and the
// rows of the table that was created last.
func TestConflicts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const path = "testdata/conflicts.sql"
	postgres, leat := connect(t, startPostgres(t)), startNode(t)
	var table string
	for _, e := range split(readFile(t, path), path, 1) {
		if rest, creates := strings.CutPrefix(e.text, "CREATE TABLE "); creates {
			table, _, _ = strings.Cut(rest, " ")
			postgres.must(e.text)
			leat.must(e.text + " WITH (partitions = 3)")
			continue
		}
		if got, want := leat.outcome(e.text), postgres.outcome(e.text); got != want {
			t.Errorf("%s: got %s, want %s", e.place, got, want)
		}
		if v := leat.judge("TABLE "+table, postgres.must("TABLE "+table), false); v.outcome != right {
			t.Fatalf("%s: %s", e.place, v.reason)
		}
	}
}

// outcome returns the command tag of a statement, or the SQLSTATE of its error.
func (n *node) outcome(statement string) string {
	var last lastStatement
	if err := n.executor.Execute(n.t.Context(), statements.Request{SQL: statement}, &last); err != nil {
		return sqlstate.As(err).Code
	}
	return last.tag
}

func (r *reference) outcome(statement string) string {
	results, err := r.conn.Exec(r.t.Context(), statement).ReadAll()
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal.Code
	} else if err != nil {
		r.t.Fatal(err)
	}
	return results[0].CommandTag.String()
}
