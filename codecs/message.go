package codecs

// RecordType is the path at which the decoders of a Format have the full name of a record's Protobuf message or Avro
// record. The value is Missing in other formats. No path that a user writes begins with an index.
var RecordType = NewPath(Step{Index: -60, IsIndex: true})

// OtherMessage is the reason of the RowError for a record that FormatSpec.Message excludes. Such a record counts as
// filtered, not as invalid.
const OtherMessage = "the record has another message type"

// MessageHints is the evidence from which the message of a .proto file is inferred. The functions are called only if
// the schema has several messages. A sink has no Records, and its Named has the type of each source.
type MessageHints struct {
	// Previous returns the pin that the stored version of the query has for the topic, or "".
	Previous func() string
	// Named returns the fields that the query names, also of other inputs. A member of RecordType is a type name.
	Named func() []Path
	// Records returns the newest records of the topic, oldest first.
	Records func() [][]byte
	// Checked means that Named is known to fit a message, which Records need not contain any more.
	Checked bool
}

// ProtobufFormat is a Format that may have a Protobuf schema.
type ProtobufFormat interface {
	Protobuf() ProtobufFacts
}

// ProtobufFacts describes the schema of a format. It is zero for other languages than Protobuf.
type ProtobufFacts struct {
	HasAny, HasExtensions bool
	// Inferred is the message that MessageHints have chosen, unless that is the first one.
	Inferred string
	// Unconfirmed means that only MessageHints.Named speaks for Inferred.
	Unconfirmed bool
}

// PackedAny is the Type.Name of a google.protobuf.Any that would have more members with FormatSpec.UnpackAny.
const PackedAny = "google.protobuf.Any"

// IsMessage reports whether t is the type of a Protobuf message whose values are objects with its fields.
func (t *Type) IsMessage() bool { return t.NullIsAbsent && t.Fields != nil }
