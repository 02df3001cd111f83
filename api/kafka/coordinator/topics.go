package coordinator

import (
	"time"

	"leat/api/kafka/assignment"
)

// noteTopics begins a generation of a classic group with the IDs that its topics have now. Topics that do not exist
// get the zero ID.
func (g *group) noteTopics() {
	g.topics, g.checked = make(map[string]assignment.TopicID), time.Now()
	for _, m := range g.members {
		p, _ := findProtocol(m.Protocols, g.protocol)
		for _, name := range p.Topics {
			if _, noted := g.topics[name]; !noted {
				t, _ := g.owner.catalogue.Topic(name)
				g.topics[name] = t.ID
			}
		}
	}
}

// checkTopics rebalances a stable classic group if one of its topics has been deleted and created again. The leader
// may not notice that, and only a new generation tells the commits for the new topic from those for the old one.
func (g *group) checkTopics() {
	if g.state != stable || time.Since(g.checked) < lookUpEvery {
		return
	}
	g.checked = time.Now()
	for name, id := range g.topics {
		switch t, found := g.owner.catalogue.Topic(name); {
		case !found || t.ID == id:
		case id == assignment.TopicID{}:
			g.topics[name] = t.ID
		default:
			g.rebalance()
			return
		}
	}
}
