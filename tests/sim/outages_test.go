package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// TestOutageIsNotTheProducersDelay: a record that waits for Leat is not late for "max_delay", and one that is just as
// old afterwards is. A second query over the same records has the same results and late rows.
func TestOutageIsNotTheProducersDelay(t *testing.T) {
	for name, o := range map[string]struct {
		nodes int
		stop  func(c *sim.Cluster) (next *sim.Node) // returns the node to which the producer turns
	}{
		"restart":   {1, func(c *sim.Cluster) *sim.Node { c.Nodes()[0].Stop(); return c.Nodes()[0] }},
		"power-cut": {3, func(c *sim.Cluster) *sim.Node { sim.CutPower(c.Nodes()...); return c.Nodes()[0] }},
		"new-leader": {3, func(c *sim.Cluster) *sim.Node {
			leader, follower := (&probe{Cluster: c}).roles()
			sim.CutPower(leader)
			return follower
		}},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				c := sim.Start(t, seed, o.nodes)
				c.Admin.Header.Set("Leat-Forward", "1")
				c.CreateTopic("probe", 1)
				create := func(name string) {
					c.Admin.Retry("POST", "/queries", fmt.Sprintf(`{"name":%q,"window":{"tumbling":"100ms"},
						"source":{"topic":"probe","event_time":"at","max_delay":"300ms"},
						"group_by":["id"],"aggregate":{"n":"count()"}}`, name))
				}
				node := c.Nodes()[0]
				send := func(id int, at time.Time) {
					testenv.Succeeds(t, "a record is written", func() error {
						path := fmt.Sprint("/broker/topics/probe/produce?idempotency_key=", id)
						return c.Admin.CallAt(node, "POST", path, fmt.Sprintf(`{"id":%d,"at":%d}`, id, at.UnixMilli())).Failure()
					})
				}
				create("first")
				time.Sleep(3 * time.Second)
				send(1, time.Now())
				node = o.stop(c)
				began := time.Now()
				if !node.Running() {
					time.Sleep(8 * time.Second)
					c.StartAll()
				}
				send(2, began)
				waited := time.Since(began)
				if waited < 450*time.Millisecond {
					t.Fatalf("the outage has lasted only %v", waited)
				}
				for _, n := range c.Nodes() {
					if !n.Running() {
						n.Start()
					}
				}
				time.Sleep(30 * time.Second)
				send(3, time.Now().Add(-waited))
				create("second")
				for _, name := range []string{"first", "second"} {
					wantJudged(c, name, []int{1, 2}, 1)
				}
			})
		})
	}
}

// wantJudged waits until a query has written the rows with the given IDs, and has counted the late ones.
func wantJudged(c *sim.Cluster, query string, ids []int, late int) {
	testenv.Succeeds(c.T, "the query has judged all records", func() error {
		var results struct{ Rows []struct{ ID int } }
		var status struct{ Rows struct{ Late int } }
		c.Must(c.Admin.Retry("GET", "/queries/"+query+"/results", "").Decode(&results))
		c.Must(c.Admin.Retry("GET", "/queries/"+query, "").Decode(&status))
		var got []int
		for _, row := range results.Rows {
			got = append(got, row.ID)
		}
		slices.Sort(got)
		if !slices.Equal(got, ids) || status.Rows.Late != late {
			return fmt.Errorf("query %s has written %v, and has %d late rows", query, got, status.Rows.Late)
		}
		return nil
	})
}
