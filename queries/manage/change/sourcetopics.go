package change

import (
	"context"
	"slices"

	"leat/log/bus"
	"leat/queries/plan/tablechange"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// SourceTopics returns the topics that a query reads, directly or through other queries, and that a source connector
// writes. The list may have duplicates.
func (s *Service) SourceTopics(of *spec.Writer) (topics []bus.Topic, _ error) {
	queries, err := s.withUpstream(of)
	for _, q := range queries {
		topics = append(topics, s.directSourceTopics(q)...)
	}
	return topics, err
}

// HasToFollow reports whether a change of a source table has yet to reach the plan or the results of the given query,
// or of a query upstream of it. It ignores paused queries, and queries that cannot be examined.
func (s *Service) HasToFollow(ctx context.Context, of *spec.Writer) bool {
	queries, _ := s.withUpstream(of)
	return slices.ContainsFunc(queries, func(q *catalogue.Query) bool {
		return !q.Paused && (s.hasOutdatedPlan(ctx, q) || s.hasOutdatedResults(q))
	})
}

func (s *Service) hasOutdatedPlan(ctx context.Context, q *catalogue.Query) bool {
	if !slices.ContainsFunc(s.directSourceTopics(q), func(t bus.Topic) bool { return t.Owned }) {
		return false
	}
	p, err := s.catalogue.Compile(ctx, q)
	if err != nil {
		return false
	}
	present, err := p.PresentTables(s.compiler.currentTables(ctx))
	return err == nil && p.ChangeOfTables(present, false).Effect != tablechange.Unaffected
}

func (s *Service) hasOutdatedResults(q *catalogue.Query) bool {
	saved, _, err := checkpoint.Load(s.docs, q.Shard, q.ID)
	return err == nil && q.HasOutdatedResults(&saved)
}

// directSourceTopics returns the inputs of q that a source connector writes.
func (s *Service) directSourceTopics(q *catalogue.Query) (topics []bus.Topic) {
	for _, input := range q.Parsed.Topics() {
		if topic, _ := s.topics.Topic(input.Topic); topic.Source() != "" {
			topics = append(topics, topic)
		}
	}
	return topics
}

// withUpstream returns the given query and the queries that it reads, directly or transitively. If one of them cannot
// be read, it returns a partial list and the error.
func (s *Service) withUpstream(of *spec.Writer) (queries []*catalogue.Query, _ error) {
	for names, i := []string{of.Name}, 0; i < len(names); i++ {
		q, err := s.catalogue.Readable(names[i])
		if err != nil {
			return queries, err
		}
		queries = append(queries, q)
		for _, input := range q.Parsed.Topics() {
			if input.Writer != nil && !slices.Contains(names, input.Writer.Name) {
				names = append(names, input.Writer.Name)
			}
		}
	}
	return queries, nil
}
