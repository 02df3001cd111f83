package engine

import (
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/moments"
	"leat/queries/plan"
)

// AtCuts returns topics for a run that stores nothing. The tables of sources in the plan end at their newest cuts. Such
// a run does not wait, so a table that is being copied has all of its records so far; incomplete has the topics
// of those tables.
func AtCuts(p *plan.Plan, topics Topics, docs Documents) (_ Topics, incomplete []string, _ error) {
	c := cuts{topics: topics, docs: docs}
	for i := range p.Sources {
		if topic, ok := topics.Topic(p.Sources[i].Topic); ok && p.Sources[i].Cuts {
			c.add(&partitionReader{source: &p.Sources[i], topic: topic.Name, stop: -1}, i, topic.ID)
		}
	}
	cut, err := (&moments.Finder{Topics: topics, Docs: docs}).Newest(c.chooser.seeker.Topics)
	if err == nil {
		err = c.moveTo(cut)
	}
	if err != nil {
		return nil, nil, err
	}
	ended := endedTopics{topics, map[string]log.Offset{}}
	for _, m := range c.members {
		switch {
		case m.of != nil && m.of.wait.Change != "":
			return nil, nil, fault.New(fault.Unavailable, "not_ready", "a table has just changed, so try again: %s",
				m.of.wait.Change)
		case m.of != nil && m.of.isWhole(m), m.of == nil && !cut.Lacks(m.source.Writer.ID):
			ended.ends[m.topic] = m.limit
		default:
			incomplete = append(incomplete, m.topic)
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
