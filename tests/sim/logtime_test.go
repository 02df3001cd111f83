package sim_test

import (
	"fmt"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// TestTTLAfterOutage: the time for which all nodes were down does not count towards the TTL of the first writes after
// it. A node that has waited for a majority can be elected before it has asked the others for the time.
func TestTTLAfterOutage(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		for round := range 10 {
			nodes, path := c.Shuffled(), fmt.Sprint("/kv/outage/k", round)
			sim.Kill(nodes...)
			time.Sleep(time.Minute)
			nodes[0].Start()
			c.Sleep(time.Second, 2*time.Second)
			nodes[1].Start()
			nodes[2].Start()
			testenv.Succeeds(t, "a key is set", func() error {
				return c.Admin.CallAt(nodes[0], "POST", path+"?ttl_ms=50000", "v").Failure()
			})
			time.Sleep(time.Second)
			c.Admin.Retry("GET", path, "")
		}
	})
}
