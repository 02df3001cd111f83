package plan

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/codecs/recordkey"
)

// Difference04 describes where the arithmetic of release 0.4 would change the results of a query. The zero value means
// nowhere.
type Difference04 struct {
	Times   string // the first expression in which that release treats times as text
	Divides bool   // the query divides decimals
}

// DiffersFrom04 returns the operations of the query that have other results with the arithmetic of release 0.4.
func (p *Plan) DiffersFrom04(ctx context.Context) (d Difference04) {
	q := p.query
	readsTable := func(s Source) bool { return s.Described != nil || s.Writer != nil && s.Writer.OfTables }
	if !p.ExactKeys && slices.ContainsFunc(p.Sources, readsTable) { // the query was lowered without the types of its times
		n := *p.last().names
		n.Keys = ExactKeys
		q = n.bindSources(ctx, q).Query
	}
	for _, stage := range q.All {
		d.Times, d.Divides = cmp.Or(d.Times, stage.ByValue), d.Divides || stage.Divides
	}
	return d
}

// HasJoinsAfter06 reports whether the plan has a join of streams whose state release 0.6 cannot read, see
// Semantics.Joins06.
func (p *Plan) HasJoinsAfter06() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool {
		return s.join != nil && !s.rows.OverTables() && !s.names.Joins06
	})
}

// Records06 reports whether the plan was made with Semantics.Records06.
func (p *Plan) Records06() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return s.names.Records06 })
}

// KeySchemas returns the value of Semantics.KeySchemas that reproduces this plan.
func (p *Plan) KeySchemas() (topics []string) {
	for _, s := range p.stages {
		for _, from := range s.sources {
			if from.fields.KeyType != nil && !slices.Contains(topics, from.topic.Topic) {
				topics = append(topics, from.topic.Topic)
			}
		}
	}
	return topics
}

// KeySubjects returns the value of Semantics.KeySubjects for a query that starts with empty state.
func (p *Plan) KeySubjects(ctx context.Context) (byTopic map[string]recordkey.Subjects, _ error) {
	for i := range p.Sources {
		s := &p.Sources[i]
		if s.KeyFormat == nil || !s.isTable && !s.DecodesKeys() || p.Records06() {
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

// PlainProtobuf reports whether the plan was made with Semantics.PlainProtobuf.
func (p *Plan) PlainProtobuf() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return s.names.PlainProtobuf })
}
