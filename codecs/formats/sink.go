package formats

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/internal/datum"
	"leat/codecs/internal/jsontext"
	"leat/codecs/protocodec"
	"leat/codecs/registry"
	"leat/internal/fault"
)

// codeIncompatible is the error code for a schema that is not compatible with the versions of its subject.
const codeIncompatible = "incompatible_schema"

// Sink returns the format in which rows of a type are written to a topic. The spec may have a subject or the text of a
// schema. Otherwise the schema is the newest version of "{topic}-value" if all rows of the type match it, or else one
// that is derived from the type. A new schema must be compatible with the earlier versions of "{topic}-value";
// RowFormat.Register registers it under this subject. With spec.Keys, the subject is "{topic}-key".
//
// Errors are those of Source and the following faults: Unprocessable if the rows do not match the schema, or if no
// schema can be derived from their type (it wraps the *codecs.MemberError); Conflict with the code
// "incompatible_schema" if the schema is not compatible with the versions of the subject.
func (l *Library) Sink(ctx context.Context, spec codecs.FormatSpec, row *codecs.Type) (codecs.RowFormat, error) {
	if err := l.catchUp(ctx); err != nil {
		return nil, err
	}
	f := &rowFormat{format: &format{library: l}, spec: spec}
	if spec.Pin != "" {
		err := f.pinned(spec)
		if err == nil {
			err = f.narrow(nil)
		}
		return f, err
	}
	fields, err := fieldsOf(row)
	if err != nil {
		return nil, err
	}
	switch {
	case spec.Keys:
		err = f.keyed(ctx, fields)
	case isText(spec.Schema):
		err = f.written(ctx, fields)
	case spec.Schema != "":
		if err = f.existing(fields); err == nil {
			err = f.takes(fields, false)
		}
	case spec.Message != "":
		err = f.named(ctx, fields)
	default:
		err = f.made(ctx, fields)
	}
	if err != nil {
		return nil, err
	}
	if spec.Schema == "" {
		f.warnOfLostTypes(cmp.Or(spec.Passed, row))
	}
	return f, nil
}

// rowFormat implements codecs.RowFormat.
type rowFormat struct {
	*format
	spec     codecs.FormatSpec
	draft    *registry.Draft // the schema to register; nil = format.reader is registered
	notice   string
	refused  error  // why made has selected the newest version in place of a derived one
	inferred string // the full name of the message that inferType has chosen
}

// fieldsOf returns a row type in which the members have the names of their fields in a schema (see codecs.FieldName).
func fieldsOf(row *codecs.Type) (*codecs.Type, error) {
	if row.Fields == nil {
		return row, nil
	}
	named := *row
	named.Fields = make([]codecs.TypeField, len(row.Fields))
	taken := map[string]string{}
	for i, m := range row.Fields {
		name := codecs.FieldName(m.Name)
		if other, double := taken[name]; double {
			err := &codecs.MemberError{Reason: fmt.Sprintf("its name in a schema would be %q, the same as that of %q",
				name, other)}
			return nil, misfit(err.Within(codecs.Step{Member: name}))
		}
		taken[name] = m.Name
		named.Fields[i] = codecs.TypeField{Name: name, Type: m.Type}
	}
	return &named, nil
}

func misfit(err *codecs.MemberError) error {
	return fault.New(fault.Unprocessable, CodeInvalid, "%w", err)
}

func (f *rowFormat) subjectName() string { return topicSubject(f.spec) }

// existing selects the registered schema of the spec, or else that of the topic.
func (f *rowFormat) existing(row *codecs.Type) error {
	if err := f.registered(f.spec); err != nil {
		return err
	}
	return f.narrow(row)
}

// takes returns an error if rows of a type do not match the schema. With every, all rows of the type must match it,
// else it is enough if some can.
func (f *rowFormat) takes(row *codecs.Type, every bool) error {
	if err := f.reader.takes(row, every); err != nil && !f.takesPassed(every) {
		return misfit(err)
	}
	return nil
}

// takesPassed reports whether the schema matches codecs.FormatSpec.Passed.
func (f *rowFormat) takesPassed(every bool) bool {
	if f.spec.Passed == nil {
		return false
	}
	row, err := fieldsOf(f.spec.Passed)
	return err == nil && f.reader.takes(row, every) == nil
}

func (s *schema) takes(row *codecs.Type, every bool) *codecs.MemberError {
	if s.message != nil {
		return s.message.Takes(row, every)
	}
	return s.avro.Takes(row, every)
}

// takesAll returns why some rows of a type do not match the schema, or nil.
func (f *rowFormat) takesAll(row *codecs.Type) *codecs.MemberError {
	switch {
	case !f.spec.KeepTypes:
		return f.reader.takes(row, true)
	case f.reader.message != nil:
		return f.reader.message.TakesTyped(row)
	}
	return f.reader.avro.TakesTyped(row)
}

