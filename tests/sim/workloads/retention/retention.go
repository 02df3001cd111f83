// Package retention appends records to topics with limits on their size and age.
package retention

import (
	"fmt"
	"time"

	"leat/tests/history"
	"leat/tests/sim"
)

const (
	maxBytes = 16 << 10
	ttl      = 1500 * time.Millisecond
	// recordBytes is more than a record takes in its segment.
	recordBytes = 600
)

// Workload checks that records are deleted when a limit requires it, and not earlier.
func Workload() sim.Workload { return sim.Workload{Name: "retention", Start: start} }

func start(c *sim.Cluster) (check func()) {
	sized, aged := limited(c, "max_bytes", maxBytes), limited(c, "ttl_ms", ttl.Milliseconds())
	c.GoRecorder("retention/reader", 300*time.Millisecond, aged.AgeChecker(ttl))
	return func() {
		c.Complete("the old records are deleted", func(client *history.Client) error {
			if r, err := aged.ReadAll(client); err != nil || r.First != r.Next {
				return fmt.Errorf("%s has the offsets %v: %v", aged, r, err)
			}
			return nil
		})
		c.CheckPartition(aged)
		c.Complete("a partition that is too large shrinks", func(client *history.Client) error {
			if r, err := sized.ReadAll(client); err != nil || r.First > 0 {
				return err
			}
			time.Sleep(200 * time.Millisecond)
			return fmt.Errorf("nothing is deleted; appending more: %v", sized.Producer(10, 300)(client))
		})
		if r := c.CheckPartition(sized); r.Next-r.First < maxBytes/recordBytes {
			c.Fatalf("%s has only kept the offsets %v", sized, r)
		}
	}
}

// limited creates a topic with a limit, and starts its producer.
func limited(c *sim.Cluster, limit string, value int64) *history.Partition {
	p := history.NewPartition("retention_"+limit, 0)
	p.HasRetention = true
	c.CreateTopic(p.Topic, 1)
	c.Admin.Retry("POST", "/broker/retention", fmt.Sprintf(`{"topic":%q,%q:%d}`, p.Topic, limit, value))
	c.GoRecorder("retention/producer", 300*time.Millisecond, p.Producer(5, 300))
	return p
}
