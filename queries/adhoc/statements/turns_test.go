package statements

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// TestSelectDoesNotWaitForATurn: it wakes the jobs of its views, also on another node. That includes a job that would
// not commit for some seconds because its filter has dropped the newest records.
func TestSelectDoesNotWaitForATurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, cluster := querytest.Bus(t, nil), &fakebus.TwoNodes{Wake: map[string]func(string, time.Duration) bool{}}
		var nodes []*node
		for _, name := range []string{"one", "two"} {
			n := newNode(t, b, Limits{}, func(c *manage.ManagerConfig) {
				c.Leaders, c.Nodes, c.NodeName, c.Owner = fakebus.NodeLeaders(name), cluster, name, name
				c.CommitRate, c.Options.QuietInterval = 2, 5*time.Second
			})
			nodes, cluster.Wake[name] = append(nodes, n), n.manager.Runner.WakeJob
		}
		for _, n := range nodes {
			n.run()
		}
		one := nodes[0]
		one.want(`CREATE TABLE t (a int)`, "CREATE TABLE")
		for i := range 10 {
			one.want(fmt.Sprintf(`CREATE MATERIALIZED VIEW v%d AS SELECT count(*) AS n FROM t`, i), "CREATE MATERIALIZED VIEW")
		}
		one.want(`CREATE MATERIALIZED VIEW above AS SELECT sum(n) AS n FROM v3`, "CREATE MATERIALIZED VIEW")
		const alarm = `{"name":"alarm","source":{"topic":"t"},"filter":"a > 5","select":{"a":"a"}}`
		if _, _, _, err := one.manager.Changes.Create(t.Context(), []byte(alarm)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for i := range 20 {
			one.want(`INSERT INTO t VALUES (1)`, "INSERT 0 1")
			began := time.Now()
			nodes[i%2].want(`SELECT n, (SELECT count(*) FROM alarm) FROM above`, fmt.Sprint(i+1, `|0; view "alarm" is empty…`))
			if took := time.Since(began); took > 10*time.Millisecond {
				t.Errorf("statement %d took %v", i, took)
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
}
