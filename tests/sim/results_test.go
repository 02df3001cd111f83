package sim_test

import (
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

// TestResultsMakeRoom: a query writes more than fits on the disk, to a sink. The results that the sink has taken are
// deleted, so no write is refused, and the sink gets every row.
func TestResultsMakeRoom(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		const room, batches, rows = 128 << 20, 140, 100
		c := sim.Start(t, seed, 1)
		disk := c.Nodes()[0].Disk
		disk.Fill(room)
		c.CreateTopic("events", 1)
		c.Admin.Retry("POST", "/broker/retention", `{"topic":"events","max_bytes":2000000}`)
		simquery.Create(c, "copy", `"source":{"topic":"events"},"sink":{"kv":"last","key":"k"}`)
		batch := strings.Repeat(`{"k":"k","text":"`+strings.Repeat("x", 10_000)+"\"}\n", rows)
		var status simquery.Status
		for i := range batches {
			time.Sleep(100 * time.Millisecond) // writing takes no virtual time, and the node frees space once a second
			testenv.Eventually(t, "the disk has room", func() bool {
				free, total, _ := disk.Space("")
				return free > total/5
			})
			c.Must(c.Admin.Call("POST", "/broker/topics/events/produce-ndjson", batch).Failure())
			status = simquery.Await(c, "copy", "keeps up", func(s simquery.Status) bool {
				return len(s.Sinks) == 1 && s.Sinks[0].Written == (i+1)*rows
			})
		}
		var page struct{ Skipped int }
		c.Must(c.Admin.Call("GET", "/queries/copy/results?limit=1", "").Decode(&page))
		if status.ResultsBytes > room*2/3 || page.Skipped == 0 {
			t.Errorf("the results take %d bytes, and %d rows have been deleted", status.ResultsBytes, page.Skipped)
		}
	})
}
