package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/simquery"
	"leat/tests/sim/workloads/views"
)

// TestOneMoment runs the workload "views" while its partitions and queries move to new shards, and then under faults.
// It also checks that the table of that workload is really compacted.
func TestOneMoment(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.New(t, seed, 3)
		startAll := func(list string) {
			for _, n := range c.Nodes() {
				n.Settings.Nodes = list
				n.Start()
			}
			c.AwaitReady()
		}
		equal := c.Nodes()[0].Settings.Nodes
		startAll(strings.Replace(equal, ":1:", ":2:", 1)) // only one node leads, so there is one data shard
		check := views.Workload().Start(c)
		for _, n := range c.Nodes() {
			n.Stop()
		}
		startAll(equal)
		c.AwaitProgress(sim.ProgressLimit)
		c.Admin.Retry("POST", "/cluster/balance", "")
		testenv.Eventually(t, "the partitions are distributed", func() bool {
			var topic struct{ Detail [3]struct{ Leader string } }
			c.Must(c.Admin.Retry("GET", "/broker/topics/"+views.Table, "").Decode(&topic))
			return topic.Detail[0] != topic.Detail[1] || topic.Detail[0] != topic.Detail[2]
		})
		for _, f := range faults.Named("kill", "freeze") {
			f.Run(c)
		}
		testenv.Succeeds(t, "a quarter of a partition is compacted", func() error {
			time.Sleep(time.Second)
			var page struct {
				Count int
				Next  int `json:"next_offset"`
			}
			c.Must(c.Admin.Retry("GET", string(simquery.Topic(views.Table))+"?offset=0&limit=10000", "").Decode(&page))
			if page.Count == 0 || page.Count > page.Next*3/4 {
				return fmt.Errorf("it has %d of %d records", page.Count, page.Next)
			}
			return nil
		})
		faults.Named("clock")[0].Run(c)
		c.StopClients()
		check()
	})
}
