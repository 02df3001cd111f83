package engine

import (
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/cuts"
	"leat/queries/plan"
)

// AtCuts returns topics for a run that stores nothing. The tables of sources in the plan end at their newest cuts. Such
// a run does not wait, so a table that is being copied has all of its records so far; incomplete has the topics
// of those tables.
func AtCuts(p *plan.Plan, topics Topics, docs Documents) (_ Topics, incomplete []string, _ error) {
	ends, incomplete, err := cuts.NewestEnds(p, topics, docs)
	if err != nil {
		return nil, nil, err
	}
	return endedTopics{topics, ends}, incomplete, nil
}

// endedTopics are topics of which some seem to end earlier than they do.
type endedTopics struct {
	Topics
	ends map[string]log.Offset
}

// Partition implements Topics.
func (t endedTopics) Partition(topic string, p int32) (bus.Partition, error) {
	at, err := t.Topics.Partition(topic, p)
	if end, ok := t.ends[topic]; ok {
		at.Next = max(at.First, min(at.Next, end))
	}
	return at, err
}
