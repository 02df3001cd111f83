// Package rows moves rows, which are JSON objects, between files and topics. It divides files into batches of records,
// decodes records with the schemas of a node's registry, and writes rows to files.
package rows

import (
	"context"

	"leat/client"
	"leat/codecs"
	"leat/codecs/formats"
)

// Reader converts records to rows.
type Reader interface {
	// Row returns the row of a record, or the reason why it cannot be decoded.
	Row(record []byte) (row []byte, reason string)
	// RowType returns the type of the rows, nil if it is not known.
	RowType() *codecs.Type
}

// FramedReader is a Reader for records that may begin with the ID or the fingerprint of their schema. It is not safe
// for concurrent use.
type FramedReader struct {
	ctx  context.Context
	rows *formats.RowReader
	last []byte // the record of the last call of Row
}

// NewReader returns a reader for the records of a topic. bare is as in formats.Library.RowReader.
func NewReader(ctx context.Context, c client.Schemas, topic string, bare *formats.Codec) (*FramedReader, error) {
	rows, err := formats.NewReadOnly(newRemoteRegistry(ctx, c)).RowReader(ctx, topic, bare)
	if err != nil {
		return nil, err
	}
	rows.NameFloats()
	return &FramedReader{ctx: ctx, rows: rows}, nil
}

// Row implements Reader.
func (f *FramedReader) Row(record []byte) (row []byte, reason string) {
	f.last = record
	err := f.rows.Prepare(f.ctx, nil, [][]byte{record})
	row, reason = f.rows.Row(record) // also after an error, because the record may only look framed
	if reason != "" && err != nil {
		reason = err.Error()
	}
	return row, reason
}

// Key returns a key as JSON if it has a registered schema, and otherwise nil.
func (f *FramedReader) Key(key []byte) []byte {
	if f.rows.Prepare(f.ctx, [][]byte{key}, nil) != nil {
		return nil
	}
	text, _ := f.rows.Key(key)
	return text
}

// RowType implements Reader.
func (f *FramedReader) RowType() *codecs.Type { return f.rows.Bare().RowType() }

// FileSchema returns the topic's Avro schema for a container file. It returns nil if there is none or if it refers to
// other schemas, because a file has only one.
func (f *FramedReader) FileSchema() *formats.Codec {
	if f.rows.Bare().Name() != codecs.FormatAvro {
		return nil
	}
	unframed, _ := formats.AvroCodec(f.rows.Bare().Text()) // nil after an error
	return unframed
}
