package formats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"leat/codecs"
	"leat/codecs/protocodec"
	"leat/codecs/registry"
	"leat/internal/fault"
)

// CodeInvalid is the error code for an invalid format or schema.
const CodeInvalid = "invalid_format"

func invalid(format string, args ...any) error {
	return fault.New(fault.Invalid, CodeInvalid, format, args...)
}

// invalidMessage is like invalid for an error in codecs.FormatSpec.Message.
func invalidMessage(format string, args ...any) error {
	return fault.New(fault.Invalid, codecs.CodeNoMessage, format, args...)
}

// Source returns the format of a topic's records: that of the spec, or else that of the newest version of the subject
// "{topic}-value", or else JSON. Errors are faults: Invalid if the spec is invalid, or those of the registry.
func (l *Library) Source(ctx context.Context, spec codecs.FormatSpec) (codecs.Format, error) {
	return l.source(ctx, spec, false)
}

// TranslatedSource is like Source for a topic whose schema IDs were translated from another registry. There, the ID 0
// marks a record whose schema is missing. In other topics, the same bytes may begin a record without a frame.
func (l *Library) TranslatedSource(ctx context.Context, spec codecs.FormatSpec) (codecs.Format, error) {
	return l.source(ctx, spec, true)
}

func (l *Library) source(ctx context.Context, spec codecs.FormatSpec, translated bool) (codecs.Format, error) {
	if err := l.catchUp(ctx); err != nil {
		return nil, err
	}
	f := &format{library: l, topic: spec.Topic, exact: spec.Exact, details: spec.Details, translated: translated}
	f.filters = spec.Message != ""
	f.omitsExtensions = spec.OmitExtensions
	f.unpacksAny, f.uniformMessages = spec.UnpackAny, spec.UniformMessages
	f.widerNumbers = spec.WiderNumbers
	f.readsJSON = spec.Name == "" && spec.Written == "" && !spec.Keys
	f.encodesJSON = spec.EncodeJSON && !spec.Exact
	if f.filters && spec.Pin != "" && !l.pinHasType(spec) {
		spec.Pin = "" // an edit has changed the message
	}
	if spec.Written != "" && l.registry == nil && !isText(spec.Schema) {
		spec.Schema = "" // a subject, which does not exist without a registry
	}
	var err error
	switch {
	case spec.Written != "" && spec.Schema == "":
		f.reader, f.text = parse(&registry.Schema{Type: registry.Avro, Text: spec.Written}), "schema of the file"
	case spec.Pin == codecs.FormatJSON || spec.Name == codecs.FormatJSON && spec.Schema == "":
		f.pin = spec.Pin
		return f, nil
	case parsePin(spec.Pin).id != "":
		err = f.pinned(spec)
	case isText(spec.Schema):
		f.inline(spec)
	case f.filters && spec.Schema == "":
		err = f.registeredType(ctx, spec)
	default:
		err = f.registered(spec)
	}
	if err == nil && f.reader != nil {
		err = f.narrow(spec)
	}
	if err == nil && f.reader != nil && f.subject != "" {
		err = f.addLaterFields(spec)
	}
	if err == nil && f.reader != nil {
		err = f.findWiderFloats()
	}
	if err == nil && f.reader != nil && f.subject != "" && spec.AllVersions {
		f.widest, err = f.widestRow()
	}
	if err == nil && spec.Written != "" && spec.Schema != "" {
		if f.bare = parse(&registry.Schema{Type: registry.Avro, Text: spec.Written}); f.bare.err != nil {
			err = invalid("the schema of the file: %w", f.bare.err)
		} else if f.reader.avro == nil {
			err = invalid("the file has the format %q, but the schema in the spec does not", codecs.FormatAvro)
		}
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// pinHasType reports whether the pin of a spec selects a schema with the spec's message. It is also true if that schema
// cannot be loaded, so that the caller gets the error.
func (l *Library) pinHasType(spec codecs.FormatSpec) bool {
	f := &format{library: l}
	return parsePin(spec.Pin).subject != "" && (f.pinned(spec) != nil || f.reader.hasType(spec.Message))
}

// narrow selects the expansion and the message of a source's schema, and checks the result.
func (f *format) narrow(spec codecs.FormatSpec) error {
	f.reader = f.reader.withExpansion(f.expansion())
	if spec.Hints != nil && spec.Pin == "" && spec.Message == "" {
		f.inferMessage(spec.Hints)
	}
	if err := f.selectMessage(spec); err != nil {
		return err
	}
	return f.check(spec)
}

// format implements codecs.Format.
type format struct {
	library *Library
	reader  *schema // the schema with which records are read; nil = JSON without a schema
	bare    *schema // the schema of records without framing; nil = reader
	text    string  // describes where the schema comes from, for messages
	topic   string
	subject string // single-object frames may refer to its versions; "" if there is none
	pin     string
	exact   bool         // see codecs.FormatSpec.Exact
	details bool         // see codecs.FormatSpec.Details
	widest  *codecs.Type // replaces the row type of reader for codecs.FormatSpec.AllVersions
	// extended is reader with the fields of codecs.FormatSpec.LaterPins; nil if there are none. For Protobuf, only its row
	// type differs, and laterMessages has the message of each of these versions.
	extended      *schema
	laterMessages []*protocodec.Message
	enumHistory   enumHistory
	// asWritten means that framed records are not converted to the schema of reader.
	asWritten bool

	filters         bool // records of other types than that of reader are codecs.OtherMessage
	unconfirmed     bool // see codecs.ProtobufFacts
	omitsExtensions bool // see codecs.FormatSpec
	unpacksAny      bool
	uniformMessages bool
	widerNumbers    bool
	translated      bool // see Library.TranslatedSource
	readsJSON       bool // an unframed record that is a valid JSON object is read as JSON, whatever the schema is
	encodesJSON     bool // see codecs.FormatSpec.EncodeJSON

	singles        *codecs.Singles // of reader; nil unless the format is that of a source
	hasWiderFloats atomic.Bool

	mu           sync.Mutex
	fingerprints map[uint64]int // the schema IDs of the subject's versions by fingerprint
	state        uint64         // state of the registry when the fingerprints were read
}

// target returns the schema to which records are converted, nil for none.
func (f *format) target() *schema {
	if f.asWritten {
		return nil
	}
	return cmp.Or(f.extended, f.reader)
}

// isText reports whether s is the text of a schema, not the name of a subject.
func isText(s string) bool {
	start := strings.TrimLeft(s, " \t\r\n")
	return start != "" && strings.ContainsAny(start[:1], `{["`) || strings.ContainsAny(s, "{;")
}

// inline selects the schema whose text is in the spec.
func (f *format) inline(spec codecs.FormatSpec) {
	language := registry.Avro
	if start := strings.TrimLeft(spec.Schema, " \t\r\n"); spec.Name == codecs.FormatProtobuf || spec.Name == "" &&
		!strings.ContainsAny(start[:1], `{["`) {
		language = registry.Protobuf
	}
	f.reader = parse(&registry.Schema{Type: language, Text: spec.Schema})
	f.text = "schema of the spec"
	f.pin = spec.Pin
}

// registered selects the registered schema of the spec, or else that of the topic.
func (f *format) registered(spec codecs.FormatSpec) error {
	subject, number, err := subjectOf(spec)
	if err != nil {
		return err
	}
	if f.library.registry == nil {
		if spec.Schema == "" && spec.Name == "" {
			return nil
		}
		return invalid(`no schema registry is available here: the format %q needs a "schema" in the spec`,
			cmp.Or(spec.Name, codecs.FormatAvro))
	}
	version, err := f.library.registry.At(subject, number)
	switch {
	case fault.KindOf(err) == fault.NotFound && spec.Schema == "" && spec.Name == "":
		f.pin = codecs.FormatJSON
		return nil
	case fault.KindOf(err) == fault.NotFound && spec.Schema == "":
		return invalid("the topic %q has no schema: there is no subject %q", spec.Topic, subject)
	case fault.KindOf(err) == fault.NotFound && number != registry.Latest:
		return invalid("there is no version %d of the subject %q", number, subject)
	case fault.KindOf(err) == fault.NotFound:
		return invalid("there is no subject %q", subject)
	case err != nil:
		return fmt.Errorf("look for the schema %q: %w", subject, err)
	}
	return f.useVersion(version)
}

// useVersion selects a version of a subject.
func (f *format) useVersion(v registry.Version) (err error) {
	f.subject, f.pin = v.Subject, pinOf(v)
	f.text = fmt.Sprintf("schema %s version %d", v.Subject, v.Number)
	f.reader, err = f.library.byID(v.Schema.ID)
	return err
}

// subjectOf returns the subject and version number of the schema that the spec selects.
func subjectOf(spec codecs.FormatSpec) (subject string, number int, err error) {
	if spec.Schema == "" {
		return topicSubject(spec), registry.Latest, nil
	}
	return ParseSubject(spec.Schema)
}

// ParseSubject parses SUBJECT or SUBJECT:VERSION. The number is registry.Latest if the text has none.
func ParseSubject(text string) (subject string, number int, err error) {
	subject, version, found := strings.CutLast(text, ":")
	if !found || version == "latest" {
		return subject, registry.Latest, nil
	}
	number, err = strconv.Atoi(version)
	if err != nil || number < 1 {
		return "", 0, invalid(`the version in %q has to be a positive number or "latest"`, text)
	}
	return subject, number, nil
}

// pinned selects the schema of a pin.
func (f *format) pinned(spec codecs.FormatSpec) error {
	p := parsePin(spec.Pin)
	number, subject := p.number, p.subject
	n, err := strconv.Atoi(p.id)
	if err != nil || subject == "" || f.library.registry == nil {
		return fault.New(fault.Internal, "internal", "%q is not a schema of this registry", spec.Pin)
	}
	if f.reader, err = f.library.byID(n); fault.CodeOf(err) == registry.CodeSchemaNotFound {
		return fault.New(fault.KindOf(err), registry.CodeSchemaNotFound, "%s; %s", p.missing(), p.remedy())
	} else if err != nil {
		return fmt.Errorf("look for the schema with the id %d, version %s of %q, that the query reads with: %w", n, number,
			subject, err)
	}
	f.subject, f.pin = subject, spec.Pin
	f.text = fmt.Sprintf("schema %s version %s", subject, number)
	return nil
}

// check returns an error if the selected schema cannot be used, or does not have the format of the spec.
func (f *format) check(spec codecs.FormatSpec) error {
	switch has := f.reader.format(); {
	case f.reader.err != nil:
		return invalid("the %s: %w", f.text, f.reader.err)
	case spec.Name != "" && spec.Name != has:
		return invalid("the format is %q, but the %s is for the format %q", spec.Name, f.text, has)
	}
	if f.reader.language == registry.JSON {
		f.reader = nil // records are not checked against JSON Schemas
	}
	return nil
}

// String implements codecs.Format.
func (f *format) String() string {
	if f.reader == nil {
		return codecs.FormatJSON
	}
	return f.reader.format() + ", " + f.text + f.messageText()
}

// Pin implements codecs.Format.
func (f *format) Pin() string { return f.pin }

// TypeAt implements codecs.Format.
func (f *format) TypeAt(path codecs.Path) (*codecs.Type, error) {
	if f.reader == nil {
		return codecs.UnknownType(), nil
	}
	row := cmp.Or(f.widest, cmp.Or(f.extended, f.reader).row)
	if f.exact && f.reader.exact != nil {
		_, row = f.reader.exact()
	}
	t, err := typeAt(row, path)
	if err != nil && f.reader.message != nil && !f.filters {
		if other := f.reader.messageWith(path); other != "" {
			err = fmt.Errorf(`%w (the records are read as %s; "message": %q selects one with that field)`, err,
				f.reader.typeName(), other)
		}
	}
	return t, err
}

// byFingerprint returns the schema with a fingerprint, which is f.reader or a version of the subject; nil if there is
// none.
func (f *format) byFingerprint(mark uint64) *schema {
	id, isReader := f.findFingerprint(mark)
	switch {
	case isReader:
		return f.reader
	case id == 0:
		return nil
	}
	s, _ := f.library.byID(id) // nil if it has been deleted
	return s
}

// hasFingerprint reports whether byFingerprint knows a fingerprint, without parsing its schema again.
func (f *format) hasFingerprint(mark uint64) bool {
	id, isReader := f.findFingerprint(mark)
	return isReader || id != 0
}

// findFingerprint returns the ID of the subject's version with a fingerprint, or 0.
func (f *format) findFingerprint(mark uint64) (id int, isReader bool) {
	isAvro := f.reader != nil && f.reader.avro != nil
	if isAvro && f.reader.avro.Fingerprint() == mark {
		return 0, true
	}
	if f.subject == "" || !isAvro && !f.asWritten {
		return 0, false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fingerprints[mark] == 0 {
		if state, _ := f.library.registry.Changed(); f.fingerprints == nil || state != f.state {
			f.readFingerprints(state)
		}
	}
	return f.fingerprints[mark], false
}

func (f *format) readFingerprints(state uint64) {
	versions, err := f.library.registry.Every(f.subject)
	if err != nil {
		return
	}
	f.fingerprints, f.state = map[uint64]int{}, state
	for _, v := range versions {
		if s, err := f.library.byID(v.Schema.ID); err == nil && s.avro != nil {
			f.fingerprints[s.avro.Fingerprint()] = s.id
		}
	}
}

// owns reports whether the schema with an ID is a version of the subject of the topic or of the query.
func (f *format) owns(id uint32) bool {
	for _, subject := range [2]string{f.subject, f.topic + "-value"} {
		if subject == "" {
			continue
		}
		versions, err := f.library.registry.Every(subject)
		if err != nil || slices.ContainsFunc(versions, func(v registry.Version) bool { return v.Schema.ID == int(id) }) {
			return true
		}
	}
	return false
}

// errUnknownID is the error for an id that is not registered.
var errUnknownID = errors.New("the id is not registered")

// sourceByID returns the unparsed schema with the ID of a frame. The error is errUnknownID if there is none.
func (f *format) sourceByID(id uint32) (*registry.Schema, error) {
	if f.library.registry == nil || int64(id) > f.library.last.Load() {
		return nil, errUnknownID
	}
	s, err := f.library.sourceByID(int(id))
	if fault.KindOf(err) == fault.NotFound {
		return nil, errUnknownID
	}
	return s, err
}
