package plan

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs/recordkey"
)

// Choices select between layouts of state that give the same rows. The zero value has the best ones.
type Choices struct {
	// KeepsFilters pushes no filter below a join, so joins store all rows.
	KeepsFilters bool `json:"keeps_filters,omitempty"`
	// OrderedJoins makes joins of streams wait for the watermark regardless of "emit", and not count unmatched rows.
	OrderedJoins bool `json:"ordered_joins,omitempty"`
	// UnrankedComparisons plans an SQL comparison with a single row as an inner join, and not as a semi join.
	UnrankedComparisons bool `json:"unranked_comparisons,omitempty"`
}

// Semantics is what a stored query keeps from its creation, so that neither a better planner nor a new schema changes
// the meaning of its state. The zero value is for new queries.
type Semantics struct {
	Choices Choices
	// PlainProtobuf treats extensions as unknown fields, and unpacks no Any. A new query gets it if its sink needs it.
	PlainProtobuf bool
	// KeySchemas lists the topics that had a registry subject for their keys when the query was created. Joins compare
	// the key() of these topics by decoded value. nil means that the current subjects are looked up.
	KeySchemas []string
	// KeySubjects determines, by topic, which key schemas are trusted. It is ignored if KeySchemas is nil.
	KeySubjects map[string]recordkey.Subjects
	// LooseKeysBefore is passed on as tables.Config.LooseBefore, in ms since the epoch.
	LooseKeysBefore int64
	// DropsLateRows gives each source that states no delay a stated delay of 0. It is set for the queries that were stored
	// when that was the default.
	DropsLateRows bool
}

// Semantics returns what a version that starts with this plan stores, so that its later plans have the same state.
func (p *Plan) Semantics(ctx context.Context) (s Semantics, err error) {
	joinsStreams := func(s *stage) bool { return s.join != nil && !s.rows.OverTables() }
	s.Choices = Choices{KeepsFilters: !p.PushesFilters(), OrderedJoins: !slices.ContainsFunc(p.stages, joinsStreams)}
	s.Choices.UnrankedComparisons = p.last().names.Choices.UnrankedComparisons
	s.PlainProtobuf, s.KeySchemas = p.last().names.PlainProtobuf, p.keySchemas()
	s.DropsLateRows = p.last().names.DropsLateRows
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
