// Package lookups changes the values of keys, and produces records for which a query looks them up.
package lookups

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

const (
	topic, query = "lookups_events", "lookups_values"
	partitions   = 3
	// With several namespaces, some are led by another node than the query.
	namespaces = 4
)

// Workload checks that each record gives exactly one row, with values that are not older than the record.
func Workload() sim.Workload { return sim.Workload{Name: "lookups", Start: start} }

func start(c *sim.Cluster) (check func()) {
	c.CreateTopic(topic, partitions)
	var lookups, values []string
	for i := range namespaces {
		lookups = append(lookups, fmt.Sprintf(`{"kv":"lookups%d","key":"k","as":"v%[1]d"}`, i))
		values = append(values, fmt.Sprintf("v%d.n", i))
	}
	simquery.Create(c, query, fmt.Sprintf(`"source":{"topic":%q},"lookup":[%s],"select":{"id":"id","values":"[%s]"}`,
		topic, strings.Join(lookups, ","), strings.Join(values, ",")))
	w := new(writer)
	c.Go("lookups/writer", 500*time.Millisecond, w.step)
	results := simquery.Follow(c, "lookups/reader", simquery.Results(query))
	return func() {
		w.Flush(c)
		seen := map[int]bool{}
		for _, text := range results.Final(w.records) {
			var row struct {
				ID     int
				Values [namespaces]int
			}
			c.Must(json.Unmarshal([]byte(text), &row))
			if seen[row.ID] || row.ID < 1 || row.ID > w.records {
				c.Fatalf("%s has the surplus row %s", query, text)
			}
			if slices.Min(row.Values[:]) < row.ID {
				c.Fatalf("%s has a value that is older than its record: %s", query, text)
			}
			seen[row.ID] = true
		}
	}
}

type writer struct {
	simquery.Producer
	records int // their IDs begin with 1
	key     int
}

// step sets the key in each namespace to the ID of the next record, and then produces that record.
func (w *writer) step(client *sim.Client) error {
	if !w.Idle() {
		return w.Send(client)
	}
	id := w.records + 1
	for i := range namespaces {
		path := fmt.Sprintf("/kv/lookups%d/%d", i, w.key)
		if err := client.Call("POST", path, fmt.Sprintf(`{"n":%d}`, id)).Failure(); err != nil {
			w.key++ // the failed write may still take effect, and would then overwrite a newer value
			return err
		}
	}
	w.records++
	w.Add(simquery.Batch{Topic: topic, Partition: id % partitions, Lines: fmt.Appendf(nil, `{"id":%d,"k":%d}`, id, w.key)})
	return w.Send(client)
}
