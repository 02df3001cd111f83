package plan

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs/recordkey"
	"leat/queries/legacy"
)

// Semantics is what a stored query keeps from its creation, so that neither an upgrade nor a new schema changes its
// results or the meaning of its state. The zero value is for new queries.
type Semantics struct {
	legacy.Rules
	// FixedKeys forbids the fallback to FalseKeys. A new query gets that rule if its spec is valid only with it. For
	// example, the key of its sink may be a false key that happens to be unique.
	FixedKeys bool
	// KeySchemas lists the topics that had a registry subject for their keys when the query was created. Joins compare
	// the key() of these topics by decoded value. nil means that the current subjects are looked up.
	KeySchemas []string
	// KeySubjects determines, by topic, which key schemas are trusted. It is ignored if KeySchemas is nil.
	KeySubjects map[string]recordkey.Subjects
}

// Stamp returns what a query that is created or rebuilt with this plan stores, so that it keeps its Semantics.
func (p *Plan) Stamp(ctx context.Context) (s legacy.Stamp, err error) {
	joinsStreams := func(s *stage) bool { return s.join != nil && !s.rows.OverTables() }
	rules := p.Legacy
	rules.KeepsFilters = !p.PushesFilters()
	rules.OrderedJoins = !slices.ContainsFunc(p.stages, joinsStreams)
	s = legacy.NewStamp(rules)
	s.KeySchemas = p.keySchemas()
	s.KeySubjects, err = p.keySubjects(ctx)
	return s, err
}

// keySchemas returns the value of Semantics.KeySchemas that reproduces this plan.
func (p *Plan) keySchemas() (topics []string) {
	for _, s := range p.stages {
		for _, from := range s.sources {
			if from.fields.KeyType != nil && !slices.Contains(topics, from.topic.Topic) {
				topics = append(topics, from.topic.Topic)
			}
		}
	}
	return topics
}

// keySubjects returns the value of Semantics.KeySubjects for a query that starts with empty state.
func (p *Plan) keySubjects(ctx context.Context) (byTopic map[string]recordkey.Subjects, _ error) {
	for i := range p.Sources {
		s := &p.Sources[i]
		if s.KeyFormat == nil || !s.isTable && !s.DecodesKeys() {
			continue
		}
		subjects, err := s.KeyFormat.KeySubjects(ctx, s.isTable)
		if err != nil {
			return nil, fmt.Errorf("look for the key schemas of topic %q: %w", s.Topic, err)
		}
		if len(subjects) == 0 {
			continue
		}
		if byTopic == nil {
			byTopic = map[string]recordkey.Subjects{}
		}
		byTopic[s.Topic] = subjects
	}
	return byTopic, nil
}
