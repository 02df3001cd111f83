package oracle

import "testing"

// TestNullInAJoin: the record null is a dead letter in a stream, and a deletion in a table. Few seeds generate it.
func TestNullInAJoin(t *testing.T) {
	t.Parallel()
	for table, dead := range map[bool]int64{false: 2, true: 1} {
		q := &Query{Name: "q", Topic: "events", UntilEnd: true, EventTime: field("t"), Join: &Join{
			Type: "inner", On: [][2]*Expr{{field("k"), field("k")}}, Before: 50, Table: table,
			Topic: "other", EventTime: field("t"),
		}}
		logs := [][]Record{records("null", `{"t":20,"k":1}`), records(`{"t":10,"k":1}`, "null")}
		want, _, err := check(t.Context(), &Case{Query: q, Logs: logs, Left: 1})
		if err != nil {
			t.Fatalf("table = %v: %v", table, err)
		}
		if len(want.Rows) != 1 || want.Counts.DeadLettered != dead {
			t.Errorf("table = %v: got %d rows and %d dead letters, want 1 and %d", table, len(want.Rows), want.Counts.DeadLettered, dead)
		}
	}
}