// written selects the schema whose text is in the spec.
func (f *rowFormat) written(ctx context.Context, row *codecs.Type) error {
	language := registry.Avro
	if f.spec.Name == codecs.FormatProtobuf {
		language = registry.Protobuf
	}
	draft := registry.Draft{Type: language, Text: f.spec.Schema}
	if err := f.propose(ctx, draft, nil, row, "the schema of the spec"); err != nil {
		return err
	}
	return f.takes(row, false)
}

// made selects the newest version of the topic's subject if all rows match it, or else a schema that is derived from
// the type of the rows. If that is not possible, or not compatible with the subject, made selects the newest version
// after all, provided that some rows can match it.
func (f *rowFormat) made(ctx context.Context, row *codecs.Type) error {
	if f.library.registry == nil {
		return f.registered(f.spec) // returns an error, as there are no registered schemas
	}
	_, err := f.library.registry.At(f.subjectName(), registry.Latest)
	if fault.KindOf(err) == fault.NotFound {
		return f.derive(ctx, row, nil)
	}
	if err != nil {
		return fmt.Errorf("look for the schema %q: %w", f.subjectName(), err)
	}
	if err := f.existing(row); err != nil {
		return err
	}
	newest := f.format
	why := f.takesAll(row)
	unfilled := f.unfilled(row)
	if why == nil || f.takesPassed(true) {
		if why = unfilled; why == nil {
			return nil
		}
	}
	f.format = &format{library: f.library}
	err = f.derive(ctx, row, newest.reader)
	if err == nil && why.NoField {
		f.notice = fmt.Sprintf("the schema %s gets a new version, which adds the field %q", f.subjectName(), why.Path)
		return nil
	} else if err == nil {
		f.notice = fmt.Sprintf("the schema %s gets a new version, because of the output rows: %v", f.subjectName(), why)
		return nil
	}
	if kind := fault.KindOf(err); unfilled != nil || kind != fault.Conflict && kind != fault.Unprocessable {
		return err
	}
	f.format, f.draft, f.refused = newest, nil, err
	none := f.takes(row, false)
	switch {
	case none == nil:
		f.notice = fmt.Sprintf("the sink refuses rows that do not fit the %s: %v; a new version is not possible: %v",
			f.text, why, err)
		return nil
	case fault.KindOf(err) == fault.Conflict:
		return err
	}
	return none
}

// unfilled returns an error if readers of the selected schema would get a zero for a field that the rows lack.
func (f *rowFormat) unfilled(row *codecs.Type) *codecs.MemberError {
	if f.reader.message == nil || f.spec.Keys {
		return nil
	}
	return f.messageOf(f.reader).Fills(row)
}

// messageOf returns the message of a Protobuf schema. One with the name that derive gives it counts as generated.
func (f *rowFormat) messageOf(s *schema) *protocodec.Message {
	if _, name := f.derivedName(); f.spec.Message == "" && s.typeName() == name {
		return s.message.Generated()
	}
	return s.message
}

// derive selects a new schema that is derived from the type of the rows. before is the newest version of the subject,
// or nil.
func (f *rowFormat) derive(ctx context.Context, row *codecs.Type, before *schema) error {
	if before != nil && before.union != nil {
		return misfit(&codecs.MemberError{Reason: "a branch of a union cannot be changed"})
	}
	namespace, name := f.derivedName()
	draft := registry.Draft{Type: registry.Avro}
	avroOf, protoOf, protoAfter := avrocodec.SchemaOf, protocodec.SchemaOf, protocodec.SchemaAfter
	if f.spec.KeepTypes {
		avroOf, protoOf, protoAfter = avrocodec.TypedSchemaOf, protocodec.TypedSchemaOf, protocodec.TypedSchemaAfter
	}
	var sources []codecs.NamedSchema
	var err *codecs.MemberError
	switch {
	case f.spec.Name == codecs.FormatProtobuf && before != nil:
		sources, draft.References = before.source.Sources, before.source.References
		draft.Text, err = protoAfter(before.source.Text, f.messageOf(before), row)
	case f.spec.Name == codecs.FormatProtobuf:
		draft.Text, err = protoOf(name, row)
	case before != nil:
		draft.Text, err = avroOf(name, row, before.avro)
	default:
		draft.Text, err = avroOf(name, row, nil)
	}
	if err != nil {
		return misfit(err)
	}
	if f.spec.Name == codecs.FormatProtobuf {
		draft.Type = registry.Protobuf
	}
	if before == nil {
		draft.Text = withNamespace(draft, namespace)
	}
	if err := f.propose(ctx, draft, sources, row, "schema of the output rows"); err != nil {
		return err
	}
	return f.takes(row, true)
}

