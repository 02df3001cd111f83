package formats

import (
	"context"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/protocodec"
	"leat/codecs/registry"
)

// Codec converts between rows, which are JSON text, and the records of one schema. It is not safe for concurrent use.
type Codec struct {
	schema  *schema
	writer  rowWriter
	decoder codecs.Decoder // nil until Row needs it
}

// NewCodec returns the codec of a schema. Its records are framed unless the schema ID is 0. message selects a Protobuf
// message, "" the first one; other formats ignore it.
func NewCodec(source *registry.Schema, message string) (*Codec, error) {
	return newCodec(parse(source), message)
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
	c, err := newCodec(l.cache.parse(version.Schema), message)
	if err != nil {
		return nil, invalid("%w", err)
	}
	return c, nil
}

func newCodec(s *schema, message string) (*Codec, error) {
	if s.err != nil {
		return nil, s.err
	}
	if s.proto != nil && message != "" {
		m, err := s.proto.Message(message)
		if err != nil {
			return nil, err
		}
		chosen := *s
		chosen.message = m
		chosen.row = m.Type()
		s = &chosen
	}
	return &Codec{schema: s, writer: s.writer()}, nil
}

// writer returns the writer for records of s, which frames them if s is registered.
func (s *schema) writer() (w rowWriter) {
	switch {
	case s.message != nil:
		w.encoder = protocodec.NewEncoder(s.message)
	case s.avro != nil:
		w.encoder = avrocodec.NewEncoder(s.avro)
	}
	if s.id == 0 {
		return w
	}
	w.frame = codecs.AppendConfluent(nil, uint32(s.id))
	if s.message != nil {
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

// Name returns the name of the format, such as codecs.FormatAvro.
func (c *Codec) Name() string { return c.schema.format() }

// Text returns the text of the schema.
func (c *Codec) Text() string { return c.schema.source.Text }

// RowType returns the type of the rows, nil for JSON.
func (c *Codec) RowType() *codecs.Type {
	if c.schema.language == registry.JSON {
		return nil
	}
	return c.schema.row
}

// IsPlain reports whether rows are stored as they are. c may be nil.
func (c *Codec) IsPlain() bool { return c == nil || c.writer.encoder == nil && c.writer.frame == nil }

// SameEncoding reports whether both codecs have Avro schemas that give the same meaning to the same bytes.
func (c *Codec) SameEncoding(other *Codec) bool {
	return c.schema.avro != nil && other.schema.avro != nil && c.schema.avro.SameEncoding(other.schema.avro)
}

// AppendRecord appends the record for a row. The error is a *codecs.MemberError. A JSON codec does not check the row.
func (c *Codec) AppendRecord(dst, row []byte) ([]byte, error) {
	if c.writer.encoder == nil {
		return c.AppendEncoded(dst, row), nil
	}
	return c.writer.Append(dst, row)
}

// AppendEncoded appends the record for a value that is already encoded with the schema.
func (c *Codec) AppendEncoded(dst, value []byte) []byte {
	return append(append(dst, c.writer.frame...), value...)
}

// Row decodes an unframed record. reason says why that is not possible, and is "" otherwise.
func (c *Codec) Row(record []byte) (row []byte, reason string) {
	if c.decoder == nil {
		c.decoder, _, _ = c.schema.decoder(nil, []codecs.Path{{}}) // newCodec has returned the error
	}
	return decodeRow(c.decoder, record)
}

// decodeRow returns a record as one line of JSON. The only path of d has to be the whole record.
func decodeRow(d codecs.Decoder, record []byte) (row []byte, reason string) {
	var cells codecs.Columns
	if bad := d.Decode([][]byte{record}, &cells); len(bad) > 0 {
		return nil, bad[0].Reason
	}
	return codecs.AppendNamingFloats(nil, cells.Cols[0].Value(0)), ""
}
