// Package sinks has queries copy numbered records to topics, namespaces and a webhook.
package sinks

import (
	"fmt"
	"slices"
	"time"

	"leat/cmd/server"
	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

const (
	// Input is the topic that the queries read.
	Input      = "sinks_numbers"
	partitions = 6
)

// Workload checks that each sink gets each record exactly once. It runs that many queries of each kind; with three,
// some of each kind move when shards are added.
func Workload(queries int) sim.Workload {
	return sim.Workload{
		Name:      "sinks",
		Configure: func(s *server.Settings) { s.WebhookAllow = hookAddress },
		Start:     func(c *sim.Cluster) func() { return start(c, queries) },
	}
}

// Output returns the name of the topic and of the namespace to which the ith queries write.
func Output(i int) string { return fmt.Sprint("sinks_copies", i) }

func start(c *sim.Cluster, queries int) (check func()) {
	hook := serveWebhook(c)
	copyTo := func(query, sink, target string) {
		simquery.Create(c, query, fmt.Sprintf(`"source":{"topic":%q},"select":{"id":"id"},"sink":`+sink, Input, target))
	}
	c.CreateTopic(Input, partitions)
	for i := range queries {
		name := Output(i)
		c.CreateTopic(name, partitions)
		copyTo(name+"_topic", `{"topic":%q,"key":"id"}`, name)
		copyTo(name+"_keys", `{"kv":%q,"key":"id"}`, name)
		copyTo(name+"_hook", `{"webhook":%q,"batch":20}`, "http://"+hookAddress)
	}
	var producer simquery.Producer
	var want []string
	c.Go("sinks/producer", 400*time.Millisecond, producer.Step(func() {
		row := fmt.Sprintf(`{"id":%d}`, len(want))
		producer.Add(simquery.Batch{Topic: Input, Partition: len(want) % partitions, Lines: []byte(row)})
		want = append(want, row)
	}))
	return func() {
		producer.Flush(c)
		slices.Sort(want)
		expect := func(where string, read func() []string) {
			c.Within(sim.SettleLimit, where+" has each record once", func() error {
				return simquery.Diff(slices.Sorted(slices.Values(read())), want)
			})
		}
		for i := range queries {
			name := Output(i)
			expect("topic "+name, func() []string { return readTopic(c, name) })
			expect("namespace "+name, func() []string { return readKeys(c, name) })
			expect("the webhook of "+name, func() []string { return hook.rows(name + "_hook") })
			expect("the result log of "+name, func() []string {
				return simquery.Results(name+"_keys").ReadAll(c, c.Admin.Node(), 0)
			})
		}
	}
}

func readTopic(c *sim.Cluster, topic string) (rows []string) {
	for p := range partitions {
		log := simquery.Log(fmt.Sprintf("/broker/consume/%s/reader/%d", topic, p))
		rows = append(rows, log.ReadAll(c, c.Admin.Node(), 0)...)
	}
	return rows
}

// readKeys returns the rows that the keys of a namespace stand for.
func readKeys(c *sim.Cluster, namespace string) (rows []string) {
	for after, more := "", true; more; more = after != "" {
		var page struct {
			Keys []struct{ Key string }
			Next string `json:"next_after"`
		}
		c.Must(c.Admin.Retry("GET", "/kv/"+namespace+"?limit=1000&after="+after, "").Decode(&page))
		for _, k := range page.Keys {
			rows = append(rows, `{"id":`+k.Key+`}`)
		}
		after = page.Next
	}
	return rows
}
