package protocodec

import (
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
)

// SchemaOf returns the text of a proto3 file whose first message describes rows of a type. The result depends only on
// the arguments. Whole numbers become int64, or uint64 if they may be greater than 2^63-1, and other numbers double.
// Values that may be null become optional, except for lists and maps, which are empty instead. Objects become maps or
// messages, which are named after their paths.
//
// The error says which member has an unknown type, or a type that Protobuf cannot represent.
func SchemaOf(name string, row *codecs.Type) (string, *codecs.MemberError) {
	return schemaOf(name, row, false)
}

func schemaOf(name string, row *codecs.Type, typed bool) (string, *codecs.MemberError) {
	if row.Fields == nil {
		return "", &codecs.MemberError{Reason: "its fields are not known", Unknown: true}
	}
	d := deriver{typed: typed, names: map[string]bool{"google": typed, "confluent": typed}} // packages of imports
	if _, err := d.message(row, name); err != nil {
		return "", err
	}
	return "syntax = \"proto3\";\n\n" + d.importLines() + strings.Join(d.texts, "\n"), nil
}

// deriver writes message types.
type deriver struct {
	names    map[string]bool              // names that are in use
	messages map[*codecs.TypeField]string // names of the written messages
	texts    []string                     // definitions of the messages, in the order of the file

	typed   bool                    // see TypedSchemaOf
	enums   map[*codecs.Enum]string // results of enum
	imports []string
	scope   string // "." if other names in the file may hide the packages of the imports
}

// freeName returns name, with a number if it is in use.
func (d *deriver) freeName(name string) string {
	free := name
	for n := 2; d.names[free]; n++ {
		free = name + strconv.Itoa(n)
	}
	return free
}

// message returns the name of the message for a type. It writes its definition if there is none yet.
func (d *deriver) message(t *codecs.Type, name string) (string, *codecs.MemberError) {
	short := d.freeName(name)
	if len(t.Fields) > 0 {
		if known := d.messages[&t.Fields[0]]; known != "" {
			return known, nil
		}
		if d.messages == nil {
			d.messages = map[*codecs.TypeField]string{}
		}
		d.messages[&t.Fields[0]] = short
	}
	d.names[short] = true
	place := len(d.texts)
	d.texts = append(d.texts, "")
	lines := []string{"message " + short + " {"}
	camel := map[string]string{}
	numbers := fieldNumbers{next: 1}
	for _, m := range t.Fields {
		line, err := d.field(m, name)
		if other := camel[jsonName(m.Name)]; err == nil && other != "" {
			err = wrong("it has the same JSON name in Protobuf as %q", other)
		}
		if err != nil {
			return "", err.Within(codecs.Step{Member: m.Name})
		}
		camel[jsonName(m.Name)] = m.Name
		lines = append(lines, fmt.Sprintf("  %s %s = %d;", line, m.Name, numbers.take()))
	}
	d.texts[place] = strings.Join(append(lines, "}\n"), "\n")
	return short, nil
}

// jsonName returns the name of a field in the JSON mapping of Protobuf, which must be unique in a message. It has no
// underscores, and the lower-case letters after them are replaced by upper-case letters.
func jsonName(name string) string {
	var b []byte
	for i := range len(name) {
		switch c := name[i]; {
		case c == '_':
		case i > 0 && name[i-1] == '_' && 'a' <= c && c <= 'z':
			b = append(b, c-'a'+'A')
		default:
			b = append(b, c)
		}
	}
	return string(b)
}

// field returns the type of a field with its label, such as "repeated int64" or "optional string".
func (d *deriver) field(m codecs.TypeField, name string) (string, *codecs.MemberError) {
	t := m.Type
	name += "_" + m.Name
	if !t.Known() {
		return "", &codecs.MemberError{Reason: "its type is not known", Unknown: true}
	}
	switch values := t.Kinds.Values(); {
	case values == codecs.Kinds(codecs.Array):
		text, err := d.inside(t.Items, name)
		if err != nil {
			return "", err.Within(codecs.Step{IsIndex: true})
		}
		return "repeated " + text, nil
	case values == codecs.Kinds(codecs.Object) && t.Fields == nil:
		text, err := d.inside(t.Values, name)
		return "map<string, " + text + ">", err
	}
	text, err := d.one(t, name)
	if t.Kinds.Nullable() && !t.Kinds.Has(codecs.Object) {
		text = "optional " + text
	}
	return text, err
}

// inside returns the type of the values in a list or map.
func (d *deriver) inside(t *codecs.Type, name string) (string, *codecs.MemberError) {
	switch values := t.Kinds.Values(); {
	case !t.Known():
		return "", &codecs.MemberError{Reason: "its type is not known", Unknown: true}
	case t.Kinds.Nullable():
		return "", wrong("it may be null, which Protobuf does not allow in lists and maps")
	case values.Has(codecs.Array), values.Has(codecs.Object) && t.Fields == nil:
		return "", wrong("Protobuf does not allow a list or map directly inside a list or map")
	}
	return d.one(t, name)
}

// one returns the type of a single value.
func (d *deriver) one(t *codecs.Type, name string) (string, *codecs.MemberError) {
	if kept := d.kept(t, name); kept != "" {
		return kept, nil
	}
	values := t.Kinds.Values()
	if values.Has(codecs.Float) || values.Has(codecs.Decimal) {
		values = values&^(codecs.AnyInt|codecs.Kinds(codecs.Decimal)) | codecs.Kinds(codecs.Float)
	}
	switch values {
	case codecs.Kinds(codecs.Object):
		return d.message(t, name)
	case codecs.Kinds(codecs.Bool):
		return "bool", nil
	case codecs.Kinds(codecs.Int):
		return "int64", nil
	case codecs.AnyInt:
		return "uint64", nil
	case codecs.Kinds(codecs.Float):
		return "double", nil
	case codecs.Kinds(codecs.String):
		return "string", nil
	case codecs.Kinds(codecs.Bytes):
		return "bytes", nil
	case 0:
		return "", wrong("it is always null, for which Protobuf has no type")
	}
	return "", wrong("it may be %s, for which Protobuf has no type", values)
}

// fieldNumbers assigns the numbers of new fields.
type fieldNumbers struct{ next int }

// numbersOf returns the numbers above all that a message type uses or reserves. Ranges up to the last number do not
// count, as there are free numbers below them.
func numbersOf(m protoreflect.MessageDescriptor) fieldNumbers {
	n := fieldNumbers{next: 1}
	for i := range m.Fields().Len() {
		n.next = max(n.next, int(m.Fields().Get(i).Number())+1)
	}
	for _, ranges := range [...]protoreflect.FieldRanges{m.ReservedRanges(), m.ExtensionRanges()} {
		for i := range ranges.Len() {
			if end := int(ranges.Get(i)[1]); end <= lastNumber {
				n.next = max(n.next, end)
			}
		}
	}
	return n
}

const (
	lastNumber = 1<<29 - 1 // of a field
	// Protobuf keeps the numbers from firstOwnNumber to lastOwnNumber for itself.
	firstOwnNumber = 19000
	lastOwnNumber  = 19999
)

// take returns the next number.
func (n *fieldNumbers) take() int {
	if n.next >= firstOwnNumber && n.next <= lastOwnNumber {
		n.next = lastOwnNumber + 1
	}
	n.next++
	return n.next - 1
}
