package formats

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/internal/datum"
	"leat/codecs/internal/typename"
	"leat/codecs/protocodec"
	"leat/codecs/registry"
)

// Codec converts between rows, which are JSON text, and the records of one schema. It is not safe for concurrent use.
type Codec struct {
	schema  *schema
	writer  rowWriter
	decoder codecs.Decoder  // nil until decode needs it
	singles *codecs.Singles // set with decoder
	others  []*Codec        // for rows that do not fit writer, see CodecOfVersion
	tried   []*Codec        // the memory for the result of candidates
	row     datum.Tape      // for candidates

	ignoresUnknown bool
}

// NewCodec returns the codec of a schema. Its records are framed unless the schema ID is 0. message selects a Protobuf
// message, "" the first one, or a record of an Avro union; other schemas ignore it.
func NewCodec(source *registry.Schema, message string) (*Codec, error) {
	return NewReadOnly(nil).CodecOf(source, message)
}

// CodecOf is like NewCodec. It can also frame a message that one of the schema's references defines.
func (l *Library) CodecOf(source *registry.Schema, message string) (*Codec, error) {
	s, err := selectForCodec(l.cache.parse(source), message)
	if err != nil {
		return nil, invalid("%w", err)
	}
	if s, err = l.forWriting(s); err != nil {
		return nil, err
	}
	return &Codec{schema: s, writer: s.writer()}, nil
}

// AvroCodec returns the codec for unframed records of an Avro schema.
func AvroCodec(text string) (*Codec, error) {
	return NewCodec(&registry.Schema{Type: registry.Avro, Text: text}, "")
}

// ProtobufCodec returns the codec for unframed records of a Protobuf message, "" for the first one.
func ProtobufCodec(text, message string, imports ...codecs.NamedSchema) (*Codec, error) {
	return NewCodec(&registry.Schema{Type: registry.Protobuf, Text: text, Sources: imports}, message)
}

// JSONCodec returns the codec whose records are the rows themselves.
func JSONCodec() *Codec { return &Codec{schema: parse(&registry.Schema{Type: registry.JSON})} }

// Codec returns the codec of a version of a subject. number may be registry.Latest. It sees all versions that were
// registered before the call, at any node. Errors are those of the registry, or a fault with CodeInvalid if the schema
// lacks the message.
func (l *Library) Codec(ctx context.Context, subject string, number int, message string) (*Codec, error) {
	if err := l.catchUp(ctx); err != nil {
		return nil, err
	}
	version, err := l.registry.At(subject, number)
	if err != nil {
		return nil, err
	}
	return l.CodecOfVersion(version, message)
}

func selectForCodec(s *schema, message string) (*schema, error) {
	if message == "" || s.proto == nil && (s.avro == nil || !s.avro.IsUnion()) {
		return s, s.err
	}
	return s.selectType(message)
}

// HasType reports whether a full or short name is that of the codec's message or record.
func (c *Codec) HasType(name string) bool {
	return typename.Matches(name, []string{c.schema.typeName()}) != nil
}

// writer returns the writer for records of s, which frames them if s is registered.
func (s *schema) writer() (w rowWriter) {
	switch {
	case s.message != nil:
		w.encoder = protocodec.NewEncoder(s.message)
	case s.avro != nil:
		w.encoder = avrocodec.NewEncoder(s.avro)
	}
	if s.id != 0 {
		w.frame = codecs.AppendConfluent(nil, uint32(cmp.Or(s.importID, s.id)))
	}
	if s.union != nil {
		w.frame = binary.AppendVarint(w.frame, int64(s.branch))
	}
	if s.id != 0 && s.message != nil {
		w.frame = protocodec.AppendIndex(w.frame, s.message.Index())
	}
	return w
}

// Strict makes AppendRecord refuse invalid times and UUIDs. It returns c.
func (c *Codec) Strict() *Codec {
	if e, ok := c.writer.encoder.(interface{ Strict() }); ok {
		e.Strict()
	}
	return c
}

