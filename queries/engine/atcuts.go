package engine

import (
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/plan"
)

// AtCuts returns topics for a run that stores nothing. The tables of sources in the plan end at their newest cuts. Such
// a run does not wait, so a table that is being copied has all of its records so far; incomplete has the topics
// of those tables.
func AtCuts(p *plan.Plan, topics Topics, docs Documents) (_ Topics, incomplete []string, _ error) {
	c := cuts{topics: topics, docs: docs}
	for i := range p.Sources {
		if topic, ok := topics.Topic(p.Sources[i].Topic); ok && p.Sources[i].Cuts {
			o := c.originOf(&p.Sources[i])
			o.members = append(o.members, cutMember{
				partitionReader: &partitionReader{source: &p.Sources[i], topic: topic.Name, stop: -1}, topicID: topic.ID,
			})
		}
	}
	ended := endedTopics{topics, map[string]log.Offset{}}
	for _, o := range c.origins {
		if err := c.load(o); err != nil {
			return nil, nil, err
		}
		if o.wait.Change != "" {
			return nil, nil, fault.New(fault.Unavailable, "not_ready", "a table has just changed, so try again: %s",
				o.wait.Change)
		}
		for _, m := range o.members {
			if at := o.cut.Topics[m.topicID]; at.Whole && !m.table.held {
				ended.ends[m.topic] = at.End
			} else {
				incomplete = append(incomplete, m.topic)
			}
		}
	}
	return ended, incomplete, nil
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
