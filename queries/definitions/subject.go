package definitions

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/queries/adhoc/statements"
	"leat/queries/manage/change"
	"leat/queries/source"
)

// subjectFile is the file of a subject. It has no IDs of schemas, because each cluster assigns its own.
type subjectFile struct {
	Name          string           `json:"name"`
	Compatibility registry.Level   `json:"compatibility,omitempty"` // absent if the global level applies
	Versions      []subjectVersion `json:"versions"`
}

// subjectVersion has the members of POST /subjects/{subject}/versions, and the number by which references name it.
type subjectVersion struct {
	Version    int                  `json:"version"`
	Type       registry.Type        `json:"schemaType"`
	Schema     schemaSource         `json:"schema"`
	References []registry.Reference `json:"references,omitempty"`
}

// schemaSource is the text of a schema. In a file it may also be written as an object.
type schemaSource string

// UnmarshalJSON implements json.Unmarshaler.
func (s *schemaSource) UnmarshalJSON(value []byte) error {
	if value[0] == '"' {
		return json.Unmarshal(value, (*string)(s))
	}
	*s = schemaSource(value)
	return nil
}

// subjectSpec is the object of a subjectFile.
type subjectSpec struct {
	*run
	subjectFile
}

// subjectFile returns a subject with the versions that have not been deleted.
func (s *site) subjectFile(ctx context.Context, name string) (subjectFile, error) {
	f := subjectFile{Name: name}
	level, err := s.subjects.Level(ctx, name, false)
	if err != nil && fault.KindOf(err) != fault.NotFound {
		return f, err
	}
	f.Compatibility = level
	versions, err := s.subjects.Every(name)
	for _, v := range versions {
		schema := v.Schema
		if !v.Deleted {
			f.Versions = append(f.Versions, subjectVersion{v.Number, schema.Type, schemaSource(schema.Text), schema.References})
		}
	}
	return f, err
}

func (in *reader) readSubject(f *File) error {
	s := &subjectSpec{in.run, subjectFile{Name: baseName(f)}}
	if err := cmp.Or(decodeFile(f, &s.subjectFile), registry.CheckSubject(s.Name)); err != nil {
		return err
	}
	if len(s.Versions) == 0 {
		return errors.New(`a subject needs "versions", like [{"schemaType": "AVRO", "schema": "…"}]`)
	}
	var mentions []string
	for _, v := range s.Versions {
		for _, r := range v.References {
			mentions = append(mentions, r.Subject)
		}
	}
	in.add(&step{kind: Subject, name: s.Name, file: f, text: f.Text, word: s.Name, mentions: mentions, object: s})
	return nil
}

func (s *subjectSpec) show(ctx context.Context, at *site) (text string, _ error) {
	return at.showSubject(ctx, s.Name)
}

// showSubject is object.show for a subject.
func (s *site) showSubject(ctx context.Context, name string) (text string, _ error) {
	f, err := s.subjectFile(ctx, name)
	if f.Versions == nil {
		return "", err
	}
	return textOf(f), err
}

// apply registers the versions that the subject lacks. The first ones of a new subject are not checked for
// compatibility, because the level may have been another when they were written. The subject has the level NONE until
// all are registered, so a run that was interrupted can continue.
func (s *subjectSpec) apply(ctx context.Context, at *site) (result change.Redefined, _ error) {
	if at.isMirrored(source.TopicOfSubject(s.Name)) && at.copiedSubjects()(s.Name) {
		return result, fmt.Errorf("subject %q belongs to a source, so a file cannot define it", s.Name)
	}
	present, err := at.subjectFile(ctx, s.Name)
	level := s.Compatibility
	if (present.Versions == nil || present.Compatibility == registry.LevelNone) && len(s.Versions) > 1 {
		level = registry.LevelNone
	}
	if err == nil && level != present.Compatibility {
		err = setLevel(ctx, at, s.Name, level)
	}
	var registered registry.Version
	for i := 0; i < len(s.Versions) && err == nil; i++ {
		if registered, err = at.register(ctx, s.Name, s.draft(s.Versions[i])); err != nil {
			err = fmt.Errorf("version %d of subject %q: %w", cmp.Or(s.Versions[i].Version, i+1), s.Name, err)
			break
		}
		s.numbers[registry.Reference{Subject: s.Name, Version: cmp.Or(s.Versions[i].Version, i+1)}] = registered.Number
		result.Warnings = append(result.Warnings, registered.Warnings...)
	}
	result.Warnings = append(result.Warnings, present.newerThan(registered.Number)...)
	if level != s.Compatibility && err == nil {
		err = setLevel(ctx, at, s.Name, s.Compatibility)
	}
	return result, err
}

func (s *subjectSpec) draft(v subjectVersion) registry.Draft {
	d := registry.Draft{Type: v.Type, Text: string(v.Schema), References: slices.Clone(v.References)}
	for i, r := range d.References {
		d.References[i].Version = cmp.Or(s.numbers[registry.Reference{Subject: r.Subject, Version: r.Version}], r.Version)
	}
	return d
}

// register adds a version, which may refer only to subjects that the client may read.
func (s *site) register(ctx context.Context, subject string, d registry.Draft) (registry.Version, error) {
	if s.Guard != nil {
		d.Reads = func(other string) bool { return s.Guard.Allows(statements.Read, registry.Topic(other)) }
	}
	return s.subjects.Register(ctx, subject, d)
}

// newerThan returns a warning if the subject has a version after last, with which its file ends.
func (f *subjectFile) newerThan(last int) []string {
	if n := len(f.Versions); n > 0 && f.Versions[n-1].Version > last {
		return []string{fmt.Sprintf("the file ends with version %d, but version %d stays the newest in the registry", last,
			f.Versions[n-1].Version)}
	}
	return nil
}

// setLevel removes the level of a subject if level is "".
func setLevel(ctx context.Context, at *site, subject string, level registry.Level) error {
	if level != "" {
		return at.subjects.SetLevel(ctx, subject, level)
	}
	_, err := at.subjects.ResetLevel(ctx, subject)
	return err
}
