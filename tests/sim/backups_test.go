package sim_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"leat/cmd/server"
	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

// TestBackups: a client writes numbered records to two topics while incremental backups are made and a node is killed.
// Each backup has the records up to some number, among them all that were acknowledged before it began. A node that is
// restored from it continues the queries as if they had not been interrupted.
func TestBackups(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		c, dir := sim.Start(t, seed, 3), t.TempDir()
		for _, topic := range []string{"even", "odd", "copies"} {
			c.CreateTopic(topic, 1)
		}
		createBackedUpQueries(c, "")
		simquery.Create(c, "copier", `"source":{"topic":"even"},"sink":{"topic":"copies"}`)
		var next atomic.Int64
		c.Go("backups/producer", 10*time.Millisecond, func(client *sim.Client) error {
			err := client.Call(numberedRequest(int(next.Load()))).Failure()
			if err == nil {
				next.Add(1)
			}
			return err
		})
		nodes, query := c.Shuffled(), ""
		// Records are written between the steps of a backup.
		c.Net.SetLinks(nodes[0].IP, nodes[2].IP, simnet.Link{Delay: 20 * time.Millisecond})
		var acknowledged []int
		for round := range 3 {
			c.Sleep(time.Second, 3*time.Second)
			acknowledged = append(acknowledged, int(next.Load()))
			answer := make(chan sim.Response)
			go func() { answer <- c.Admin.CallAt(nodes[round/2], "GET", "/cluster/backup"+query, "") }()
			if round == 1 {
				sim.Kill(nodes[2])
			}
			r := <-answer
			c.Must(r.Failure())
			c.Must(os.WriteFile(filepath.Join(dir, fmt.Sprint(round)), r.Body, 0o600))
			query = "?since=" + string(regexp.MustCompile(`"id":"([^"]+)"`).FindSubmatch(r.Body)[1])
		}
		c.StopClients()
		sim.Kill(nodes[:2]...)
		for round, least := range acknowledged {
			restored := sim.Start(t, seed, 1, func(s *server.Settings) { s.Restore = filepath.Join(dir, fmt.Sprint(round)) })
			checkRestoredQueries(restored, countRestoredRecords(restored, least))
			restored.Nodes()[0].Stop()
		}
	})
}

// numberedRequest returns the request that stores the record with a number, once. Sessions end every 16 records.
func numberedRequest(id int) (method, path, body string) {
	return "POST", fmt.Sprintf("/broker/topics/%s/produce?idempotency_key=%d", []string{"even", "odd"}[id%2], id),
		fmt.Sprintf(`{"id":%d,"at":%d,"user":%d}`, id, 1_700_000_000_000+id*60+id/16*1000, id%3)
}

// createBackedUpQueries starts queries with windows, sessions and a join, and returns their names without the suffix.
func createBackedUpQueries(c *sim.Cluster, suffix string) (names []string) {
	const (
		even, odd = `{"topic":"even","event_time":"at"}`, `{"topic":"odd","event_time":"at"}`
		groups    = `,"group_by":["user"],"aggregate":{"n":"count()","total":"sum(id)","last":"max(id)"}`
	)
	simquery.Create(c, "windows"+suffix, `"source":`+even+groups+`,"window":{"tumbling":"2s"}`)
	simquery.Create(c, "sessions"+suffix, `"source":`+odd+groups+`,"window":{"session":"700ms"}`)
	simquery.Create(c, "pairs"+suffix, `"join":{"left":`+even+`,"right":`+odd+`,"on":[["user","user"]],
		"window":{"within":"300ms"}},"select":{"a":"left.id","b":"right.id"}`)
	return []string{"windows", "sessions", "pairs"}
}

// countRestoredRecords checks that the numbers have no gap, and that there are at least least.
func countRestoredRecords(c *sim.Cluster, least int) int {
	var ids []int
	for _, topic := range []string{"even", "odd"} {
		for _, row := range simquery.Topic(topic).ReadAll(c, c.Admin.Node(), 0) {
			var record struct{ ID int }
			c.Must(json.Unmarshal([]byte(row), &record))
			ids = append(ids, record.ID)
		}
	}
	slices.Sort(ids)
	for i, id := range ids {
		if id != i {
			c.Fatalf("the backup has record %d in place of %d, of %d", id, i, len(ids))
		}
	}
	if len(ids) < least {
		c.Fatalf("the backup has %d records, but %d were acknowledged before it", len(ids), least)
	}
	return len(ids)
}

// checkRestoredQueries writes further records, and compares the restored queries with new ones.
func checkRestoredQueries(c *sim.Cluster, next int) {
	const muchLater = 100_000 // records with such numbers close all windows
	for id := range 30 {
		c.Admin.Retry(numberedRequest(next + id))
	}
	c.Admin.Retry(numberedRequest(muchLater))
	c.Admin.Retry(numberedRequest(muchLater + 1))
	names := createBackedUpQueries(c, "_again")
	time.Sleep(10 * time.Second) // virtual time passes only while the queries are idle
	read := func(log simquery.Log) []string { return log.ReadAll(c, c.Admin.Node(), 1) }
	sorted := func(query string) []string { return slices.Sorted(slices.Values(read(simquery.Results(query)))) }
	for _, name := range names {
		if err := simquery.Diff(sorted(name), sorted(name+"_again")); err != nil {
			c.Fatalf("the restored query %s: %v", name, err)
		}
	}
	if err := simquery.Diff(read(simquery.Topic("copies")), read(simquery.Topic("even"))); err != nil {
		c.Fatalf("the restored sink: %v", err)
	}
}
