package formats

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/codecs/registry"
	"leat/internal/fault"
)

const keySuffix = "-key"

// keyOrigin classifies the subjects of a schema, in ascending order of the chance that a topic's keys have that schema.
type keyOrigin uint8

const (
	unregistered keyOrigin = iota
	valueOnly              // "{any topic}-value"
	otherKey               // "{another topic}-key", as after records have been copied
	recordName             // any other subject, as with Confluent's RecordNameStrategy
	ownKey                 // "{topic}-key"
)

// keyOrigin returns the highest origin of a registered schema. Deleted versions count.
func (l *Library) keyOrigin(topic string, id int) (keyOrigin, error) {
	subjects, err := l.registry.SubjectsOf(id)
	if err != nil {
		return unregistered, fmt.Errorf("look for the subjects of the schema with the id %d: %w", id, err)
	}
	origin := valueOnly
	for _, subject := range subjects {
		switch {
		case subject == topic+keySuffix:
			return ownKey, nil
		case strings.HasSuffix(subject, keySuffix):
			origin = max(origin, otherKey)
		case registry.Topic(subject) == subject:
			origin = recordName
		}
	}
	return origin, nil
}

// CopyKeySchemas adds the versions of the subject "{from}-key" to "{to}-key", where they keep their IDs. It skips those
// that the registry refuses, because keys can still be decoded by their IDs.
func (l *Library) CopyKeySchemas(ctx context.Context, from, to string) error {
	if err := l.catchUp(ctx); err != nil || l.whole == nil {
		return err
	}
	versions, err := l.registry.Every(from + keySuffix)
	if err != nil {
		return err
	}
	present, err := l.registry.Every(to + keySuffix)
	if err != nil {
		return err
	}
	for _, v := range versions {
		if slices.ContainsFunc(present, func(p registry.Version) bool { return p.Schema.ID == v.Schema.ID }) {
			continue
		}
		draft := registry.Draft{Type: v.Schema.Type, Text: v.Schema.Text, References: v.Schema.References}
		_, err := l.whole.Register(ctx, to+keySuffix, draft)
		if err != nil && (fault.Retryable(err) && fault.KindOf(err) != fault.Exhausted || ctx.Err() != nil) {
			return err
		}
	}
	return nil
}
