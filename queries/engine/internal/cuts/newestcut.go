package cuts

import (
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/input"
	"leat/queries/plan"
	"leat/queries/stored/moments"
)

// NewestEnds returns, for each topic that plan p reads from a database source, its end offset in the newest cut. It
// does not wait. Topics whose tables are still being copied have no such offset, and are listed in incomplete.
func NewestEnds(
	p *plan.Plan, topics bus.Topics, docs bus.Documents,
) (ends map[string]log.Offset, incomplete []string, err error) {
	c := Follower{topics: topics, docs: docs}
	for i := range p.Sources {
		if topic, ok := topics.Topic(p.Sources[i].Topic); ok && p.Sources[i].Cuts {
			c.add(input.NewReader(&p.Sources[i], 0, 0), i, topic.ID)
		}
	}
	cut, err := (&moments.Finder{Topics: topics, Docs: docs}).Newest(c.chooser.seeker.Topics)
	if err == nil {
		err = c.moveTo(cut)
	}
	if err != nil {
		return nil, nil, err
	}
	ends = map[string]log.Offset{}
	for _, m := range c.members {
		switch {
		case m.of != nil && m.of.wait.Change != "":
			return nil, nil, fault.New(fault.Unavailable, "not_ready", "a table has just changed (%s); try again",
				m.of.wait.Change)
		case m.of != nil && m.of.isWhole(m), m.of == nil && !cut.Lacks(m.Source.Writer.ID):
			ends[m.Topic] = m.Limit
		default:
			incomplete = append(incomplete, m.Topic)
		}
	}
	return ends, incomplete, nil
}
