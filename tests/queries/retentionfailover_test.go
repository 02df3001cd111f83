package queries

import (
	"errors"
	"fmt"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/results/view"
	"leat/queries/stored/catalogue"
)

// kept describes the results of a query that a node still has.
type kept struct {
	results, copied bus.Partition
	view            view.Copy
	latest          string
}

func (s *clusterNode) kept(t *testing.T, e *catalogue.Query) (k kept, err error) {
	if k.results, err = s.own.Topics.Partition(output.Results.Topic(e.ID), 0); err != nil {
		return k, err
	}
	if k.copied, err = s.own.Topics.Partition(output.View.Topic(e.ID), 0); err != nil {
		return k, err
	}
	if k.view, _, err = view.ReadCopy(s.own.Documents, e.Shard, e.ID); err != nil {
		return k, err
	}
	row, err := s.manager.Views.View(t.Context(), e.Name, nil, nil)
	k.latest = string(row)
	k.results.Bytes, k.copied.Bytes = 0, 0 // each node has its own segments
	return k, err
}

// TestRetentionAfterFailover: the current leader of a query's shard trims its results, and all nodes keep the same
// rows.
func TestRetentionAfterFailover(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := startCluster(t, "a", "b", "c")
	c.eventually("the topic is made", func() error {
		_, err := c.any().own.Topics.CreateTopic(t.Context(), "numbers", 1)
		return err
	})
	c.eventually("the query is made", func() error {
		_, _, _, err := c.any().manager.Changes.Create(t.Context(), []byte(
			`{"name":"q","source":{"topic":"numbers","event_time":"t"},"window":{"tumbling":10},"aggregate":{"n":"count()"},"results":{"max_bytes":300}}`))
		return err
	})
	e := c.entry(c.any(), "q")
	first := log.Offset(0)
	for _, id := range []string{"a", "b", "c"} {
		leader := c.all[id]
		c.eventually(id+" leads", func() error {
			if leader.node.Leaders.Leads(e.Shard) {
				return nil
			}
			return errors.Join(c.any().own.Admin.Transfer(t.Context(), e.Shard, leader.own.Admin.ID()), errors.New("not yet"))
		})
		c.placed([]string{"q"})
		c.eventually(id+" trims", func() error {
			c.write(10)
			if now := firstOffset(leader.own.Topics, output.Results.Topic(e.ID)); now <= first {
				return fmt.Errorf("the first row is %d, as before", now)
			}
			return nil
		})
		first = firstOffset(leader.own.Topics, output.Results.Topic(e.ID))
		closed := c.written/10 - 1
		latest := fmt.Sprintf(`{"n":10,"window_start":%d,"window_end":%d}`, closed*10-10, closed*10)
		for _, s := range c.all {
			c.eventually(s.id+" keeps what "+id+" does", func() error {
				here, err := s.kept(t, e)
				there, failed := leader.kept(t, e)
				if err != nil || failed != nil {
					return errors.Join(err, failed)
				}
				if here != there || int(here.results.Next) != closed || here.latest != latest {
					return fmt.Errorf("%+v\nand %+v, of %d rows, the last of them %s", here, there, closed, latest)
				}
				return nil
			})
		}
	}
}

// firstOffset returns the first offset of a log; 0 if it does not exist yet.
func firstOffset(topics bus.Topics, topic string) log.Offset {
	p, err := topics.Partition(topic, 0)
	if err != nil {
		return 0
	}
	return p.First
}
