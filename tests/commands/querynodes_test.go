package commands

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestQueriesOnNamedNodes moves a query to each node of a cluster with --node, and checks that it keeps its result. It
// also checks that a SELECT through another node wakes the job. Otherwise the job would not commit a filtered record
// before the SELECT times out and adds a notice.
func TestQueriesOnNamedNodes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	m.runExample(t, `leat sql 'CREATE TABLE t (a int); INSERT INTO t VALUES (7), (8)'`)
	m.file(t, "q.json", []byte(`{"name":"q","source":{"topic":"t"},"filter":"a > 5","select":{"a":"a"}}`))
	for _, c := range [][2]string{
		{"create -f q.json", "b"}, {"restart q", "c"}, {"edit q -f q.json --rebuild", "a"}, {"edit q -f q.json --rebuild", "b"},
	} {
		prints := func(line, want string) func() error {
			return func() error {
				if out := m.sh(t, line); !strings.Contains(out, want) || strings.Contains(out, "[exit ") {
					return fmt.Errorf("%s: %s", line, out)
				}
				return nil
			}
		}
		testenv.Succeeds(t, "the node leads a shard", prints(fmt.Sprintf("leat query %s --node %s", c[0], c[1]), "query q "))
		testenv.Succeeds(t, "the query runs there", prints("leat query show q", "\nnode: "+c[1]+"\n"))
		testenv.Succeeds(t, "it has its rows", prints("leat sql 'SELECT sum(a) FROM q' -o csv", "sum\n15\n"))
	}
	for range 6 {
		if out := m.sh(t, `leat sql 'INSERT INTO t VALUES (1); SELECT sum(a) FROM q' -o csv --timeout 2s`); !strings.HasSuffix(out, "sum\n15\n") ||
			strings.Contains(out, "lacks the newest changes") {
			t.Errorf("after a record that the filter drops: %s", out)
		}
	}
	for line, want := range map[string]string{
		"leat query restart q --node z":        "node_leads_no_shard",
		"leat query edit q -f q.json --node a": "--node needs --rebuild",
	} {
		if out := m.sh(t, line); !strings.Contains(out, want) {
			t.Errorf("%s: %s", line, out)
		}
	}
}
