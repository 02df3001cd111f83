package formats

import (
	"io"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/avrocodec/container"
)

// RowFile writes rows to an Avro container file. It derives the schema from the type of the rows. Not safe for
// concurrent use.
type RowFile struct {
	out    *container.Writer
	writer rowWriter
	record []byte
}

// NewRowFile starts a file of rows of a type. name becomes the name of the record type in the schema. sync is the sync
// marker at the end of each block and should be random. The error is a *codecs.MemberError if no schema can be derived
// from the type.
func NewRowFile(out io.Writer, name string, row *codecs.Type, codec container.Codec, sync [16]byte) (*RowFile, error) {
	return newRowFile(out, row, codec, sync, func(fields *codecs.Type) (string, *codecs.MemberError) {
		return avrocodec.SchemaOf(codecs.FieldName(name), fields, nil)
	})
}

// NewTypedRowFile is like NewRowFile, with the schema of codecs.FormatSpec.KeepTypes.
func NewTypedRowFile(
	out io.Writer, name string, row *codecs.Type, codec container.Codec, sync [16]byte,
) (*RowFile, error) {
	return newRowFile(out, row, codec, sync, func(fields *codecs.Type) (string, *codecs.MemberError) {
		return avrocodec.TypedSchemaOf(codecs.FieldName(name), fields, nil)
	})
}

// NewRowFile is like the function of that name, for the rows that have been added to s. It rounds none of their
// integers.
func (s *Shape) NewRowFile(out io.Writer, name string, codec container.Codec, sync [16]byte) (*RowFile, error) {
	return newRowFile(out, s.Type(), codec, sync, func(fields *codecs.Type) (string, *codecs.MemberError) {
		return avrocodec.ExactSchemaOf(codecs.FieldName(name), fields)
	})
}

func newRowFile(
	out io.Writer, row *codecs.Type, codec container.Codec, sync [16]byte,
	schemaOf func(fields *codecs.Type) (string, *codecs.MemberError),
) (*RowFile, error) {
	fields, err := fieldsOf(row)
	if err != nil {
		return nil, err
	}
	text, fault := schemaOf(fields)
	if fault != nil {
		return nil, fault
	}
	schema, err := avrocodec.ParseSchema(text, nil)
	if err != nil {
		return nil, err
	}
	members := make([]string, len(row.Fields))
	for i := range members {
		members[i] = row.Fields[i].Name
	}
	encoder := avrocodec.NewEncoder(schema)
	encoder.PreferPlain()
	encoder.RefuseRoundedIntegers()
	f := &RowFile{writer: rowWriter{encoder: encoder, names: renamed(members)}}
	f.out, err = container.NewWriter(out, text, codec, sync)
	return f, err
}

// Append appends a row, given as JSON text. If the row does not match the schema, the error is a *codecs.MemberError,
// and the file is unchanged.
func (f *RowFile) Append(row []byte) error {
	var err error
	if f.record, err = f.writer.Append(f.record[:0], row); err != nil {
		return err
	}
	return f.out.Append(f.record)
}

// Close writes all appended rows. It does not close the underlying io.Writer.
func (f *RowFile) Close() error { return f.out.Close() }
