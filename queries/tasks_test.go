package queries

import (
	"context"
	"fmt"
	"testing"

	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
)

// TestOtherNodesComputePortions: the nodes of a cluster share the backlog of a query, and the rows are those of one node.
func TestOtherNodesComputePortions(t *testing.T) {
	t.Parallel()
	const partitions, each, window = 6, 20_000, 1000
	c := startStations(t, "a", "b", "c")
	a := c.all["a"]
	c.eventually("the topic is made", func() error {
		_, err := a.own.Topics.CreateTopic(t.Context(), "numbers", partitions)
		return err
	})
	for p := range int32(partitions) {
		var block log.Block
		for i := range each {
			block.Add(nil, fmt.Appendf(nil, `{"t":%d,"p":%d}`, i, p))
		}
		c.eventually("records are acknowledged", func() error {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			_, err := a.own.Topics.Append(ctx, bus.Append{Topic: "numbers", Partition: p, Block: block, IdempotencyKey: "all"})
			return err
		})
	}
	var want []string
	for start := 0; start < each; start += window {
		want = append(want, fmt.Sprintf(`{"n":%d,"s":%d,"window_start":%d,"window_end":%d}`,
			partitions*window, window*partitions*(partitions-1)/2, start, start+window))
	}
	runs := 0
	c.eventually("another node computes a task", func() error { // on a busy machine the nodes may seem to hang
		name := fmt.Sprint("q", runs)
		runs++
		c.eventually("the query is made", func() error {
			_, _, _, err := a.manager.Create(t.Context(), fmt.Appendf(nil, `{"name":%q,"window":{"tumbling":%d},`+
				`"source":{"topic":"numbers","event_time":"t","until":"end"},"aggregate":{"n":"count()","s":"sum(p)"}}`, name, window))
			return err
		})
		q := c.entry(a, name)
		c.eventually("the query is completed", func() error {
			saved, _, err := engine.LoadCheckpoint(a.own.Documents, q.Shard, q.ID)
			if err == nil && (!saved.Completed || saved.Rows.Used != partitions*each) {
				err = fmt.Errorf("%+v", saved.Rows)
			}
			return err
		})
		c.wantRows(a, name, output.Results.Topic(q.ID), want)
		if c.tasks.Load() == 0 {
			return fmt.Errorf("none in %d queries", runs)
		}
		return nil
	})
}
