package postgres

import (
	"strings"
	"testing"
)

// Drivers prepare the statement again after this error, and repeat it.
func TestReturningOtherColumnsWritesNothing(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, "").url(""))
	c.want(`CREATE TABLE t (a int)`, "[]")
	must(c.Prepare(t.Context(), "s", `INSERT INTO t VALUES (1) RETURNING *`, nil))
	c.want(`ALTER TABLE t ADD COLUMN b int`, "[]")
	err := c.ExecPrepared(t.Context(), "s", nil, nil, nil).Read().Err
	if err == nil || !strings.Contains(err.Error(), errOtherColumns.Message) {
		t.Errorf("got %v", err)
	}
	c.want(`SELECT count(*) FROM t`, "[[0]]")
}
