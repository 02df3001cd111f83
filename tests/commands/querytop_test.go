package commands

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestStepsThroughEveryNode checks that all nodes report the same counters for the steps of a query, and that these
// continue when the query moves to another node.
func TestStepsThroughEveryNode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	first := nodetest.Dial(t, m.url["a"])
	first.MustPost(t, "/broker/topics", map[string]any{"name": "orders", "partitions": 1})
	first.MustPost(t, "/queries", map[string]any{"name": "q", "source": map[string]any{"topic": "orders"}, "filter": "n > 1"})
	rows := 0
	for _, leader := range []string{"a", "b", "c"} {
		for _, shard := range []string{"2", "3", "4"} {
			body := `{"shard":` + shard + `,"to":"` + leader + `"}`
			if status, answer := send(t, http.DefaultClient, "POST", m.url[leader]+"/cluster/transfer", body, true, false); status != 200 {
				t.Fatalf("%d %s", status, answer)
			}
		}
		send(t, http.DefaultClient, "POST", m.url[leader]+"/broker/topics/orders/produce-ndjson", strings.Repeat("{\"n\":1}\n{\"n\":2}\n", 50), true, false)
		rows += 50
		for _, id := range []string{"a", "b", "c"} {
			queries := nodetest.Dial(t, m.url[id]).Queries()
			results, err := queries.Follow(t.Context(), "q", 0, rows)
			if err != nil {
				t.Fatal(err)
			}
			for err == nil { // the last row comes with the counts
				_, err = results.Next()
			}
			results.Close()
			if !errors.Is(err, io.EOF) {
				t.Fatal(err)
			}
			steps, err := queries.Steps(t.Context(), "q")
			if err != nil || len(steps) != 3 {
				t.Fatalf("%+v, %v", steps, err)
			}
			if s, f := steps[0], steps[1]; s.RowsIn != int64(2*rows) || f.RowsIn != s.RowsOut || f.RowsOut != int64(rows) || s.Busy == nil {
				t.Errorf("%s says after %d rows, while %s leads: %+v", id, rows, leader, steps)
			}
		}
	}
}
