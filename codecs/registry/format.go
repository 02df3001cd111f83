package registry

import (
	"fmt"
	"strings"

	"leat/codecs"
	"leat/internal/memory"
)

// parser parses a schema of one language. sources has the schemas to which it may refer, each of them after the schemas
// to which it refers itself. Errors are sentences for the user who sent the schema.
type parser func(text string, sources []codecs.NamedSchema) (parsed, error)

// parsed is a parsed schema. It is immutable.
type parsed interface {
	// identity returns a text that is equal for two schemas if and only if they are registered as the same schema,
	// provided that they have the same references.
	identity() string
	// normal returns a text that is equal for two schemas if and only if they differ only in notation. references has
	// the references of the schema.
	normal(references []Reference) string
	// reads returns the reasons why some values of the writer's schema cannot be read with this one, one line each;
	// none if all can be read. Both schemas have the same type.
	reads(writer parsed, as roles) []string
	// flaw returns a mistake because of which a new schema is refused, while registered ones with it remain usable.
	flaw() error
	// warnings returns the probable mistakes with which a schema is registered all the same.
	warnings() []string
	// memory estimates its bytes, and those that it may share with other schemas.
	memory() (own int64, shared []memory.Shared)
}

// roles has the words for the reader's and the writer's schema in messages: "new" and "old", or the other way round.
type roles struct{ reader, writer string }

// errOtherType is the reason why schemas of different types are not compatible.
const errOtherType = "{errorType:'SCHEMA_TYPE', description:'The two schemas are of different types'}"

// reasons returns the messages for incompatibilities.
func reasons(list []codecs.Incompatibility, as roles) []string {
	var lines []string
	for _, i := range list {
		detail := ""
		if i.Detail != "" {
			detail = ", additionalInfo:'" + i.Detail + "'"
		}
		lines = append(lines, fmt.Sprintf("{errorType:'%s', description:'%s at path '%s' in the %s schema %s'%s}",
			i.Kind, i.Where, i.Path, as.reader, strings.ReplaceAll(i.Fault, "the writer's schema", "the "+as.writer+" schema"),
			detail))
	}
	return lines
}

// formats returns the parsers of all schema types.
func formats() map[Type]parser {
	return map[Type]parser{Avro: parseAvro, Protobuf: newProtoParser(), JSON: parseJSON}
}

// Types returns the types of schemas that can be registered, sorted by name.
func (r *Registry) Types() []Type {
	var list []Type
	for _, t := range []Type{Avro, JSON, Protobuf} {
		if r.formats[t] != nil {
			list = append(list, t)
		}
	}
	return list
}
