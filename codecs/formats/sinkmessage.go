package formats

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"leat/codecs"
	"leat/codecs/registry"
)

// narrow selects the message of a sink's schema, and checks the result. row is nil for a pinned format.
func (f *rowFormat) narrow(row *codecs.Type) (err error) {
	spec := f.spec
	if row != nil && spec.Hints != nil && spec.Message == "" && f.inferred == "" {
		f.inferred = f.inferType(row)
	}
	if f.inferred != "" {
		spec.Message = "." + f.inferred
	}
	if err := f.selectMessage(spec); err != nil {
		return err
	}
	if f.reader, err = f.library.forWriting(f.reader); err != nil {
		return err
	}
	return f.check(spec)
}

// inferType returns the message or the branch of a union that a sink without a message writes. It returns "" if there
// is no choice, or if each row selects its own branch.
func (f *rowFormat) inferType(row *codecs.Type) string {
	s := f.reader
	if s.proto == nil && s.avro == nil || len(s.typeNames()) < 2 && s.typeName() != "" {
		return ""
	}
	passed, err := fieldsOf(cmp.Or(f.spec.Passed, row))
	if err != nil {
		passed = row
	}
	_, sources := splitNamed(f.spec.Hints.Named())
	preferred := s.counterparts(sources)
	for _, c := range preferred {
		if c.takes(passed, len(sources) > 1) == nil {
			return c.typeName()
		}
	}
	switch {
	case s.proto == nil:
		return ""
	case f.spec.Schema != "" && s.message != nil && f.takes(row, false) == nil:
		return s.typeName() // a given schema is never changed, so it only has to take some rows
	}
	return s.messageFor(passed, parsePin(f.spec.Hints.Previous()).message, preferred).typeName()
}

// counterparts returns the types of s that have the full names, or else the same short names.
func (s *schema) counterparts(names []string) (found []*schema) {
	for _, name := range names {
		_, short, _ := strings.CutLast("."+name, ".")
		if exact := s.messagesNamed(name); exact != nil || short == "" {
			found = append(found, exact...)
		} else if c, err := s.selectType(short); err == nil {
			found = append(found, c)
		}
	}
	return found
}

// messageNotice names an inferred message that is not the first of its file. It is "" for any other.
func (f *rowFormat) messageNotice() string {
	if f.inferred == "" || !f.reader.hasLaterMessage() {
		return ""
	}
	return fmt.Sprintf(`the sink writes %s, which is not the first message of its schema; "message" in the sink `+
		`states the choice`, f.inferred)
}

// named is like made for a spec with a message. Only a type in the newest version of the topic's subject can evolve,
// and not if it is a branch of a union.
func (f *rowFormat) named(ctx context.Context, row *codecs.Type) error {
	found, err := f.findType(ctx, f.spec)
	if err != nil {
		return err
	}
	if !found {
		return f.made(ctx, row)
	}
	if err := f.narrow(row); err != nil {
		return err
	}
	newest, err := f.library.registry.At(f.subjectName(), registry.Latest)
	if err == nil && pinOf(newest) == f.pin && f.reader.union == nil {
		return f.made(ctx, row)
	}
	return f.takes(row, false)
}

// derivedName returns the name for the type of a derived schema.
func (f *rowFormat) derivedName() (namespace, name string) {
	if f.spec.Keys {
		return "", codecs.FieldName(f.subjectName())
	}
	if f.spec.Message == "" {
		return "", codecs.FieldName(f.spec.Topic)
	}
	namespace, name, _ = strings.CutLast("."+f.spec.Message, ".")
	return strings.TrimLeft(namespace, "."), name
}

// withNamespace returns the text of a derived schema with a package or namespace, which may be "".
func withNamespace(d registry.Draft, namespace string) string {
	switch {
	case namespace == "":
		return d.Text
	case d.Type == registry.Protobuf:
		return strings.Replace(d.Text, ";\n", ";\n\npackage "+namespace+";\n", 1)
	}
	return strings.Replace(d.Text, "{", `{"namespace":"`+namespace+`",`, 1)
}
