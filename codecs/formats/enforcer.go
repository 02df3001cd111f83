package formats

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/internal/howto"
)

// Enforcer admits the values that fit the subject of a topic: JSON that fits its newest version, and encoded values
// that one of its versions decodes. Versions that are only soft-deleted count, because readers can still use them.
//
// It keeps the newest version that the subject had at its creation. It is not safe for concurrent use.
type Enforcer struct {
	library *Library
	subject string
	newest  *Codec
	rows    *RowReader
	framed  map[uint32]*schema // the versions whose IDs have occurred
	encoded []byte
}

// Enforcer returns the Enforcer of a topic. It sees all versions that were registered before the call. The error is
// NotFound "unknown_subject" without a subject, and Unprocessable if its schema cannot check values.
func (l *Library) Enforcer(ctx context.Context, topic string) (*Enforcer, error) {
	e := &Enforcer{library: l, subject: topic + "-value", framed: map[uint32]*schema{}}
	var err error
	e.newest, err = l.Codec(ctx, e.subject, registry.Latest, "")
	if fault.KindOf(err) == fault.NotFound {
		return nil, fault.New(fault.NotFound, "unknown_subject", `The setting "enforce_schema" of topic %q needs the `+
			"subject %q: register its schema with %s", topic, e.subject, howto.RegisterSchema.For(e.subject))
	}
	if err != nil && fault.CodeOf(err) != CodeInvalid {
		return nil, err
	}
	if err == nil && e.newest.Strict().schema.validator != nil {
		_, err = e.newest.schema.validator()
	}
	if err != nil {
		return nil, fault.New(fault.Unprocessable, "unsupported", "The schema of the subject %q cannot be enforced: %v",
			e.subject, err)
	}
	e.rows, err = l.RowReader(ctx, topic, e.newest)
	return e, err
}

// Subject returns the name of the subject.
func (e *Enforcer) Subject() string { return e.subject }

// Codec returns the codec of the newest version.
func (e *Enforcer) Codec() *Codec { return e.newest }

// Fit returns the value to store for a record: JSON is encoded if the schema is Avro or Protobuf, and other values stay
// as they are. The result is valid until the next call. If the value does not fit, the error is a *codecs.MemberError.
func (e *Enforcer) Fit(ctx context.Context, key, value []byte) ([]byte, error) {
	if e.newest.RowType() == nil || len(value) == 0 || mayBeFramed(value) {
		return value, e.Check(ctx, key, value)
	}
	encoded, err := e.newest.AppendRecord(e.encoded[:0], value)
	if err == nil {
		e.encoded = encoded
		return encoded, nil
	}
	if isPrintable(value) {
		return nil, asMisfit(err)
	}
	return value, e.Check(ctx, key, value)
}

// Check is like Fit for a value that cannot be replaced, so an Avro or Protobuf schema refuses JSON.
func (e *Enforcer) Check(ctx context.Context, key, value []byte) error {
	if len(value) == 0 {
		if key == nil {
			return &codecs.MemberError{Reason: "it has no value, and is no tombstone because it has no key"}
		}
		return nil
	}
	s, unframed := e.newest.schema, value
	if id, rest, framed := codecs.CutConfluent(value); framed {
		var err error
		if s, err = e.version(ctx, id); err != nil {
			return err
		}
		unframed = rest
	} else if s.validator == nil && isPrintable(value) {
		return &codecs.MemberError{Reason: "it is text, and not encoded as " + s.format()}
	}
	if s.validator != nil {
		return s.validate(unframed)
	}
	if _, reason := decodeRow(e.rows.values, value, nil); reason != "" {
		return &codecs.MemberError{Reason: reason}
	}
	return nil
}

// CheckWritten is a faster Check for a value that a Codec has just encoded.
func (e *Enforcer) CheckWritten(ctx context.Context, key, value []byte) error {
	if id, _, framed := codecs.CutConfluent(value); framed {
		if s, err := e.version(ctx, id); err != nil || s.validator == nil {
			return err
		}
	}
	return e.Check(ctx, key, value)
}

// version returns the version of the subject that has a schema ID.
func (e *Enforcer) version(ctx context.Context, id uint32) (*schema, error) {
	if s := e.framed[id]; s != nil {
		return s, nil
	}
	subjects, err := e.library.registry.SubjectsOf(int(id))
	if !slices.Contains(subjects, e.subject) { // the version may be newer than e
		if err := e.library.catchUpWithRecords(ctx); err != nil {
			return nil, err
		}
		subjects, err = e.library.registry.SubjectsOf(int(id))
	}
	if err != nil && fault.KindOf(err) != fault.NotFound {
		return nil, err
	}
	if !slices.Contains(subjects, e.subject) {
		return nil, &codecs.MemberError{Reason: fmt.Sprintf("it has the schema id %d, which is no version of the subject", id)}
	}
	s, err := e.library.byID(int(id))
	if err == nil {
		err = e.rows.values.Prepare(ctx, [][]byte{codecs.AppendConfluent(nil, id)})
	}
	if err != nil {
		return nil, err
	}
	if len(e.framed) >= maxWriters {
		clear(e.framed)
	}
	e.framed[id] = s
	return s, nil
}

// validate checks a value against a JSON Schema.
func (s *schema) validate(value []byte) error {
	v, err := s.validator()
	if err == nil {
		err = jsoncodec.Valid(value)
	}
	if err == nil {
		err = v.Validate(value)
	}
	return asMisfit(err)
}

// asMisfit returns an error about a value as a *codecs.MemberError. err may be nil.
func asMisfit(err error) error {
	if _, is := errors.AsType[*codecs.MemberError](err); is || err == nil {
		return err
	}
	return &codecs.MemberError{Reason: err.Error()}
}

// isPrintable reports whether a value is text. Some text is also a valid unframed record, but only by accident.
func isPrintable(value []byte) bool {
	return utf8.Valid(value) && !bytes.ContainsFunc(value, func(r rune) bool {
		return r < ' ' && r != '\t' && r != '\n' && r != '\r'
	})
}

// FieldReader reads one field of the values of a topic, in whichever format each is. It is not safe for concurrent use.
type FieldReader struct {
	decoder *decoder
	value   [1][]byte
	cells   codecs.Columns
}

// FieldReader returns the reader of the field at a path.
func (l *Library) FieldReader(ctx context.Context, topic string, path codecs.Path) (*FieldReader, error) {
	rows, err := l.RowReader(Local(ctx), topic, nil) // only unframed Avro and Protobuf need the subject
	if err != nil {
		return nil, err
	}
	return &FieldReader{decoder: rows.values.format.newDecoder([]codecs.Path{path})}, nil
}

// Read returns the field of a value. It is valid until the next call. If the value cannot be decoded, the error is a
// *codecs.MemberError.
func (r *FieldReader) Read(ctx context.Context, value []byte) (codecs.Value, error) {
	r.value[0] = value
	if err := r.decoder.Prepare(ctx, r.value[:]); err != nil {
		return codecs.Value{}, err
	}
	if bad := r.decoder.Decode(r.value[:], &r.cells); len(bad) > 0 {
		return codecs.Value{}, &codecs.MemberError{Reason: bad[0].Reason}
	}
	return r.cells.Cols[0].Value(0), nil
}