// propose selects a schema that has yet to be registered. sources has the schemas to which it refers. It returns an
// error if the schema is not compatible with the versions of the subject.
func (f *rowFormat) propose(ctx context.Context, draft registry.Draft, sources []codecs.NamedSchema,
	row *codecs.Type, text string) error {
	if f.library.registry == nil {
		return invalid("no schema registry is available here, and records need the id of a registered schema")
	}
	f.reader, f.text = parse(&registry.Schema{Type: draft.Type, Text: draft.Text, Sources: sources}), text
	if err := f.narrow(row); err != nil {
		return err
	}
	_, reasons, err := f.library.whole.Check(ctx, f.subjectName(), 0, draft)
	if err != nil {
		return fmt.Errorf("compare the %s with those of %q: %w", text, f.subjectName(), err)
	}
	if len(reasons) > 0 {
		return fault.New(fault.Conflict, codeIncompatible, "the %s is not compatible with the earlier versions of %q: %s",
			text, f.subjectName(), strings.Join(reasons, ", "))
	}
	f.draft = &draft
	return nil
}

// Register implements codecs.RowFormat.
func (f *rowFormat) Register(ctx context.Context) (pin string, err error) {
	if f.draft == nil {
		return pinWithMessage(f.pin, f.inferred), nil
	}
	version, err := f.library.whole.Register(ctx, f.subjectName(), *f.draft)
	if err != nil {
		return "", fmt.Errorf("register the %s: %w", f.text, err)
	}
	return pinWithMessage(pinOf(version), f.inferred), nil
}

// Notice implements codecs.RowFormat.
func (f *rowFormat) Notice() string {
	message := f.messageNotice()
	if message == "" || f.notice == "" {
		return message + f.notice
	}
	return message + "; " + f.notice
}

// Writer implements codecs.RowFormat.
func (f *rowFormat) Writer(members []string) (codecs.RowWriter, error) {
	if f.draft != nil || f.reader == nil {
		return nil, invalid("the %s is not registered", f.text)
	}
	w := f.reader.writer()
	if e, ok := w.encoder.(*protocodec.Encoder); ok {
		e.RefuseLostNulls()
	}
	w.preferPlain()
	w.ignoreUnknown(func(kind codecs.Kind) bool { return kind == codecs.Null }) // readers see no difference
	w.names = renamed(members)
	return &w, nil
}

// renamed returns the field names that differ from the names of their members, by member; nil if there are none.
func renamed(members []string) map[string]string {
	var names map[string]string
	for _, m := range members {
		if name := codecs.FieldName(m); name != m {
			if names == nil {
				names = map[string]string{}
			}
			names[m] = name
		}
	}
	return names
}

// rowWriter implements codecs.RowWriter.
type rowWriter struct {
	frame   []byte
	encoder interface {
		AppendJSON(dst, text []byte) ([]byte, error)
	}
	names map[string]string // field names by member, for those that differ
	row   datum.Tape        // for rename
	text  []byte
}

// Append implements codecs.RowWriter.
func (w *rowWriter) Append(dst, row []byte) ([]byte, error) {
	out, err := w.encoder.AppendJSON(append(dst, w.frame...), w.rename(row))
	if err != nil {
		return dst, err
	}
	return out, nil
}

// ignoreUnknown makes an encoder of Avro or Protobuf leave out the unknown fields for which ignores returns true.
func (w *rowWriter) ignoreUnknown(ignores func(codecs.Kind) bool) {
	if e, ok := w.encoder.(interface{ IgnoreUnknown(func(codecs.Kind) bool) }); ok {
		e.IgnoreUnknown(ignores)
	}
}

// preferPlain says that the rows come from a decoder, and so are not in the JSON notation of Avro or Protobuf.
func (w *rowWriter) preferPlain() {
	if e, ok := w.encoder.(interface{ PreferPlain() }); ok {
		e.PreferPlain()
	}
}

// RefuseUnfilled is protocodec.Encoder.RefuseUnfilled. Other formats invent no values.
func (w *rowWriter) RefuseUnfilled(refuse bool) {
	if e, ok := w.encoder.(*protocodec.Encoder); ok {
		e.RefuseUnfilled(refuse)
	}
}

// rename returns a row in which the members have the names of their fields.
func (w *rowWriter) rename(row []byte) []byte {
	if w.names == nil {
		return row
	}
	defer w.row.Release()
	parsed, err := w.row.Parse(row)
	if err != nil || w.row.Kind(parsed) != codecs.Object {
		return row // the encoder returns the error
	}
	w.text = append(w.text[:0], '{')
	for at := w.row.First(parsed); at != datum.None; at = w.row.Next(at) {
		if len(w.text) > 1 {
			w.text = append(w.text, ',')
		}
		name := w.row.Name(at)
		if other, called := w.names[name]; called {
			name = other
		}
		w.text = append(codecs.AppendJSONString(w.text, name), ':')
		w.text = appendDatum(w.text, w.row.Datum(at))
	}
	return append(w.text, '}')
}

// appendDatum appends a value as JSON text, with its detail and all of its digits.
func appendDatum(dst []byte, v datum.Datum) []byte {
	dst = jsontext.AppendDetail(dst, uint64(v.Detail))
	if v.Literal != "" {
		return append(dst, v.Literal...)
	}
	return codecs.AppendDetailed(dst, v.Value)
}
