package sim_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"leat/cluster/disk"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

// TestFullDiskKeepsResults: results without a limit fill the disk, although a sink has taken them. None is deleted, and
// the query waits. It continues when the user frees space.
func TestFullDiskKeepsResults(t *testing.T) {
	testenv.Slow(t)
	const spec = `"source":{"topic":"events"},"select":{"k":"k","a":"text","b":"text"},"sink":{"kv":"last","key":"k"}`
	for name, free := range map[string]func(*sim.Cluster){
		"more space": func(c *sim.Cluster) { c.Nodes()[0].Disk.Heal() },
		"a limit": func(c *sim.Cluster) {
			c.Must(c.Admin.Call("PUT", "/queries/copy?state=keep",
				`{"name":"copy","results":{"max_bytes":1000000},`+spec+`}`).Failure())
		},
		"a deletion": func(c *sim.Cluster) { c.Must(c.Admin.Call("DELETE", "/broker/topics/ballast", "").Failure()) },
	} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				const room, rows, ballast = 32 << 20, 100, 40
				c := sim.Start(t, seed, 1)
				batch := strings.Repeat(`{"k":"k","text":"`+strings.Repeat("x", 10_000)+"\"}\n", rows)
				produce := func(topic string) (accepted bool) {
					time.Sleep(time.Second) // writing takes no virtual time, and the node has to measure its disk
					r := c.Admin.Call("POST", "/broker/topics/"+topic+"/produce-ndjson", batch)
					if r.Status != http.StatusInsufficientStorage {
						c.Must(r.Failure())
					}
					return r.Status != http.StatusInsufficientStorage
				}
				c.CreateTopic("events", 1)
				c.CreateTopic("ballast", 1)
				simquery.Create(c, "copy", spec)
				for range ballast {
					produce("ballast")
				}
				time.Sleep(time.Minute)
				_, total, _ := c.Nodes()[0].Disk.Space("")
				c.Nodes()[0].Disk.Fill(disk.Reserve(total) + room)
				sent := 0
				for refusals := 0; refusals < 10 && sent < 200*rows; {
					if produce("events") {
						sent, refusals = sent+rows, 0
					} else {
						refusals++
					}
				}
				var page struct{ Skipped int }
				c.Must(c.Admin.Call("GET", "/queries/copy/results?limit=1", "").Decode(&page))
				if page.Skipped > 0 {
					t.Fatalf("%d of %d rows have been deleted", page.Skipped, sent)
				}
				free(c)
				testenv.Eventually(t, "a write is accepted", func() bool { return produce("events") })
				simquery.Await(c, "copy", "continues", func(s simquery.Status) bool {
					return len(s.Sinks) == 1 && s.Sinks[0].Written == sent+rows
				})
			})
		})
	}
}
