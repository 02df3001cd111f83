package change

import (
	"context"
	"slices"

	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/plan/tablechange"
	"leat/queries/spec"
)

// SourceTopics returns the topics that a query reads, directly or through other queries, and that a source connector
// writes. The list may have duplicates.
func (s *Service) SourceTopics(of *spec.Writer) (topics []bus.Topic, _ error) {
	err := s.eachSourceTopic(of, func(_ *catalogue.Query, topic bus.Topic) { topics = append(topics, topic) })
	return topics, err
}

// HasToFollow reports whether the given query, or a query upstream of it, has not yet adapted to a change of a source
// table. It ignores paused queries, and queries that cannot be examined.
func (s *Service) HasToFollow(ctx context.Context, of *spec.Writer) bool {
	var readers []*catalogue.Query
	_ = s.eachSourceTopic(of, func(q *catalogue.Query, topic bus.Topic) {
		if topic.Owned {
			readers = append(readers, q)
		}
	})
	return slices.ContainsFunc(slices.Compact(readers), func(q *catalogue.Query) bool {
		p, err := s.catalogue.Compile(ctx, q)
		if err != nil || q.Paused {
			return false
		}
		present, err := p.PresentTables(s.compiler.currentTables(ctx))
		return err == nil && p.ChangeOfTables(present, false).Effect != tablechange.Unaffected
	})
}

// eachSourceTopic calls visit for each topic that a source connector writes and that the given query reads, directly or
// through other queries. visit also receives the query that reads the topic directly.
func (s *Service) eachSourceTopic(of *spec.Writer, visit func(*catalogue.Query, bus.Topic)) error {
	for names, i := []string{of.Name}, 0; i < len(names); i++ {
		q, err := s.catalogue.Readable(names[i])
		if err != nil {
			return err
		}
		for _, input := range q.Parsed.Topics() {
			if topic, _ := s.compiler.topics.Topic(input.Topic); topic.Source() != "" {
				visit(q, topic)
			} else if input.Writer != nil && !slices.Contains(names, input.Writer.Name) {
				names = append(names, input.Writer.Name)
			}
		}
	}
	return nil
}
