package formats

import (
	"errors"
	"slices"
	"sync"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/internal/typename"
	"leat/codecs/protocodec"
)

// typeNames returns the full names of the messages or records that selectType accepts.
func (s *schema) typeNames() []string {
	switch {
	case s.proto != nil:
		return s.proto.AllNames()
	case s.avro != nil:
		return slices.DeleteFunc(s.avro.RecordNames(), func(name string) bool { return name == "" })
	}
	return nil
}

// hasType reports whether a full or short name matches one of typeNames. s may be nil.
func (s *schema) hasType(name string) bool {
	return s != nil && typename.Matches(name, s.typeNames()) != nil
}

// typeName returns the full name of the message or record of s, "" if s is neither.
func (s *schema) typeName() string {
	switch {
	case s.message != nil:
		return s.message.Name()
	case s.avro != nil && !s.avro.IsUnion():
		return s.avro.RecordNames()[0]
	}
	return ""
}

// selectType returns the schema for one message of a .proto file, or for one record of an Avro schema.
func (s *schema) selectType(name string) (*schema, error) {
	switch {
	case s.proto != nil:
		m, err := s.proto.Message(name)
		if err != nil {
			return nil, err
		}
		return s.withMessage(m), nil
	case s.avro != nil:
		full, err := typename.Resolve(name, s.typeNames(), "the Avro schema has no record")
		if err != nil {
			return nil, err
		}
		return s.withBranch(slices.Index(s.avro.RecordNames(), full)), nil
	case s.err != nil:
		return nil, s.err
	}
	return nil, errors.New("a JSON schema has no messages")
}

func (s *schema) withMessage(m *protocodec.Message) *schema {
	selected := *s
	selected.message = m
	selected.row = m.Type()
	selected.err = nil // a file need not have messages of its own
	return &selected
}

func (s *schema) withBranch(index int) *schema {
	if !s.avro.IsUnion() {
		return s
	}
	selected := *s
	selected.union = s
	selected.branch = index
	selected.avro = s.avro.Branch(index)
	selected.row = selected.avro.Type()
	selected.exact = sync.OnceValues(func() (*avrocodec.Schema, *codecs.Type) {
		whole, row := s.exact()
		return whole.Branch(index), row.Branches[index]
	})
	return &selected
}

// withExpansion returns a result of parse with another level of expansion.
func (s *schema) withExpansion(expansion protocodec.Expansion) *schema {
	if s.proto == nil || expansion == protocodec.Extended {
		return s
	}
	other := *s
	other.proto = s.proto.With(expansion)
	if first, err := other.proto.Message(""); err == nil {
		return other.withMessage(first)
	}
	return &other
}

// expansion returns the expansion with which Protobuf records are decoded.
func (f *format) expansion() protocodec.Expansion {
	switch {
	case f.omitsExtensions:
		return protocodec.Plain
	case f.unpacksAny:
		return protocodec.Unpacked
	}
	return protocodec.Extended
}

// selectMessage narrows f.reader to the message that the spec or its pin names, if any.
func (f *format) selectMessage(spec codecs.FormatSpec) error {
	name := spec.Message
	if pinned := parsePin(spec.Pin).message; name == "" && pinned != "" {
		name = "." + pinned
	}
	if name == "" {
		return nil
	}
	selected, err := f.reader.selectType(name)
	if err != nil {
		return invalidMessage("the %s: %w", f.text, err)
	}
	f.reader = selected
	return nil
}

// excludes reports whether records of the type with a full name are filtered out.
func (f *format) excludes(name string) bool {
	return f.filters && name != f.reader.typeName() && (f.reader.avro == nil || !f.reader.avro.HasAlias(name))
}

// messageText returns the end of the format's description; "" if it has the first message, and does not filter.
func (f *format) messageText() string {
	if f.filters {
		return ", only " + f.reader.typeName()
	}
	if f.reader.union != nil || f.reader.hasLaterMessage() {
		return ", message " + f.reader.typeName()
	}
	return ""
}

// hasLaterMessage reports whether s is another Protobuf message than the first of its file.
func (s *schema) hasLaterMessage() bool {
	return s.message != nil && (s.message.Import() != "" || s.message.Name() != s.proto.Names()[0])
}

// Protobuf implements codecs.ProtobufFormat.
func (f *format) Protobuf() (facts codecs.ProtobufFacts) {
	if f.reader == nil || f.reader.message == nil {
		return facts
	}
	facts.HasAny = f.reader.proto.HasAny()
	facts.HasExtensions = f.reader.proto.HasExtensions()
	if !f.filters && f.reader.hasLaterMessage() {
		facts.Inferred = f.reader.typeName()
		facts.Unconfirmed = f.unconfirmed
	}
	return facts
}

// TypeName returns the full name of the message or Avro record of the format, "" if it has none.
func (f *format) TypeName() string {
	if f.reader == nil {
		return ""
	}
	return f.reader.typeName()
}
