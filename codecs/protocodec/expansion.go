package protocodec

import (
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Expansion says which members the rows of a message have. Each level includes the previous one.
type Expansion uint8

// The levels of Expansion. ParseSchema returns a schema with Plain.
const (
	Plain    Expansion = iota // the fields of the message
	Extended                  // the extensions that the schema and its imports declare
	Unpacked                  // in a google.protobuf.Any, the fields of the packed message
)

func newSchema(file protoreflect.FileDescriptor, imports []*importedFile, flaw error) *Schema {
	declared := sync.OnceValue(func() *declarations { return declarationsOf(file) })
	views := new([Unpacked + 1]Schema)
	for expansion := range views {
		b := newBuilder()
		b.expansion = Expansion(expansion)
		b.declarations = declared
		views[expansion] = Schema{file: file, built: b, flaw: flaw, imports: imports, declarations: declared, views: views}
	}
	return &views[Plain]
}

// With returns the same schema with another level of expansion.
func (s *Schema) With(expansion Expansion) *Schema { return &s.views[expansion] }

// HasExtensions reports whether Extended may differ from Plain.
func (s *Schema) HasExtensions() bool { return len(s.declarations().extensions) > 0 }

// HasAny reports whether Unpacked may differ from Extended.
func (s *Schema) HasAny() bool { return s.declarations().messages[anyName] != nil }
