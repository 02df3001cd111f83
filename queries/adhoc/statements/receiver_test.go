package statements

import (
	"testing"

	"leat/codecs"
	"leat/internal/fault"
)

// refusingOnce is a Receiver that has no memory for its third row at first.
type refusingOnce struct {
	collector
	calls int
}

func (r *refusingOnce) Row([]codecs.Value) error {
	if r.calls++; r.calls == 3 {
		return fault.New(fault.Unavailable, "overloaded", "no memory")
	}
	return nil
}

func TestRetryableErrorOfReceiverRepeatsNoRows(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (i int); INSERT INTO t VALUES (1), (2), (3), (4)`, "INSERT 0 4")
	for _, statement := range []string{`TABLE t`, `SELECT i FROM t GROUP BY i`, `SELECT i FROM t ORDER BY i`} {
		var to refusingOnce
		if err := n.Execute(t.Context(), Request{SQL: statement}, &to); fault.CodeOf(err) != "overloaded" || to.calls != 3 {
			t.Errorf("%s: %d rows, %v", statement, to.calls, err)
		}
	}
}
