package codecs

import (
	"context"
	"strings"
)

// The names of the formats in a FormatSpec.
const (
	FormatJSON     = "json"
	FormatAvro     = "avro"
	FormatProtobuf = "protobuf"
)

// FormatSpec describes the format of a topic's records, as given in a query.
type FormatSpec struct {
	Topic string
	Name  string // a name such as FormatJSON; "" = the format of the schema, or JSON without one
	// Schema is a subject, subject:version, or the text of a schema; "" = the subject of the topic, if it exists.
	Schema string
	// Message is the full or short name of a Protobuf message or an Avro record. Decoders report records of other types
	// with the reason OtherMessage.
	Message string
	// Hints choose a Protobuf message if there is neither Message nor Pin; nil selects the first one.
	Hints *MessageHints
	// OmitExtensions treats Protobuf extensions as unknown fields, and overrides UnpackAny.
	OmitExtensions bool
	// UnpackAny adds the fields of the packed message to each google.protobuf.Any.
	UnpackAny bool
	// UniformMessages gives whole Protobuf messages that are equal the same members, whichever version wrote them.
	UniformMessages bool
	// Written is the text of the Avro schema with which records without framing were written, such as the schema of a
	// file; "" = Schema.
	Written string
	// Pin is an earlier result of Format.Pin. It selects the same format again, even if other schemas have been
	// registered since. "" = the current format.
	Pin string
	// LaterPins are pins of further versions, oldest first. The format also reads the fields that those of its subject
	// have added to the version of Pin. Other fields keep their names and types.
	LaterPins []string
	// LaterSymbols returns the symbols that the format also takes from the Avro enums of LaterPins. It may be nil.
	LaterSymbols func() []string
	// SchemasOf limits the registered schemas to those of topics with one of these prefixes; nil = no limit.
	SchemasOf []string
	// WiderNumbers says that the reader accepts a number with a wider type than the schema has, so that is no misfit.
	WiderNumbers bool
	// EncodeJSON gives a JSON object in a topic with a schema the values that it would have as a record of that schema,
	// and refuses one that does not fit. Otherwise it is decoded as it is.
	EncodeJSON bool
	// AllVersions makes Format.TypeAt describe what the records of all versions of the subject are decoded to.
	AllVersions bool
	// KeepTypes gives the schema that is generated for a sink the logical types and the enums of the rows.
	KeepTypes bool
	// Exact decodes each Avro record with the schema with which it was written, and loses nothing: times keep their unit,
	// and in objects and arrays NaN and the infinities are strings. The decoders implement ExactDecoder.
	Exact bool
	// Details makes the decoders of Avro and Protobuf attach a Detail to the values that need one.
	Details bool
	// Passed is a second type for the rows of a sink, in which the columns that SQL only passes on have the types of their
	// sources. A schema fits the rows if it fits either type. It may be nil.
	Passed *Type
	// Keys says that the format is that of the keys of the records, not of their values.
	Keys bool
}

// ReadAsWritten is part of each of FramedDecoder.Misfits that describes a field of a schema version.
const ReadAsWritten = "so the fields that differ are read as written"

// IsTypeMisfit reports whether one of FramedDecoder.Misfits says that a version has another type for a field.
func IsTypeMisfit(misfit string) bool {
	_, field, found := strings.Cut(misfit, ReadAsWritten)
	return found && !strings.Contains(field, "has no field")
}

// Format decodes the records of a topic. A record with framing is decoded with the schema that the frame identifies,
// all others with the schema of the topic. Immutable; safe for concurrent use.
type Format interface {
	// String describes the format in one line: "avro, schema orders-value version 2".
	String() string
	// Pin returns the value of FormatSpec.Pin that selects this format again; "" if the FormatSpec is enough.
	Pin() string
	// TypeAt returns the type of the values at a path; UnknownType without a schema. The error is a *NoFieldError if no
	// record has the path.
	TypeAt(path Path) (*Type, error)
	// Decoder returns a decoder whose k-th column has the values at paths[k]. Other parts of the records need not match
	// the schema of the topic.
	Decoder(paths []Path) FramedDecoder
}

// FramedDecoder is a Decoder for records whose frames identify their schemas.
type FramedDecoder interface {
	Decoder
	// Prepare loads the schemas that Decode needs for values, at least those that were registered when the values were
	// written. It may send requests to other nodes, and returns their errors.
	Prepare(ctx context.Context, values [][]byte) error
	// Misfits returns a sentence for each path at which records of another schema do not match the schema of the topic,
	// and are decoded as they were written. It has all sentences since the decoder was created, but at most MaxMisfits.
	// The slice is valid until the next call of Prepare or Decode.
	Misfits() []string
}

// ExactDecoder is the decoder of a format with FormatSpec.Exact.
type ExactDecoder interface {
	// WrittenType returns the type of the schema with which a record of the last batch was written, nil unless that is
	// an Avro schema.
	WrittenType(record []byte) *Type
}

// MaxMisfits is the maximum length of the result of FramedDecoder.Misfits.
const MaxMisfits = 20

// RowFormat encodes rows as records of a schema. Safe for concurrent use.
type RowFormat interface {
	// String describes the format in one line: "avro, schema orders-value version 2".
	String() string
	// Register registers the schema if it is new, and returns the pin of the format.
	Register(ctx context.Context) (pin string, err error)
	// Notice returns a warning about the effects of registering the schema, or about rows that do not match it; "" if
	// there is none.
	Notice() string
	// Writer returns a writer for rows with the given members. members may be nil if all members have the names of
	// their fields in the schema. The schema must have been registered. The writer is not safe for concurrent use.
	Writer(members []string) (RowWriter, error)
}

// RowWriter encodes rows. Append appends a row, given as JSON text, to dst as a record with the framing of its schema.
// If the row does not match the schema, the error says which part of it, and nothing is appended. The text may
// have details, see AppendDetailed.
type RowWriter interface {
	Append(dst, row []byte) ([]byte, error)
}

// NamedSchema is a schema to which other schemas refer by the given name. For Protobuf, this is the name of the
// imported file.
type NamedSchema struct{ Name, Text string }

// FieldName returns the name that the field for a member of a row has in a schema. Characters other than ASCII letters,
// digits and _ are replaced by _, and a name that begins with a digit gets the prefix _.
func FieldName(member string) string {
	var b []byte
	for _, c := range member {
		switch {
		case c == '_', 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z':
		case '0' <= c && c <= '9':
			if len(b) == 0 {
				b = append(b, '_')
			}
		default:
			c = '_'
		}
		b = append(b, byte(c))
	}
	return string(b)
}
