// Package inline decodes records for requests that contain the schema.
package inline

import (
	"context"
	"encoding/json"
	"strings"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/protocodec"
	"leat/internal/fault"
)

// Formats creates decoders. It is safe for concurrent use.
type Formats struct{}

// The supported formats.
const (
	avroFormat     = "avro"
	protobufFormat = "protobuf"
)

func invalid(format string, args ...any) error {
	return fault.New(fault.Invalid, "invalid_format", format, args...)
}

// Inline returns a decoder for records without framing in the format f. Its k-th column has the values at paths[k]. The
// error is a fault of the kind Invalid.
func (Formats) Inline(ctx context.Context, f codecs.InlineFormat, paths []codecs.Path) (codecs.Decoder, error) {
	text := unquoted(f.Schema)
	var row *codecs.Type
	switch f.Format {
	case avroFormat:
		s, err := avrocodec.ParseSchema(text, nil)
		if err != nil {
			return nil, invalid("the schema: %w", err)
		}
		row = s.Type()
		if row.Kinds != codecs.Kinds(codecs.Object) {
			return nil, invalid("the schema has to describe objects, not %s", row.Kinds)
		}
		if !f.JSON {
			return codecs.DecodeJoined(paths, row.Leads, func(all []codecs.Path) codecs.Decoder {
				return avrocodec.NewDecoder(s, all)
			}), nil
		}
	case protobufFormat:
		s, err := protocodec.ParseSchema(ctx, text, nil)
		if err != nil {
			return nil, invalid("the schema: %w", err)
		}
		m, err := s.Message(f.Message)
		if err != nil {
			return nil, fault.New(fault.Invalid, codecs.CodeNoMessage, "%w", err)
		}
		row = m.Type()
		if !f.JSON {
			return codecs.DecodeJoined(paths, row.Leads, func(all []codecs.Path) codecs.Decoder {
				return protocodec.NewDecoder(m, all)
			}), nil
		}
	default:
		return nil, invalid("the format has to be %q or %q, not %q", avroFormat, protobufFormat, f.Format)
	}
	return newShaped(row, &f, paths), nil
}

// unquoted returns the schema that a JSON string literal contains, and any other text unchanged. It also does not
// change the name of an Avro type in quotes, such as "long", as that is a schema itself.
func unquoted(text string) string {
	var inside string
	if !strings.HasPrefix(strings.TrimSpace(text), `"`) || json.Unmarshal([]byte(text), &inside) != nil {
		return text
	}
	if strings.ContainsAny(inside, `{["`) || strings.Contains(inside, ";") {
		return inside
	}
	return text
}
