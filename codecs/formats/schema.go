package formats

import (
	"context"
	"fmt"
	"sync"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/jsoncodec"
	"leat/codecs/protocodec"
	"leat/codecs/registry"
	"leat/codecs/registry/metaschema"
	"leat/internal/memory"
)

// schema is a parsed schema of any language. Immutable.
type schema struct {
	source   *registry.Schema
	id       int // 0 if it is not registered
	language registry.Type
	avro     *avrocodec.Schema
	proto    *protocodec.Schema
	message  *protocodec.Message // the selected message type of proto, by default the first
	row      *codecs.Type
	err      error // the reason why the schema cannot be used
	// exact returns an Avro schema and its row type for codecs.FormatSpec.Exact; nil for other languages.
	exact func() (*avrocodec.Schema, *codecs.Type)
	// validator compiles a JSON Schema; nil for other languages.
	validator func() (*metaschema.Validator, error)

	// union is set if avro is only one branch of the registered schema, and branch is then its index.
	union  *schema
	branch int
	// importID is the schema ID of the imported file that defines message; see Library.forWriting.
	importID int

	// The estimated memory of the schema, and that which it may share with others.
	bytes  int64
	shared []memory.Shared
}

// parse parses a schema, registered or not. Errors are in schema.err.
func parse(text *registry.Schema) *schema { return parseWith(new(protocodec.Compiler), text) }

// parseWith is like parse. A Protobuf schema shares its imports with the others of compiler.
func parseWith(compiler *protocodec.Compiler, text *registry.Schema) *schema {
	s := &schema{source: text, id: text.ID, language: text.Type, row: codecs.UnknownType()}
	s.bytes, s.shared = text.Memory()
	switch text.Type {
	case registry.Avro:
		if s.avro, s.err = avrocodec.ParseSchema(text.Text, text.Sources); s.err == nil {
			s.row = s.avro.Type()
			s.bytes += 2 * s.avro.Bytes() // with exact
			s.exact = sync.OnceValues(func() (*avrocodec.Schema, *codecs.Type) {
				exact, _ := avrocodec.ParseExact(text.Text, text.Sources) // cannot fail after ParseSchema
				return exact, exact.Type()
			})
		}
	case registry.Protobuf:
		// The limits for schemas bound the work, so there is no need for a context that can be cancelled.
		if s.proto, s.err = compiler.ParseSchema(context.Background(), text.Text, text.Sources); s.err == nil {
			s.proto = s.proto.With(protocodec.Extended)
			s.message, s.err = s.proto.Message("")
		}
		if s.err == nil {
			s.row = s.message.Type()
		}
		if s.proto != nil {
			own, imports := s.proto.Memory()
			s.bytes, s.shared = s.bytes+own, append(s.shared, imports...)
		}
	case registry.JSON:
		s.bytes += 16 * int64(len(text.Text)) // with validator
		s.validator = sync.OnceValues(func() (*metaschema.Validator, error) {
			return metaschema.Compile(text.Text, text.Sources)
		})
	default:
		s.err = fmt.Errorf("unknown schema type %q", text.Type)
	}
	return s
}

// format returns the name of the format of the schema's records.
func (s *schema) format() string {
	switch s.language {
	case registry.Avro:
		return codecs.FormatAvro
	case registry.Protobuf:
		return codecs.FormatProtobuf
	}
	return codecs.FormatJSON
}

// typeAt returns the type at a path of a row or, if there is none, at the first of its alternatives (see
// codecs.Path.Joined). The kinds at the other alternatives are its ExtraKinds.
func typeAt(row *codecs.Type, path codecs.Path) (*codecs.Type, error) {
	t, err := row.At(path)
	if row.Anything() {
		return t, err
	}
	for _, other := range path.Joined(row.Leads) {
		more, _ := row.At(other)
		if err != nil { // the row has each alternative
			t, err = more, nil
		} else {
			t = t.WithExtra(more.Cells())
		}
	}
	return t, err
}

// decoder returns a decoder for records that were written with s; for Protobuf, with the message type of s.
// reader is the schema of the query, or nil. If both are Avro schemas, values are converted to the reader's schema.
// Values at paths for which this is not possible are decoded as they were written, and misfits lists these paths.
func (s *schema) decoder(
	reader *schema, e avrocodec.Evolution, paths []codecs.Path,
) (d codecs.Decoder, misfits []string, err error) {
	if s.err != nil || s.avro == nil && s.message == nil {
		return jsoncodec.New(paths), nil, s.err
	}
	leads := func(p codecs.Path) bool { return s.row.Leads(p) || reader != nil && reader.row.Leads(p) }
	d = codecs.DecodeJoined(paths, leads, func(all []codecs.Path) (d codecs.Decoder) {
		switch {
		case s.message != nil:
			misfits = reader.misfits(s.row, e.WiderNumbers, paths)
			return protocodec.NewDecoder(s.message, all)
		case reader != nil && reader.avro != nil && reader != s && (reader.id != s.id || s.id == 0):
			d, misfits = avrocodec.NewFittingDecoder(s.avro, reader.avro, e, all)
			return d
		case reader != nil && reader.avro == nil:
			misfits = reader.misfits(s.row, e.WiderNumbers, paths)
		}
		return avrocodec.NewDecoder(s.avro, all)
	})
	return d, misfits, nil
}

// misfits returns a description of each path at which records of the type written have no value, or another type than
// with s. s may be nil: then there are none. widerNumbers is that of codecs.FormatSpec.
func (s *schema) misfits(written *codecs.Type, widerNumbers bool, paths []codecs.Path) []string {
	var misfits []string
	for _, p := range paths {
		if s == nil {
			break
		}
		t, err := typeAt(s.row, p)
		if err != nil {
			continue
		}
		wanted := t.Possible()
		fit := wanted
		if widerNumbers && fit.Has(codecs.Int) && t.Logical == codecs.NoLogical {
			fit |= codecs.AnyInt
		}
		if fit.Has(codecs.Float) {
			fit |= codecs.Kinds(codecs.Decimal)
		}
		if fit.Has(codecs.Decimal) {
			fit |= codecs.AnyInt
		}
		if t, err = typeAt(written, p); err != nil {
			misfits = append(misfits, fmt.Sprintf("it has no field %q", p))
		} else if has := t.Possible().Values(); has&^fit == codecs.Kinds(codecs.Uint) && fit.Has(codecs.Int) {
			misfits = append(misfits, fmt.Sprintf("%q is an unsigned integer, which may be 2^63 or more", p))
		} else if has&^fit != 0 {
			misfits = append(misfits, fmt.Sprintf("%q is %s, not %s", p, has, wanted.Values()))
		}
	}
	return misfits
}
