package formats

import (
	"cmp"
	"context"
	"strings"

	"leat/codecs"
	"leat/codecs/registry"
)

// narrow selects the message of a sink's schema, and checks the result. row is nil for a pinned format.
func (f *rowFormat) narrow(row *codecs.Type) (err error) {
	spec, s := f.spec, f.reader
	infers := row != nil && spec.Hints != nil && spec.Message == "" && s.proto != nil
	if infers && f.inferred == "" && (len(s.typeNames()) > 1 || s.message == nil) {
		// A given schema is never changed, so its first message only has to take some rows.
		if spec.Schema == "" || s.message == nil || f.takes(row, false) != nil {
			if passed, err := fieldsOf(cmp.Or(spec.Passed, row)); err == nil {
				row = passed
			}
			s = s.messageFor(row, parsePin(spec.Hints.Previous()).message)
		}
		f.inferred = s.typeName()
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
	if f.spec.Message == "" {
		return "", codecs.FieldName(f.spec.Topic)
	}
	namespace, name, _ = cutLast("."+f.spec.Message, '.')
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
