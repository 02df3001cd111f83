package registry

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"unique"

	"leat/codecs"
	"leat/codecs/protocodec"
	"leat/internal/fault"
	"leat/internal/lists"
)

// schema returns the schema with an ID, including the schemas that it needs.
func (s *session) schema(r *Registry, id int) (*Schema, error) {
	doc := s.doc(idKey(id))
	if doc.Version == 0 && s.puts[idKey(id)] == nil {
		return nil, errIDNotFound(id)
	}
	if known := r.parsed.get(id, doc.Version); known != nil {
		return known.schema, nil
	}
	var record record
	if _, err := s.load(idKey(id), &record); err != nil {
		return nil, err
	}
	sources, err := s.sources(r, record.References)
	if err != nil {
		return nil, err
	}
	schema := &Schema{ID: id, Type: record.Type, Text: record.Text, References: record.References, Sources: sources}
	schema.FirstSubject = record.FirstSubject
	if doc.Version != 0 { // otherwise the session has added it, and may never commit
		r.parsed.put(&entry{schema: schema, version: doc.Version})
	}
	return schema, nil
}

// form returns the parsed form of a registered schema.
func (s *session) form(r *Registry, id int) (parsed, error) {
	schema, err := s.schema(r, id)
	if err != nil {
		return nil, err
	}
	doc := s.doc(idKey(id))
	if known := r.parsed.get(id, doc.Version); known != nil && known.parsed != nil {
		return known.parsed, nil
	}
	p, err := r.parse(schema.Type, schema.Text, schema.Sources)
	if err != nil {
		return nil, fault.New(fault.Internal, "internal", "the registered schema %d cannot be read any more: %w", id, err)
	}
	r.parsed.put(&entry{schema: schema, version: doc.Version, parsed: p})
	return p, nil
}

func (r *Registry) parse(t Type, text string, sources []codecs.NamedSchema) (parsed, error) {
	read := r.formats[t]
	if read == nil {
		return nil, errInvalidSchema("The schema type %q is not one of %s", fault.Clip(string(t), 80), r.typeNames())
	}
	if t != Protobuf && strings.TrimSpace(text) == "" {
		return nil, errInvalidSchema(`Field "schema" is missing or empty: it has to contain the text of the schema`)
	}
	defer r.parsing.Begin(text, sources)()
	p, err := read(text, sources)
	if err != nil {
		return nil, errInvalidSchema("%w%s", err, otherLanguage(t, text))
	}
	return p, nil
}

// otherLanguage returns an addition to an error message for invalid text of type t: the schema language that the text
// resembles.
func otherLanguage(t Type, text string) string {
	const sent = `; this looks like %s, which is sent with "schemaType": %q, or in a file named *.%s`
	first, _, _ := strings.Cut(strings.TrimSpace(text), " ")
	switch isJSON := strings.HasPrefix(first, "{"); {
	case t != Protobuf && !isJSON && strings.Contains(text, "message ") && strings.Contains(text, ";"):
		return fmt.Sprintf(sent, "a Protobuf schema", Protobuf, "proto")
	case t != JSON && isJSON && (strings.Contains(text, `"$schema"`) || strings.Contains(text, `"properties"`)):
		return fmt.Sprintf(sent, "a JSON Schema", JSON, "json")
	case t != Avro && isJSON && strings.Contains(text, `"fields"`):
		return fmt.Sprintf(sent, "an Avro schema", Avro, "avsc")
	case t == Avro && (first == "protocol" || strings.HasPrefix(first, "@")):
		return "; this looks like Avro IDL, which avro-tools converts: idl2schemata"
	}
	return ""
}

func (r *Registry) typeNames() string {
	return lists.Join(r.Types(), ", ", func(t Type) string { return string(t) })
}

// sources returns the texts of all direct and indirect references. Each text comes after those that it needs itself. It
// is an error if a name refers to different texts.
func (s *session) sources(r *Registry, references []Reference) ([]codecs.NamedSchema, error) {
	w := walk{session: s, registry: r, texts: map[string]string{}}
	if err := w.follow(references, 0); err != nil {
		return nil, err
	}
	return w.list, nil
}

type walk struct {
	session  *session
	registry *Registry
	texts    map[string]string // by name
	list     []codecs.NamedSchema
	bytes    int
}

