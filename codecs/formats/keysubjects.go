package formats

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/codecs/recordkey"
	"leat/codecs/registry"
	"leat/internal/fault"
)

const keySuffix = "-key"

// keyOrigin classifies the subjects of a schema, in ascending order of the chance that a topic's keys have that schema.
type keyOrigin uint8

const (
	unregistered  keyOrigin = iota
	valueOnly               // "{any topic}-value"
	otherKey                // "{another topic}-key", as after records have been copied
	newRecordName           // like recordName, but not pinned: a table may have keys from before its IDs existed
	recordName              // any other subject, as with Confluent's RecordNameStrategy
	ownKey                  // "{topic}-key"
)

// keyOrigin returns the highest origin of a registered schema. Deleted versions count.
func (l *Library) keyOrigin(topic string, id int) (keyOrigin, error) {
	subjects, err := l.registry.SubjectsOf(id)
	if err != nil {
		return unregistered, fmt.Errorf("look for the subjects of the schema with the id %d: %w", id, err)
	}
	origin := valueOnly
	for _, subject := range subjects {
		origin = max(origin, originOfSubject(topic, subject))
	}
	return origin, nil
}

func originOfSubject(topic, subject string) keyOrigin {
	switch {
	case subject == topic+keySuffix:
		return ownKey
	case strings.HasSuffix(subject, keySuffix):
		return otherKey
	case subject != "" && registry.Topic(subject) == subject:
		return recordName
	}
	return valueOnly
}

// KeySubjects implements recordkey.Format. The result also has the key subjects from which schemas were copied to that
// of the topic, with the copied IDs.
func (f *format) KeySubjects(ctx context.Context, recordNames bool) (recordkey.Subjects, error) {
	l, found := f.library, recordkey.Subjects{}
	if l.whole == nil {
		return found, nil
	}
	add := func(subject string) error {
		versions, err := l.registry.Every(subject)
		for _, v := range versions {
			found[subject] = append(found[subject], v.Schema.ID)
			if first := v.Schema.FirstSubject; originOfSubject(f.topic, first) == otherKey {
				found[first] = append(found[first], v.Schema.ID)
			}
		}
		return err
	}
	if err := add(f.topic + keySuffix); err != nil || len(found) > 0 || !recordNames {
		return found, err
	}
	subjects, err := l.whole.Subjects(ctx, "", registry.WithoutDeleted)
	for _, subject := range subjects {
		if err == nil && originOfSubject(f.topic, subject) == recordName {
			err = add(subject)
		}
	}
	return found, err
}

// WithKeySubjects implements recordkey.Format.
func (f *format) WithKeySubjects(pinned recordkey.Subjects) recordkey.Format {
	return &pinnedKeys{f, pinned, pinned[f.topic+keySuffix]}
}

// pinnedKeys is the recordkey.Format of a stored query.
type pinnedKeys struct {
	*format
	subjects recordkey.Subjects
	own      []int // the IDs of "{topic}-key" in subjects, oldest first
}

func (p *pinnedKeys) KeyDecoder() recordkey.Decoder {
	d := p.library.newKeyDecoder(p.topic)
	d.pinned = p
	return d
}

// originOf classifies a schema by facts that never change, because the state has names that depend on the result. That
// is never valueOnly, since the schema may be registered for keys later.
func (p *pinnedKeys) originOf(s *registry.Schema) keyOrigin {
	first, isPinned := originOfSubject(p.topic, s.FirstSubject), p.subjects[s.FirstSubject] != nil
	if first == ownKey || slices.Contains(p.own, s.ID) || first == otherKey && isPinned && p.own != nil {
		return ownKey
	}
	for subject, ids := range p.subjects {
		if originOfSubject(p.topic, subject) == recordName && (subject == s.FirstSubject || slices.Contains(ids, s.ID)) {
			return recordName
		}
	}
	if first == recordName {
		return newRecordName
	}
	return otherKey
}

// CopyKeySchemas adds the live versions of the subject "{from}-key" to "{to}-key", where they keep their IDs. It skips
// those that the registry refuses, because keys can still be decoded by their IDs, and returns the reasons.
func (l *Library) CopyKeySchemas(ctx context.Context, from, to string) (refusals []error, _ error) {
	if err := l.catchUp(ctx); err != nil || l.whole == nil {
		return nil, err
	}
	versions, err := l.registry.Every(from + keySuffix)
	if err != nil {
		return nil, err
	}
	present, err := l.registry.Every(to + keySuffix)
	if err != nil {
		return nil, err
	}
	for _, v := range versions {
		if v.Deleted || slices.ContainsFunc(present, func(p registry.Version) bool { return p.Schema.ID == v.Schema.ID }) {
			continue
		}
		draft := registry.Draft{Type: v.Schema.Type, Text: v.Schema.Text, References: v.Schema.References}
		switch _, err := l.whole.Register(ctx, to+keySuffix, draft); {
		case err == nil:
		case fault.Retryable(err) && fault.KindOf(err) != fault.Exhausted, ctx.Err() != nil:
			return nil, err
		default:
			refusals = append(refusals, fmt.Errorf("version %d of %q: %w", v.Number, v.Subject, err))
		}
	}
	return refusals, nil
}
