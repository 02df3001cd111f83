package plan

import (
	"cmp"
	"context"
	"fmt"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/formats"
	"leat/codecs/jsoncodec"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/operators"
	"leat/queries/spec"
	"leat/queries/sql/sqltable"
)

// format resolves the format of a source.
func (c *catalog) format(s *topicSource) {
	s.Debezium, s.Options = s.spec.Envelope != "", c.envelopeOptions(s.spec)
	if s.topic.Name == "" {
		return // the problem has been reported
	}
	if s.spec.Lines != nil {
		f := *s.spec.Lines
		f.Typed = s.sqlTable == nil && !c.describesTable // the columns of a table have their own types
		s.Format, s.fields.Format, s.FormatID, s.hasLines = &f, &f, fmt.Sprint(f.String(), f.Typed), true
		return
	}
	if c.Formats == nil {
		if format := s.spec.At.Member("format"); format != nil && s.spec.Format != codecs.FormatJSON {
			c.Unsupported(format, `"format"`)
		}
		if schema := s.spec.At.Member("schema"); schema != nil {
			c.Unsupported(schema, `"schema"`)
		}
		if message := s.spec.At.Member("message"); message != nil {
			c.Unsupported(message, `"message"`)
		}
		return
	}
	q := codecs.FormatSpec{
		Topic: s.Topic, Name: s.spec.Format, Schema: s.spec.Schema, SchemasOf: c.SchemasOf, Exact: s.Options != nil,
	}
	if s.index < len(c.Pins) {
		q.Pin = c.Pins[s.index]
	}
	c.setMessage(&q, s)
	f, err := c.sourceFormat(&q, s)
	if err != nil {
		c.noFormat(s.spec, err)
		return
	}
	s.Format, s.FormatID = f, formatID(f, q)
	s.details = q.Details
	s.replacedMessage = c.replacedMessage(s, q)
	s.message = q.Message
	s.unpacksAny = q.UnpackAny && s.Protobuf().HasAny
	if !s.Debezium { // otherwise the schema is that of the envelope
		s.fields.Format = f
	}
}

// formatID tells the formats of a topic apart. What a pin selects does not depend on the rest of the spec.
func formatID(f codecs.Format, q codecs.FormatSpec) string {
	id := []string{codecs.FormatJSON}
	if f != nil && f.String() != codecs.FormatJSON {
		id = []string{f.String(), f.Pin()}
		if formats.PinnedSubject(f.Pin()) == "" {
			id = append(id, q.Name, q.Schema)
		}
	}
	if q.Details {
		id = append(id, "details")
	}
	if q.OmitExtensions {
		id = append(id, "without extensions")
	} else if q.UnpackAny {
		id = append(id, "unpacked")
	}
	return fmt.Sprintf("%q %t %q", id, q.SchemasOf != nil, q.SchemasOf)
}

// noFormat reports why there is no format for a source.
func (c *catalog) noFormat(s *spec.Source, err error) {
	c.addFault(cmp.Or(messageNode(s.At, err), s.At.Member("schema"), s.At.Member("format"), s.TopicNode()), err)
}

// addFault reports an error of Formats as a problem at a node.
func (c *catalog) addFault(at *spec.Node, err error) {
	kind, code := fault.KindOf(err), spec.CodeInvalid
	if f := fault.As(err); f != nil && kind != fault.Invalid {
		code = f.Code
	}
	c.Add(at, kind, code, "%v", err)
}

// Decoder returns a new decoder for the source's records. The second result is the same decoder if it has to be
// prepared for each batch, otherwise nil. Rows that the first filter of the query drops may have wrong cells.
func (s *Source) Decoder() (codecs.Decoder, codecs.FramedDecoder) {
	if s.prefilter != nil {
		return s.prefilteredDecoder()
	}
	return s.DecoderOf(s.DecodedPaths())
}

// DecoderOf makes a decoder for other members of the records.
func (s *Source) DecoderOf(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
	return s.decoderWith(paths, codecs.Prefilter{})
}

// decoderWith is like DecoderOf. p is for the conversion of the columns of SQL, and may be zero.
func (s *Source) decoderWith(paths []codecs.Path, p codecs.Prefilter) (codecs.Decoder, codecs.FramedDecoder) {
	var d codecs.Decoder
	var framed codecs.FramedDecoder
	plain := func(read []codecs.Path) (rows codecs.Decoder) {
		rows, framed = s.rowDecoder(read)
		return rows
	}
	switch {
	case s.convertsColumns():
		d = sqltable.Prefiltered(s.sqlTable.Decoding(plain, paths, s.columnZone), p)
	case s.exactPaths() != nil:
		d = s.sqlTable.Exact(plain(paths), paths)
	default:
		return s.rowDecoder(paths)
	}
	if framed == nil {
		return d, nil
	}
	return d, convertedDecoder{framed, d}
}

func (s *Source) rowDecoder(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
	if s.Options != nil {
		d := debezium.NewTyped(paths, *s.Options, s.envelopeDecoder)
		return d, d
	}
	if s.Debezium {
		d := debezium.New(paths, s.envelopeDecoder)
		return d, d
	}
	return s.envelopeDecoder(paths)
}

func (s *Source) envelopeDecoder(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
	if s.Format == nil {
		return jsoncodec.New(paths), nil
	}
	d := s.Format.Decoder(paths)
	if s.hasLines {
		return d, nil
	}
	return d, d
}

// decode decodes fields from records of the source. It returns nil if there is nothing to decode, or a schema is
// missing.
func (s *Source) decode(ctx context.Context, paths []codecs.Path, records [][]byte) *codecs.Columns {
	if len(paths) == 0 || len(records) == 0 {
		return nil
	}
	decoder, framed := s.DecoderOf(paths)
	if framed != nil && framed.Prepare(ctx, records) != nil {
		return nil
	}
	columns := &codecs.Columns{}
	decoder.Decode(records, columns)
	return columns
}

// decodeRecords is like decode for the Paths of the source, and for a batch that has all parts of its records.
func (s *Source) decodeRecords(ctx context.Context, b *dataflow.Batch) *codecs.Columns {
	if s.decodesKeys() {
		var err error
		if b.DecodedKeys, err = recordkey.NewReader(s.keyFormat, false).Values(ctx, b.RecordKeys); err != nil {
			return nil
		}
	}
	if !s.DecodesRecords() {
		return s.decode(ctx, s.Paths, b.Values)
	}
	decoder, framed := s.Decoder()
	whole, is := decoder.(operators.RecordDecoder)
	if !is {
		return s.decode(ctx, s.Paths, b.Values)
	}
	if framed != nil && framed.Prepare(ctx, b.Values) != nil {
		return nil
	}
	whole.DecodeRecords(b)
	return &b.Columns
}

// formatText returns the name of the format of the source's records.
func (s *Source) formatText() string {
	if s.Format == nil {
		return codecs.FormatJSON
	}
	return s.Format.String()
}