func (w *walk) follow(references []Reference, depth int) error {
	limits := w.registry.limits
	for _, reference := range references {
		if len(w.list) >= limits.References || depth >= limits.References {
			return errInvalidSchema("The schema has more than %d direct and indirect references", limits.References)
		}
		v, err := w.session.versionOf(reference.Subject, reference.Version, true)
		if err != nil {
			return errInvalidSchema("No schema reference found for subject %q and version %d",
				fault.Clip(reference.Subject, 80), reference.Version)
		}
		var record record
		if found, err := w.session.load(idKey(v.ID), &record); err != nil || !found {
			return errIDNotFound(v.ID)
		}
		known, again := w.texts[reference.Name]
		switch {
		case again && known != record.Text:
			return errInvalidSchema("The reference name %q is used for two different schemas", fault.Clip(reference.Name, 80))
		case again:
			continue
		}
		if w.bytes += len(record.Text); w.bytes > limits.SchemaBytes {
			return errInvalidSchema("The referenced schemas have more than %d bytes in total", limits.SchemaBytes)
		}
		record.Text = unique.Make(record.Text).Value() // see Schema.Memory
		w.texts[reference.Name] = record.Text
		if err := w.follow(record.References, depth+1); err != nil {
			return err
		}
		w.list = append(w.list, codecs.NamedSchema{Name: reference.Name, Text: record.Text})
	}
	return nil
}

// draft is a parsed Draft.
type draft struct {
	Draft
	sources []codecs.NamedSchema
	parsed  parsed
	hash    string
	normal  string // document key of its normal form
}

// prepare parses a draft. It replaces Latest in references by the current version numbers.
func (s *session) prepare(r *Registry, d Draft) (*draft, error) {
	d.Type = cmp.Or(d.Type, Avro)
	if len(d.Text) > r.limits.SchemaBytes {
		return nil, fault.New(fault.Unprocessable, CodeSchemaTooLarge, "The schema has %d bytes, but the limit is %d",
			len(d.Text), r.limits.SchemaBytes)
	}
	if d.ID > maxID || d.ID < 0 || d.Version >= maxID || d.Version < 0 {
		return nil, errInvalidSchema("The id and the version of a schema have to be numbers from 1 to %d", maxID-1)
	}
	d.References = slices.Clone(d.References)
	for i := range d.References {
		if err := s.pin(&d.References[i]); err != nil {
			return nil, err
		}
	}
	sources, err := s.sources(r, d.References)
	if err != nil {
		return nil, err
	}
	if d.Type == Protobuf { // Confluent's serializers send a descriptor instead of the text
		if d.Text, err = protocodec.SchemaText(context.Background(), d.Text, sources); err != nil {
			return nil, errInvalidSchema("%w", err)
		}
	}
	p, err := r.parse(d.Type, d.Text, sources)
	if err != nil {
		return nil, err
	}
	return &draft{
		Draft: d, sources: sources, parsed: p,
		hash: hashOf(d.Type, p.identity(), d.References), normal: normalKey(d.Type, p.normal(d.References)),
	}, nil
}

// pin validates a reference, and replaces the version Latest by the current version number.
func (s *session) pin(reference *Reference) error {
	if reference.Name == "" || len(reference.Name) > maxReferenceBytes || CheckSubject(reference.Subject) != nil {
		return errInvalidSchema("A reference needs a name, a subject and a version")
	}
	v, err := s.versionOf(reference.Subject, reference.Version, false)
	if err != nil {
		return errInvalidSchema("No schema reference found for subject %q and version %d",
			fault.Clip(reference.Subject, 80), reference.Version)
	}
	reference.Version = v.Number
	return nil
}

// hashOf returns a hash of the type, the identity of the text and the references of a schema. The order of the
// references makes no difference.
func hashOf(t Type, identity string, references []Reference) string {
	h := sha256.New()
	h.Write(encode(struct {
		Type       Type
		References []Reference
	}{t, byName(references)}))
	h.Write([]byte{0})
	h.Write([]byte(identity))
	return hex.EncodeToString(h.Sum(nil))
}

func byName(references []Reference) []Reference {
	sorted := slices.Clone(references)
	slices.SortFunc(sorted, func(a, b Reference) int { return strings.Compare(a.Name, b.Name) })
	return sorted
}

// withReferences returns the normal form of a schema from that of its text and from its references.
func withReferences(text string, references []Reference) string {
	if len(references) == 0 {
		return text
	}
	return string(encode(byName(references))) + text
}
