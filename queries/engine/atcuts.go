package engine

import (
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/cuts"
	"leat/queries/plan"
)

// AtCuts returns a view of topics in which the database tables that p reads end at their newest cuts. It is for runs
// that store nothing. It does not wait for a table that is still being copied: all records of such a table stay
// visible, and its topic is listed in incomplete.
func AtCuts(p *plan.Plan, topics bus.Topics, docs bus.Documents) (_ bus.Topics, incomplete []string, _ error) {
	ends, incomplete, err := cuts.NewestEnds(p, topics, docs)
	if err != nil {
		return nil, nil, err
	}
	return endedTopics{topics, ends}, incomplete, nil
}

// endedTopics hides the records of some topics from a given offset on.
type endedTopics struct {
	bus.Topics
	ends map[string]log.Offset
}

// Partition implements bus.Topics.
func (t endedTopics) Partition(topic string, p int32) (bus.Partition, error) {
	at, err := t.Topics.Partition(topic, p)
	if end, ok := t.ends[topic]; ok {
		at.Next = max(at.First, min(at.Next, end))
	}
	return at, err
}
