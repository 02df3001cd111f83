package avrocodec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/hamba/avro/v2"

	"leat/codecs"
)

// form says which attributes the text of a schema has.
type form uint8

const (
	canonicalForm form = iota // the Parsing Canonical Form of the specification
	logicalForm               // also logical types
	fullForm                  // also defaults and aliases
)

// builder makes the text of a schema with hamba/avro. It uses only the constructors and MarshalJSON: hamba's parser has
// a global cache and refuses schemas of Java's libraries, and String takes quadratic time. A named type is defined at
// its first use.
type builder struct {
	form    form
	defined map[*node]bool
	names   map[string]bool // of the defined types
	holes   placeholders
	err     error // the first one; types that are built after it are invalid
}

func newBuilder(f form) *builder {
	return &builder{form: f, defined: map[*node]bool{}, names: map[string]bool{}}
}

// format returns the text of a parsed type.
func (f form) format(n *node) (string, error) {
	b := newBuilder(f)
	return b.text(b.parsed(n))
}

// text returns the JSON of a type that b has built.
func (b *builder) text(s avro.Schema) (string, error) {
	text := b.marshal(s)
	return string(b.holes.fill(nil, text)), b.err
}

func (b *builder) marshal(s avro.Schema) (text []byte) {
	if b.err == nil {
		text, b.err = s.(json.Marshaler).MarshalJSON()
	}
	return text
}

// checked records the error of a constructor.
func (b *builder) checked(s avro.Schema, err error) avro.Schema {
	if err != nil {
		b.err = cmp.Or(b.err, err)
		return avro.NewNullSchema()
	}
	return s
}

// parsed builds a type of a parsed schema.
func (b *builder) parsed(n *node) avro.Schema {
	if b.defined[n] || n.isProtoDuration() && b.names[n.name] {
		return b.reference(n.name)
	}
	if n.name != "" {
		b.defined[n], b.names[n.name] = true, true
	}
	switch n.kind {
	case union:
		branches := make([]avro.Schema, len(n.branches))
		for i, branch := range n.branches {
			branches[i] = b.parsed(branch)
		}
		return b.checked(avro.NewUnionSchema(branches))
	case array:
		return avro.NewArraySchema(b.parsed(n.items))
	case mapType:
		return avro.NewMapSchema(b.parsed(n.items))
	case record:
		fields := make([]*avro.Field, len(n.fields))
		for i := range n.fields {
			fields[i] = b.field(&n.fields[i], b.parsed(n.fields[i].node))
		}
		return b.record(n, fields)
	case enum:
		symbols := make([]string, len(n.symbols))
		for i, symbol := range n.symbols {
			symbols[i] = b.holes.name(symbol)
		}
		return b.definition(avro.NewEnumSchema(b.holes.name(n.name), "", symbols, b.attributes(n)))
	case fixed:
		return b.definition(avro.NewFixedSchema(b.holes.name(n.name), "", n.size, nil, b.attributes(n)))
	}
	return avro.NewPrimitiveSchema(avro.Type(n.kind.String()), nil, b.attributes(n))
}

// record builds a record with the name and the attributes of n. fields must not be nil.
func (b *builder) record(n *node, fields []*avro.Field) avro.Schema {
	construct := avro.NewRecordSchema
	if n.isError {
		construct = avro.NewErrorRecordSchema
	}
	return b.definition(construct(b.holes.name(n.name), "", fields, b.attributes(n)))
}

// field builds a field with the name and the attributes of f.
func (b *builder) field(f *field, of avro.Schema) *avro.Field {
	props := b.resolutionProps(f.hasDefault || f.unfit != nil, f.written, f.aliases)
	built, err := avro.NewField(b.holes.name(f.name), of, avro.WithProps(props))
	b.err = cmp.Or(b.err, err)
	return built
}

// reference builds the use of a type that is already defined.
func (b *builder) reference(name string) avro.Schema { return b.bareName(b.holes.name(name)) }

func (b *builder) bareName(name string) avro.Schema {
	named, err := avro.NewRecordSchema(name, "", nil)
	return b.checked(avro.NewRefSchema(named), err)
}

// definition marshals a named type, and returns a placeholder for it. hamba would copy its text once for each type
// around it, and references can nest thousands of types.
func (b *builder) definition(s avro.Schema, err error) avro.Schema {
	text := b.marshal(b.checked(s, err))
	if b.form == fullForm && b.err == nil {
		text = typeBeforeName(text)
	}
	return b.bareName(b.holes.add(content{text: text, nested: true}))
}

// attributes returns those of a type that the canonical form omits. Logical types are plain properties, because hamba
// would omit a scale of 0.
func (b *builder) attributes(n *node) avro.SchemaOption {
	props := b.resolutionProps(n.hasElse, n.symbolElse, n.aliases)
	if n.meant != "" && b.form >= logicalForm {
		props["logicalType"] = n.meant
		if n.logical == decimal {
			props["precision"], props["scale"] = n.digits, n.scale
		}
	}
	return avro.WithProps(props)
}

// resolutionProps returns the properties for a default and for aliases, which are copied verbatim. hamba would write a
// default of bytes in base64, and refuse one that does not fit the first branch of a union.
func (b *builder) resolutionProps(hasDefault bool, value any, aliases []string) map[string]any {
	props := map[string]any{}
	set := func(name string, text []byte, err error) {
		b.err = cmp.Or(b.err, err)
		key := b.holes.add(content{text: codecs.AppendJSONString(nil, name)})
		props[key] = b.holes.add(content{text: text})
	}
	if b.form == fullForm && hasDefault {
		text, err := json.Marshal(value)
		set("default", text, err)
	}
	if b.form == fullForm && len(aliases) > 0 {
		text, err := codecs.MarshalJSON(aliases)
		set("aliases", text, err)
	}
	return props
}

// typeBeforeName swaps the first two members of a definition. Registered texts are compared by users' tools, so
// generated ones keep this order.
func typeBeforeName(definition []byte) []byte {
	parts := bytes.SplitN(definition[1:], []byte{','}, 3)
	return fmt.Appendf(nil, "{%s,%s,%s", parts[1], parts[0], parts[2])
}
