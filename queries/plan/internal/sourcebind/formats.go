package sourcebind

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/recordkey"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/spec"
)

// bindFormat resolves the format of a source.
func (b *Binding) bindFormat(s *topicSource) {
	s.Debezium, s.Options = s.spec.Envelope != "", b.envelopeOptions(s.spec)
	if s.Info.Name == "" {
		return // the topic is missing, which has already been reported
	}
	if s.spec.Lines != nil {
		f := *s.spec.Lines
		// Leave the fields untyped for a SQL table, whose definition supplies the column types.
		f.Typed = s.SQLTable == nil && !b.DescribesTable
		s.Format, s.fields.Format, s.FormatID, s.HasLines = &f, &f, fmt.Sprint(f.String(), f.Typed), true
		return
	}
	if b.Formats == nil {
		if format := s.spec.At.Member("format"); format != nil && s.spec.Format != codecs.FormatJSON {
			b.Unsupported(format, `"format"`)
		}
		if schema := s.spec.At.Member("schema"); schema != nil {
			b.Unsupported(schema, `"schema"`)
		}
		if message := s.spec.At.Member("message"); message != nil {
			b.Unsupported(message, `"message"`)
		}
		return
	}
	q := codecs.FormatSpec{
		Topic: s.Topic, Name: s.spec.Format, Schema: s.spec.Schema, SchemasOf: b.SchemasOf, Exact: s.Options != nil,
		WiderNumbers: s.SQLTable == nil, AllVersions: b.AllVersions, LaterSymbols: b.parsed.Strings,
		EncodeJSON: s.SQLTable == nil && !b.DescribesTable, // SQL converts each column by itself
	}
	if s.Index < len(b.Pins) {
		q.Pin = b.Pins[s.Index]
	}
	b.setMessage(&q, s)
	f, err := b.sourceFormat(&q, s)
	if err == nil && b.keepsJSON(s, f) {
		q.Pin = codecs.FormatJSON
		f, err = b.sourceFormat(&q, s)
	}
	if err != nil {
		b.reportFormatError(s.spec, err)
		return
	}
	s.Format, s.FormatID = f, formatID(f, q)
	s.Details = q.Details && (b.Details.Records || b.Details.Columns)
	s.replacedMessage = b.replacedMessage(s, q)
	s.Message = q.Message
	s.UnpacksAny = q.UnpackAny && s.Protobuf().HasAny
	// With change data capture, f describes the envelope, and not the rows that expressions see.
	if !s.Debezium {
		s.fields.Format = f
	}
}

// keepsJSON reports whether a new version of a query has to read a source as the existing one does, although the topic
// has got the schema f since. That is so while the topic has records in JSON, which f could not decode. Records with a
// schema ID are read in both formats.
func (b *Binding) keepsJSON(s *topicSource, f codecs.Format) bool {
	isChosen := s.spec.Format != "" || s.spec.Schema != "" || s.spec.Message != "" || s.SQLTable != nil
	if b.History == nil || b.Pins != nil || b.DescribesTable || isChosen || f == nil || f.String() == codecs.FormatJSON {
		return false
	}
	if pin, _ := b.History.Pin(b.parsed.Name, s.Topic); pin != codecs.FormatJSON {
		return false
	}
	return slices.ContainsFunc(b.History.Outer(b.ctx, s.Topic), func(r log.Record) bool { return json.Valid(r.Value) })
}

// formatID returns a string that identifies how a topic is decoded. The string omits the "format" and "schema" options
// if f is tied to a schema registry subject (see Format.Pin), because the subject then determines the format. It only
// matters that there is a "format", which excludes records in JSON.
func formatID(f codecs.Format, q codecs.FormatSpec) string {
	id := []string{codecs.FormatJSON}
	if f != nil && f.String() != codecs.FormatJSON {
		id = []string{f.String(), f.Pin()}
		if formats.PinnedSubject(f.Pin()) == "" {
			id = append(id, q.Name, q.Schema)
		} else if q.Name != "" {
			id = append(id, "no JSON")
		}
	}
	if q.Details {
		id = append(id, "details")
	}
	if q.UniformMessages {
		id = append(id, "uniform")
	}
	if q.OmitExtensions {
		id = append(id, "without extensions")
	} else if q.UnpackAny {
		id = append(id, "unpacked")
	}
	return fmt.Sprintf("%q %t %q", id, q.SchemasOf != nil, q.SchemasOf)
}

// reportFormatError reports that the format of a source cannot be resolved.
func (b *Binding) reportFormatError(s *spec.Source, err error) {
	b.AddFault(cmp.Or(MessageNode(s.At, err), s.At.Member("schema"), s.At.Member("format"), s.TopicNode()), err)
}

// AddFault reports err as a problem at the given node of the spec.
func (b *Binding) AddFault(at *spec.Node, err error) {
	kind, code := fault.KindOf(err), spec.CodeInvalid
	if f := fault.As(err); f != nil && kind != fault.Invalid {
		code = f.Code
	}
	b.Add(at, kind, code, "%v", err)
}

// FormatText returns the name of the format of the source's records.
func (s *Source) FormatText() string {
	if s.Format == nil {
		return codecs.FormatJSON
	}
	return s.Format.String()
}

// bindKeyFormat resolves the format of the record keys of a source.
func (b *Binding) bindKeyFormat(s *topicSource) {
	f := s.Format
	if s.HasLines && b.Formats != nil {
		var err error
		q := codecs.FormatSpec{Topic: s.Topic, Name: codecs.FormatJSON, SchemasOf: b.SchemasOf, Keys: true}
		if f, err = b.Formats.Source(b.ctx, q); err != nil {
			b.reportFormatError(s.spec, err)
		}
	}
	s.KeyFormat, _ = f.(recordkey.Format)
	if s.KeyFormat != nil && b.KeySchemas != nil {
		s.KeyFormat = s.KeyFormat.WithKeySubjects(b.KeySubjects[s.Topic])
	}
	switch {
	case s.KeyFormat == nil || s.SQLTable != nil:
	case b.KeySchemas == nil:
		var err error
		if s.fields.KeyType, err = s.KeyFormat.KeyType(); err != nil {
			b.reportFormatError(s.spec, err)
		}
	case slices.Contains(b.KeySchemas, s.Topic):
		s.fields.KeyType = codecs.UnknownType()
	}
}
