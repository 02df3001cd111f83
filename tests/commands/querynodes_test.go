package commands

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// prints returns a check that a command line succeeds and that its output contains want.
func (m *processCluster) prints(t *testing.T, line, want string) func() error {
	return func() error {
		if out := m.sh(t, line); !strings.Contains(out, want) || strings.Contains(out, "[exit ") {
			return fmt.Errorf("%s: %s", line, out)
		}
		return nil
	}
}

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
		testenv.Succeeds(t, "the node leads a shard", m.prints(t, fmt.Sprintf("leat query %s --node %s", c[0], c[1]), "query q "))
		testenv.Succeeds(t, "the query runs there", m.prints(t, "leat query show q", "\nnode: "+c[1]+"\n"))
		testenv.Succeeds(t, "it has its rows", m.prints(t, "leat sql 'SELECT sum(a) FROM q' -o csv", "sum\n15\n"))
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

// TestQueriesArePlacedByUsualLeaders creates queries while node a stands in for node c. When c is back, the queries
// that named a node are on that node, and the others are spread evenly.
func TestQueriesArePlacedByUsualLeaders(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	m.runExample(t, `leat sql 'CREATE TABLE t (a int)'`)
	awaitLeaders := func(want ...string) {
		names := regexp.MustCompile(`[a-z]+`)
		testenv.Eventually(t, fmt.Sprint("the leaders of the shards are ", want), func() bool {
			return slices.Equal(names.FindAllString(m.leaders(t, "a"), -1), want)
		})
	}
	create := func(name, flags string) {
		m.file(t, "q.json", fmt.Appendf(nil, `{"name":%q,"source":{"topic":"t"}}`, name))
		testenv.Succeeds(t, "the query is created", m.prints(t, "leat query create -f q.json "+flags, "query "+name))
	}
	m.nodes["c"].Kill()
	awaitLeaders("a", "b", "a", "a")
	for i := range 6 {
		create(fmt.Sprint("any", i), "")
	}
	create("first", "--node a")
	create("second", "--node a")
	create("moved", "--node b")
	testenv.Succeeds(t, "the query is moved", m.prints(t, "leat query restart moved --node a", "query moved"))
	testenv.Eventually(t, "a node that is down is refused", func() bool {
		return strings.Contains(m.sh(t, "leat query restart moved --node c"), "node_leads_no_shard")
	})

	m.begin(t, "c", "--nodes", m.list)()
	awaitLeaders("a", "b", "c", "a")
	for _, name := range []string{"first", "second", "moved"} {
		testenv.Succeeds(t, "the query runs on the named node", m.prints(t, "leat query show "+name, "\nnode: a\n"))
	}
	testenv.Succeeds(t, "each node runs two of the other queries", func() error {
		shown := m.sh(t, "for i in 0 1 2 3 4 5; do leat query show any$i; done | grep '^node:' | sort")
		if shown != "node: a\nnode: a\nnode: b\nnode: b\nnode: c\nnode: c\n" {
			return errors.New(shown)
		}
		return nil
	})
}
