package shared

import (
	"fmt"
	"sync"
	"time"

	"leat/tests/history"
)

const (
	topic         = "shared"
	memberPath    = "/broker/consume/" + topic + "/workers?member="
	memberTimeout = 2 * time.Second
)

// group sends the requests of the members, and records the answers. It is safe for concurrent use.
type group struct {
	mu       sync.Mutex
	events   [partitions][]event
	received [partitions]int64 // one past the highest offset
	commits  int
}

// span is the offsets that a poll has returned from one partition.
type span struct {
	partition   int
	first, last int64
}

// record needs mu.
func (g *group) record(partition int, called time.Time, e event) {
	e.call, e.ret = called.UnixNano(), time.Now().UnixNano()
	g.events[partition] = append(g.events[partition], e)
}

func (g *group) poll(c *history.Client, member string) (spans []span, outcome history.Outcome, err error) {
	var page struct {
		Messages []struct {
			Partition int
			Offset    int64
		}
		Assigned []int
	}
	called := time.Now()
	options := fmt.Sprintf("&limit=20&wait_ms=%d&member_timeout_ms=%d", c.Rand.IntN(200), memberTimeout.Milliseconds())
	if outcome, err = c.Do("GET", memberPath+member+options, "", &page); outcome == history.Conflict {
		c.Fail(err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range page.Assigned {
		g.record(p, called, event{kind: assigned, member: member})
	}
	indexes := make(map[int]int) // in spans, by partition
	for _, m := range page.Messages {
		if i, ok := indexes[m.Partition]; !ok {
			indexes[m.Partition] = len(spans)
			spans = append(spans, span{m.Partition, m.Offset, m.Offset})
			g.record(m.Partition, called, event{kind: read, member: member, stored: m.Offset - 1})
		} else if spans[i].last++; spans[i].last != m.Offset {
			c.Fail(fmt.Errorf("%s gets offset %d of partition %d, want %d", member, m.Offset, m.Partition, spans[i].last))
		}
		g.received[m.Partition] = max(g.received[m.Partition], m.Offset+1)
	}
	return spans, outcome, err
}

// commit reports whether the member still owned the partition.
func (g *group) commit(c *history.Client, member string, partition int, offset int64) (owned bool, err error) {
	const body = `{"topic":%q,"group":"workers","partition":%d,"offset":%d,"member":%q}`
	var answer struct {
		Stored int64 `json:"committed_offset"`
		Error  string
	}
	called := time.Now()
	outcome, err := c.Do("POST", "/broker/commit", fmt.Sprintf(body, topic, partition, offset, member), &answer)
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case outcome == history.Done:
		g.commits++
		g.record(partition, called, event{kind: committed, member: member, offset: offset, stored: answer.Stored})
	case answer.Error == "not_assigned":
		return false, nil
	case outcome != history.Rejected:
		g.record(partition, called, event{kind: unanswered, member: member, offset: offset})
	}
	return err == nil, err
}

func (g *group) commitCount() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.commits
}
