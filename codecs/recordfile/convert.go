package recordfile

import (
	"leat/codecs"
	"leat/codecs/formats"
)

// For returns the options for a file whose rows are to be stored, and encoded with c unless that is nil. The columns of
// a table are then text where the schema has strings.
func (o Options) For(c *formats.Codec) Options {
	if c == nil {
		return o
	}
	o.Rows = true
	if o.schema = c.RowType(); o.schema != nil {
		o.Texts = fieldNames(o.schema, func(t *codecs.Type) bool { return t.Kinds.Values() == codecs.Kinds(codecs.String) })
		o.Fits = func(member string) bool { return o.schema.Leads(codecs.MemberPath(member)) }
	}
	return o
}

// fieldNames returns the names of the fields whose type is wanted.
func fieldNames(row *codecs.Type, wanted func(*codecs.Type) bool) (names []string) {
	for _, field := range row.Fields {
		if wanted(field.Type) {
			names = append(names, field.Name)
			if field.Also != "" {
				names = append(names, field.Also)
			}
		}
	}
	return names
}

// Converter encodes the records of a file with a codec. It is not safe for concurrent use.
type Converter struct {
	from   *formats.Codec // of an Avro container file; nil if the records are JSON
	to     *formats.Codec
	copies bool // the records need not be decoded
	record []byte
}

// NewConverter returns the converter for a file that has been opened with Options.For(to).
func NewConverter(file *Reader, to *formats.Codec) (*Converter, error) {
	if file.Schema() == "" {
		return &Converter{to: to}, nil
	}
	from, err := formats.AvroCodec(file.Schema())
	if err != nil {
		return nil, err
	}
	return &Converter{from: from, to: to, copies: from.SameEncoding(to)}, nil
}

// Convert converts a result of Reader.Next. The record is valid until the next call. If the row does not fit the
// schema, the error is a *codecs.MemberError.
func (c *Converter) Convert(read []byte) (record []byte, err error) {
	switch {
	case c.copies:
		c.record = c.to.AppendEncoded(c.record[:0], read)
	case c.from != nil:
		c.record, err = c.to.AppendConverted(c.record[:0], c.from, read)
	default:
		c.record, err = c.to.AppendRecord(c.record[:0], read)
	}
	return c.record, err
}
