// Package counter is the smallest workload: it appends records, and a view counts them.
package counter

import (
	"fmt"
	"strings"
	"time"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// Workload checks that each record is stored and counted once.
func Workload() sim.Workload { return sim.Workload{Name: "counter", Start: start} }

func start(c *sim.Cluster) (check func()) {
	c.CreateTopic("numbers", 3)
	c.Admin.Retry("POST", "/sql", `CREATE TABLE IF NOT EXISTS numbers (n bigint)`)
	c.Admin.Retry("POST", "/sql", `CREATE MATERIALIZED VIEW IF NOT EXISTS counted AS SELECT count(*) AS n FROM numbers`)
	stored := 0
	produce := func(client *sim.Client) error {
		path := fmt.Sprintf("/broker/topics/numbers/produce?partition=%d&idempotency_key=%d", stored%3, stored)
		err := client.Call("POST", path, fmt.Sprintf(`{"n":%d}`, stored)).Failure()
		if err == nil {
			stored++
		}
		return err
	}
	c.Go("counter/producer", 200*time.Millisecond, produce)
	return func() {
		testenv.Succeeds(c.T, "the last record is stored", func() error { return produce(c.Admin) })
		for _, n := range c.Nodes() {
			testenv.Succeeds(c.T, "the view has each record once", func() error {
				r := c.Admin.CallAt(n, "POST", "/sql", `SELECT n FROM counted`)
				if !strings.Contains(string(r.Body), fmt.Sprintf(`{"n":%d}`, stored)) {
					return fmt.Errorf("%s answers %s, want %d", n, r, stored)
				}
				return nil
			})
		}
	}
}
