package formats

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/internal/typename"
	"leat/codecs/registry"
	"leat/internal/fault"
)

// OtherSuffix names the subject in which a Kafka source keeps the schemas of values that the topic's own subject lacks.
// It ends in "-value", because queries take the IDs of most other subjects for possible frames of keys.
const OtherSuffix = "-value/other-value"

// findType selects the registered schema that defines spec.Message, for a spec without a schema. It tries the subjects
// of Confluent's naming strategies: "{topic}-value", "{topic}-{full name}" and "{full name}". found is false if none of
// them has the type.
func (f *format) findType(ctx context.Context, spec codecs.FormatSpec) (found bool, err error) {
	if f.library.whole == nil {
		return false, nil
	}
	if found, err = f.findInSubject(spec.Topic+"-value", spec.Message); found || err != nil {
		return found, err
	}
	for _, prefix := range []string{spec.Topic + "-", ""} {
		names, err := f.library.typeSubjects(ctx, prefix, spec.Message)
		if err != nil {
			return false, fmt.Errorf("look for the subject of %q: %w", spec.Message, err)
		}
		if names == nil {
			continue
		}
		full, err := typename.Resolve(spec.Message, names, "there is no subject for")
		if err != nil {
			return false, invalidMessage("%w", err)
		}
		if found, err = f.findInSubject(prefix+full, "."+full); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// typeSubjects returns the full names that match name, and that are visible subjects if prefix is put before them.
func (l *Library) typeSubjects(ctx context.Context, prefix, name string) (names []string, err error) {
	subjects, err := l.whole.Subjects(ctx, prefix, registry.WithoutDeleted)
	for _, subject := range subjects {
		full := strings.TrimPrefix(subject, prefix)
		if strings.Contains(full, "-") || typename.Matches(name, []string{full}) == nil {
			continue
		}
		if _, hidden := l.registry.At(subject, registry.Latest); hidden == nil {
			names = append(names, full)
		}
	}
	return names, err
}

// findInSubject selects the newest version of a subject that has a type.
func (f *format) findInSubject(subject, name string) (found bool, err error) {
	versions, err := f.library.registry.Every(subject)
	if err != nil {
		return false, fmt.Errorf("look for the schema %q: %w", subject, err)
	}
	for _, v := range slices.Backward(versions) {
		if !v.Deleted && f.library.cache.parse(v.Schema).hasType(name) {
			return true, f.useVersion(v)
		}
	}
	return false, nil
}

// registeredType is like registered for a spec with a message and without a schema.
func (f *format) registeredType(ctx context.Context, spec codecs.FormatSpec) error {
	if found, err := f.findType(ctx, spec); found || err != nil {
		return err
	}
	if f.library.registry == nil {
		return invalidMessage(`no schema registry is available here: "message" needs a "schema" in the spec`)
	}
	if found, err := f.findInSubject(spec.Topic+OtherSuffix, spec.Message); found || err != nil {
		return err
	}
	if _, err := f.library.registry.At(spec.Topic+"-value", registry.Latest); fault.KindOf(err) == fault.NotFound {
		return invalidMessage(`no schema has the message %q: there is no subject %q, and none is named after the message; `+
			`register its schema, or name its subject in "schema"`, spec.Message, spec.Topic+"-value")
	}
	return f.registered(spec) // selectMessage says which messages it has
}

// forWriting completes a schema whose message is defined in an import. A message index refers to a single file, so
// the frames need the ID of that import.
func (l *Library) forWriting(s *schema) (*schema, error) {
	if s.message == nil || s.message.Import() == "" || s.id == 0 {
		return s, nil
	}
	seen := map[registry.Reference]bool{}
	for next := slices.Clone(s.source.References); len(next) > 0 && l.registry != nil; next = next[1:] {
		reference := next[0]
		if seen[reference] {
			continue
		}
		seen[reference] = true
		v, err := l.registry.At(reference.Subject, reference.Version)
		if err != nil {
			return nil, fmt.Errorf("look for the import %q: %w", reference.Name, err)
		}
		if reference.Name == s.message.Import() {
			framed := *s
			framed.importID = v.Schema.ID
			return &framed, nil
		}
		next = append(next, v.Schema.References...)
	}
	return nil, invalidMessage("the import %q, which defines %s, is not registered", s.message.Import(), s.typeName())
}
