package plan

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/operators"
	"leat/queries/expr"
)

// KeySchemas returns the Semantics.KeySchemas that give the same plan again.
func (p *Plan) KeySchemas() (topics []string) {
	for _, s := range p.stages {
		for _, from := range s.sources {
			if from.fields.KeyType != nil && !slices.Contains(topics, from.from.Topic) {
				topics = append(topics, from.from.Topic)
			}
		}
	}
	return topics
}

// KeySubjects returns the Semantics.KeySubjects for a new state of the query.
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

// printable is a member of the results that may have the bytes of key(), see recordkey.Printable.
type printable struct{ dataflow.Expr }

func (p printable) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	v, err := p.Expr.Eval(b, row)
	return recordkey.Printable(v), err
}

// keepKeysApart makes the members of the results printable if their type is that of key() or decoded_key().
func (o *outputRows) keepKeysApart(p *Plan, members []operators.Member) []operators.Member {
	readsKeys := func(s Source) bool { return slices.ContainsFunc(s.Meta, dataflow.MetaColumn.ReadsKeys) }
	if o.names.Records06 || p.StaticTypes || !slices.ContainsFunc(p.Sources, readsKeys) {
		return members
	}
	decodes := slices.ContainsFunc(p.Sources, func(s Source) bool { return s.DecodesKeys() })
	for i, m := range members {
		if decodes || o.rows.Type(codecs.MemberPath(m.Name)).Kinds == expr.KindText|expr.KindNull {
			members[i].Expr = printable{m.Expr}
		}
	}
	return members
}
