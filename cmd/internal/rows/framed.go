package rows

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"leat/client"
	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/protocodec"
)

// FramedReader reads records that may begin with the ID or the fingerprint of their schema. It looks for a fingerprint
// among the versions of the topic's subject. Other records are read with the topic's schema. It is not safe for
// concurrent use.
type FramedReader struct {
	ctx     context.Context
	schemas client.Schemas
	subject string
	bare    *Format            // format of records without a frame
	byID    map[uint32]*Format // nil: the schema does not exist
	byMark  map[uint64]*Format // by fingerprint; nil: the subject has no such schema
	types   map[string]*Format // Protobuf message types, by schema ID and message index
	own     map[uint32]bool    // by schema ID: whether it belongs to the subject
	last    readRecord
}

// readRecord is a record without its frame, and the format that it was read by.
type readRecord struct {
	format *Format
	value  []byte
}

func (f *FramedReader) read(format *Format, value []byte) (row []byte, reason string) {
	f.last = readRecord{format, value}
	return format.Row(value)
}

// Row implements Reader.
func (f *FramedReader) Row(record []byte) (row []byte, reason string) {
	id, value, framed := codecs.CutConfluent(record)
	if !framed {
		return f.single(record)
	}
	format, err := remembered(f.byID, id, f.find)
	if (format != nil || err != nil) && f.isBare(record, id, format, value) {
		return f.read(f.bare, record)
	}
	if err != nil {
		return nil, fmt.Sprintf("the schema with the id %d: %v", id, err)
	}
	if format == nil {
		return f.unframed(record, fmt.Sprintf("id %d, which is not registered", id))
	}
	if format.types == nil {
		return f.read(format, value)
	}
	return f.message(format, id, value)
}

// isBare reports whether a record only seems to have a frame, as an Avro record that begins with four nulls does. The
// rule is that of queries: the IDs of the topic's subject are always frames. Another ID is none if the whole record can
// be decoded as it is, unless its schema fits the topic's and can decode value, the bytes after the frame. framed is
// nil if that schema cannot be read.
func (f *FramedReader) isBare(record []byte, id uint32, framed *Format, value []byte) bool {
	if f.bare.avro == nil || f.owns(id) || !f.bare.decodes(record) {
		return false
	}
	return framed == nil || framed.avro == nil || !framed.decodes(value) ||
		len(f.bare.avro.Incompatibilities(framed.avro)) > 0
}

// owns reports whether a schema ID is that of a version of the topic's subject. It asks the server once for each ID.
func (f *FramedReader) owns(id uint32) bool {
	if own, known := f.own[id]; known {
		return own
	}
	f.own[id] = false
	versions, _ := f.schemas.Versions(f.ctx, f.subject) // without them, the bytes of the record decide
	for _, v := range slices.Backward(versions) {
		s, err := f.schemas.Version(f.ctx, f.subject, strconv.Itoa(v), true)
		if err != nil {
			break
		}
		f.own[uint32(s.ID)] = true
		if f.own[id] {
			break
		}
	}
	return f.own[id]
}

// remembered returns a format from the cache, or finds and caches it. Errors are not cached.
func remembered[K comparable](formats map[K]*Format, key K, find func(K) (*Format, error)) (*Format, error) {
	if format, known := formats[key]; known {
		return format, nil
	}
	format, err := find(key)
	if err == nil {
		formats[key] = format
	}
	return format, err
}

// single reads a record with a fingerprint in front, or without a frame.
func (f *FramedReader) single(record []byte) (row []byte, reason string) {
	mark, value, framed := codecs.CutSingleObject(record)
	if !framed {
		return f.read(f.bare, record)
	}
	format, err := remembered(f.byMark, mark, f.findMark)
	if err != nil {
		return nil, fmt.Sprintf("the schema with the fingerprint %016x: %v", mark, err)
	}
	if format != nil {
		return f.read(format, value)
	}
	return f.unframed(record, fmt.Sprintf("fingerprint %016x, which %q does not have", mark, f.subject))
}

// unframed reads a record that starts like a frame of an unknown schema: it may have no frame after all.
func (f *FramedReader) unframed(record []byte, unknown string) (row []byte, reason string) {
	if row, reason = f.read(f.bare, record); reason != "" {
		reason += "; it starts like a frame of the schema " + unknown
	}
	return row, reason
}

// message reads a framed Protobuf record, of the type that its index names.
func (f *FramedReader) message(format *Format, id uint32, value []byte) (row []byte, reason string) {
	index, message, ok := protocodec.CutIndex(nil, value)
	if !ok {
		return nil, "there is no message index behind the schema's id"
	}
	key := fmt.Sprint(id, index)
	typed := f.types[key]
	if typed == nil {
		m, err := format.types.MessageAt(index)
		if err != nil {
			return nil, err.Error()
		}
		typed = protobufFormat(m)
		f.types[key] = typed
	}
	return f.read(typed, message)
}

// find requests a schema from the server. It returns nil if the schema does not exist.
func (f *FramedReader) find(id uint32) (*Format, error) {
	s, err := f.schemas.ByID(f.ctx, id)
	if isNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return Registered(f.ctx, f.schemas, s, "")
}

// findMark looks for an Avro schema by its fingerprint among all versions of the subject, including deleted ones. It
// returns nil if there is none.
func (f *FramedReader) findMark(mark uint64) (*Format, error) {
	if f.bare.mark != nil && *f.bare.mark == mark {
		return f.bare, nil
	}
	versions, err := f.schemas.Versions(f.ctx, f.subject)
	if isNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, v := range slices.Backward(versions) {
		s, err := f.schemas.Version(f.ctx, f.subject, strconv.Itoa(v), true)
		if err != nil {
			return nil, err
		}
		format, err := Registered(f.ctx, f.schemas, s, "")
		if err == nil && format.mark != nil && *format.mark == mark {
			return format, nil
		}
	}
	return nil, nil
}

// isNotFound reports whether there is no such schema or subject.
func isNotFound(err error) bool {
	var refused *client.Error
	return errors.As(err, &refused) && refused.NotFound()
}

// NewReader returns a reader for the records of a topic. bare is the format of records without a frame. If it is nil,
// they have the newest schema of the topic's subject, or are JSON if there is none.
func NewReader(ctx context.Context, c client.Schemas, topic string, bare *Format) (*FramedReader, error) {
	subject := topic + "-value"
	if bare == nil {
		bare = JSONFormat()
		s, err := c.Version(ctx, subject, "latest", false)
		switch {
		case isNotFound(err):
		case err != nil:
			return nil, err
		default:
			if bare, err = Registered(ctx, c, s, ""); err != nil {
				return nil, err
			}
		}
	}
	return &FramedReader{
		ctx: ctx, schemas: c, subject: subject, bare: bare, own: map[uint32]bool{},
		byID: map[uint32]*Format{}, byMark: map[uint64]*Format{}, types: map[string]*Format{},
	}, nil
}

// FileSchema returns the Avro schema of the records without a frame. It returns nil if there is none or if it refers to
// other schemas, because a file has only one.
func (f *FramedReader) FileSchema() *Format {
	if f.bare.name != Avro {
		return nil
	}
	if _, err := avrocodec.ParseSchema(f.bare.text, nil); err != nil {
		return nil
	}
	return f.bare
}