// IgnoreUnknown makes AppendRecord leave out the fields that the schema lacks, at any depth.
func (c *Codec) IgnoreUnknown() {
	c.writer.ignoreUnknown(func(codecs.Kind) bool { return true })
	c.ignoresUnknown = true
	for _, other := range c.others {
		other.IgnoreUnknown()
	}
}

// Name returns the name of the format, such as codecs.FormatAvro.
func (c *Codec) Name() string { return c.schema.format() }

// Text returns the text of the schema.
func (c *Codec) Text() string { return c.schema.source.Text }

// RowType returns the type of the rows, nil for JSON.
func (c *Codec) RowType() *codecs.Type {
	if c.schema.language == registry.JSON {
		return nil
	}
	return c.withFieldsOfOthers(c.schema.row)
}

// IsPlain reports whether rows are stored as they are. c may be nil.
func (c *Codec) IsPlain() bool { return c == nil || c.writer.encoder == nil && c.writer.frame == nil }

// SameEncoding reports whether both codecs have Avro schemas that give the same meaning to the same bytes.
func (c *Codec) SameEncoding(other *Codec) bool {
	return c.schema.union == nil && other.schema.union == nil &&
		c.schema.avro != nil && other.schema.avro != nil && c.schema.avro.SameEncoding(other.schema.avro)
}

// AppendRecord appends the record for a row. The error is a *codecs.MemberError. A JSON codec does not check the row.
func (c *Codec) AppendRecord(dst, row []byte) ([]byte, error) {
	if c.writer.encoder == nil {
		return c.AppendEncoded(dst, row), nil
	}
	if len(c.others) > 0 {
		return c.appendFirstFit(dst, withoutMarks(row))
	}
	return c.writer.Append(dst, withoutMarks(row))
}

// AppendEncoded appends the record for a value that is already encoded with the schema.
func (c *Codec) AppendEncoded(dst, value []byte) []byte {
	return append(append(dst, c.writer.frame...), value...)
}

// AppendConverted appends the record for an unframed record of another codec. It keeps what the row would lack, such as
// microseconds. If the record does not fit the schema, the error is a *codecs.MemberError.
func (c *Codec) AppendConverted(dst []byte, from *Codec, record []byte) ([]byte, error) {
	row, reason := from.decode(record)
	switch {
	case reason != "":
		return dst, errors.New(reason)
	case c.writer.encoder == nil:
		return codecs.AppendLossless(append(dst, c.writer.frame...), row), nil
	}
	c.writer.preferPlain()
	return c.appendFirstFit(dst, codecs.AppendDetailed(nil, row))
}

// Row decodes an unframed record. reason says why that is not possible, and is "" otherwise.
func (c *Codec) Row(record []byte) (row []byte, reason string) {
	return rowText(c.decode(record))
}

func (c *Codec) decode(record []byte) (row codecs.Value, reason string) {
	if c.decoder == nil {
		whole := cmp.Or(c.schema.union, c.schema)
		c.decoder, _, _ = whole.decoder(nil, avrocodec.Evolution{}, []codecs.Path{{}}) // CodecOf has checked it
		c.singles = codecs.SinglesOf(whole.row)
		codecs.KeepDetails(c.decoder)
	}
	return decodeRow(c.decoder, record, c.singles)
}

// decodeRow decodes a record. The only path of d has to be the whole record.
func decodeRow(d codecs.Decoder, record []byte, singles *codecs.Singles) (row codecs.Value, reason string) {
	var cells codecs.Columns
	if bad := d.Decode([][]byte{record}, &cells); len(bad) > 0 {
		return row, bad[0].Reason
	}
	return singles.Shorten(cells.Cols[0].Value(0)), ""
}

// rowText returns the results of decodeRow with the row as one line of JSON.
func rowText(row codecs.Value, reason string) ([]byte, string) {
	if reason != "" {
		return nil, reason
	}
	return codecs.AppendLossless(nil, row), ""
}
