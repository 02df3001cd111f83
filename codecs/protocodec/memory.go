package protocodec

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/internal/memory"
)

// Estimates of memory, in bytes.
const (
	schemaBytes     = 8 << 10 // of a file without declarations
	declaredBytes   = 500     // of the descriptor of a field or an enum value, without its full name
	containerBytes  = 1200    // likewise, of a message or an enum
	builtFieldBytes = 700     // of a field or an enum value in the types and programs of a builder
)

// Memory estimates the bytes of the schema with the message types that have been used so far, and those of its imports.
func (s *Schema) Memory() (own int64, imports []memory.Shared) {
	own = descriptorBytes(s.file)
	for i := range s.views {
		own += s.views[i].built.bytes()
	}
	for _, f := range s.imports {
		imports = append(imports, memory.Shared{ID: f, Bytes: f.bytes})
	}
	return own, imports
}

func descriptorBytes(file protoreflect.FileDescriptor) int64 {
	return schemaBytes + scopeBytes(file, file.Package())
}

// scopeBytes estimates the descriptors in a file or a message with a full name.
func scopeBytes(in interface {
	scope
	Enums() protoreflect.EnumDescriptors
}, name protoreflect.FullName) int64 {
	bytes := int64(in.Extensions().Len() * (declaredBytes + len(name)))
	for i := range in.Enums().Len() {
		bytes += int64(containerBytes + in.Enums().Get(i).Values().Len()*(declaredBytes+len(name)))
	}
	for i := range in.Messages().Len() {
		m := in.Messages().Get(i)
		bytes += int64(containerBytes + (m.Fields().Len()+m.Oneofs().Len())*(declaredBytes+len(m.FullName())))
		bytes += scopeBytes(m, m.FullName())
	}
	return bytes
}

func (b *builder) bytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	fields := 0
	for _, m := range b.messages {
		fields += 1 + len(m.fields)
	}
	for _, e := range b.enums {
		fields += 1 + len(e.listed)
	}
	return int64(fields) * builtFieldBytes
}
