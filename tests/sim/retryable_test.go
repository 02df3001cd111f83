package sim_test

import (
	"encoding/json"
	"testing"
	"time"

	"leat/tests/sim"
)

// TestRetryable: writes get stuck in the raft log, so their outcome is unknown. Only idempotent ones are retryable.
func TestRetryable(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		nodes := c.Shuffled()
		c.CreateTopic("events", 1)
		c.Admin.Retry("POST", "/sql", "CREATE TABLE counts (id int PRIMARY KEY, n int); INSERT INTO counts VALUES (1, 0)")
		for _, w := range []struct {
			path, body, state string
			retryable         bool
		}{
			{"/broker/topics/events/produce", "x", "", false},
			{"/broker/topics/events/produce-ndjson", "x", "", false},
			{"/broker/topics/events/produce?idempotency_key=k", "x", "", true},
			{"/kv/shop/k", "x", "", true},
			{"/broker/commit", `{"topic":"events","group":"g","partition":0,"offset":0}`, "", true},
			{"/sql", "UPDATE counts SET n = n + 1 WHERE id = 1", "40003", false},
			{"/sql?format=csv", "INSERT INTO counts VALUES (2, 0)", "40003", false},
		} {
			for _, s := range c.AwaitSettled().Shards {
				c.Transfer(s.Shard, nodes[0])
			}
			c.AwaitSettled()
			c.AwaitReady()
			// Reads need no sync, so the followers fail only when the write reaches them.
			nodes[1].Disk.Hang()
			nodes[2].Disk.Hang()
			client := c.NewClient("writer")
			client.HTTP.Timeout = time.Minute
			r := client.CallAt(nodes[0], "POST", w.path, w.body)
			nodes[1].Disk.Heal()
			nodes[2].Disk.Heal()
			var got struct {
				Error, SQLState string
				Retryable       bool
			}
			c.Must(json.Unmarshal(r.Body, &got))
			if got.Error == "no_quorum" && got.Retryable { // a background write has stopped the followers first
				c.Logf("%s: %s", w.path, r)
			} else if got.Error != "unknown_outcome" || got.SQLState != w.state || got.Retryable != w.retryable {
				t.Errorf("%s %s: %s", w.path, w.body, r)
			}
		}
	})
}
