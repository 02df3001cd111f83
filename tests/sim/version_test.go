package sim_test

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/feature"
	"leat/internal/testenv"
	"leat/tests/sim"
)

// TestLateFounder: a new cluster whose third node is late has all features, and computes as this release does. That
// also holds for a request that arrives before the nodes are ready, and after a power cut.
func TestLateFounder(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.New(t, seed, 3)
		c.Admin.Header.Set("Leat-Forward", "1")
		early, late := c.Nodes()[:2], c.Nodes()[2]
		for _, n := range early {
			n.Start()
		}
		const table = `CREATE TABLE IF NOT EXISTS stock (id int PRIMARY KEY, n int,
			seen timestamptz GENERATED ALWAYS AS (record_append_time()) STORED)`
		testenv.Succeeds(t, "the table is created", func() error {
			r := c.Admin.CallAt(early[0], "POST", "/sql", table)
			if strings.Contains(r.String(), "upgrade") {
				t.Fatalf("a starting node answers %s", r)
			}
			return r.Failure()
		})
		c.Admin.Retry("POST", "/broker/topics", `{"name":"fees","partitions":1}`)
		c.Admin.Retry("POST", "/broker/topics/fees/produce?idempotency_key=1", `{"fee":"0.01","volume":"400000000"}`)
		wantLatestVersion(c, "first")

		sim.CutPower(early...)
		for _, n := range early {
			n.Start()
		}
		wantLatestVersion(c, "restarted")
		late.Start()
		wantLatestVersion(c, "complete")
	})
}

// wantLatestVersion checks the arithmetic of a new query, and the version that each running node reports.
func wantLatestVersion(c *sim.Cluster, query string) {
	c.Admin.Retry("POST", "/queries",
		fmt.Sprintf(`{"name":%q,"source":{"topic":"fees"},"select":{"rate":"decimal(fee) / decimal(volume)"}}`, query))
	var results struct{ Rows []struct{ Rate float64 } }
	testenv.Eventually(c.T, "the query has a row", func() bool {
		return c.Admin.Call("GET", "/queries/"+query+"/results", "").Decode(&results) == nil && len(results.Rows) > 0
	})
	if rate := results.Rows[0].Rate; rate != 2.5e-11 {
		c.Fatalf("query %s computes %g", query, rate)
	}
	c.AwaitReady()
	for _, n := range c.Nodes() {
		if !n.Running() {
			continue
		}
		state, err := c.State(n)
		c.Must(err)
		if got := state.ClusterVersion.String(); got != feature.Latest.String() {
			c.Fatalf("%s reports the version %s", n, got)
		}
	}
}
