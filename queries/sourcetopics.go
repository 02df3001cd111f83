package queries

import (
	"slices"

	"leat/log/bus"
	"leat/queries/spec"
)

// SourceTopics returns the topics of sources that a query reads, also through other queries. One may be listed twice.
func (m *Manager) SourceTopics(of *spec.Writer) (topics []bus.Topic, _ error) {
	for names, i := []string{of.Name}, 0; i < len(names); i++ {
		q, err := m.catalogue.Readable(names[i])
		if err != nil {
			return nil, err
		}
		for _, input := range q.Parsed.Topics() {
			if topic, _ := m.config.Topics.Topic(input.Topic); topic.Owned {
				topics = append(topics, topic)
			} else if input.Writer != nil && !slices.Contains(names, input.Writer.Name) {
				names = append(names, input.Writer.Name)
			}
		}
	}
	return topics, nil
}
