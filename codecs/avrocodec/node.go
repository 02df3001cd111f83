package avrocodec

import (
	"fmt"

	"leat/codecs"
)

// kind is an Avro type, without the details of named and nested types. The numbers are stored, see asBranch.
type kind uint8

const (
	null kind = iota
	boolean
	intType
	long
	float
	double
	bytesType
	stringType
	record
	enum
	array
	mapType
	union
	fixed
)

var kindNames = [...]string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string", "record", "enum", "array", "map", "union",
	"fixed",
}

func (k kind) String() string { return kindNames[k] }

// primitive returns the kind for the name of a primitive type.
func primitive(name string) (kind, bool) {
	for k := null; k <= stringType; k++ {
		if kindNames[k] == name {
			return k, true
		}
	}
	return 0, false
}

// logical is a logical type. As the specification requires, logical types that are unknown or do not fit the underlying
// type are ignored: they are none.
type logical uint8

const (
	none logical = iota
	decimal
	uuid
	date
	timeMillis
	timeMicros
	timestampMillis // and local-timestamp-millis
	timestampMicros
	timestampNanos
	duration
)

var logicalNames = [...]string{
	"", "decimal", "uuid", "date", "time-millis", "time-micros", "timestamp-millis", "timestamp-micros", "timestamp-nanos",
	"duration",
}

func (l logical) String() string { return logicalNames[l] }

// The limits for decimals: about the range of a float64. 308 digits fit in 128 bytes.
const (
	maxPrecision    = 308
	maxDecimalBytes = 128
)

// node is a type of a schema. The nodes of a recursive schema form cycles. Immutable
// once the schema is parsed.
type node struct {
	kind    kind
	logical logical
	meant   string // the name of the logical type in the schema
	isError bool   // a record that is declared as an error; this only affects the canonical form

	connect *codecs.ConnectType // only in schemas from ParseExact

	name    string          // full name of a record, enum or fixed
	aliases []string        // full names
	also    map[string]bool // the aliases without their namespaces

	fields     []field  // of a record
	symbols    []string // of an enum
	symbolElse string   // an enum's default
	hasElse    bool
	items      *node   // of an array, the values of a map
	branches   []*node // of a union
	size       int     // of a fixed
	scale      int     // of a decimal
	digits     int     // a decimal's precision
}

// field is a field of a record.
type field struct {
	name       string
	aliases    []string
	node       *node
	hasDefault bool
	written    any    // the default as decoded from the schema's JSON, with json.Number
	binary     []byte // the default as an encoded value of node
	unfit      error  // why the default in the schema does not fit node; nil if it fits or there is none
}

// withoutDefault returns a text that says that the field has no default, or why its default is unusable.
func (f *field) withoutDefault() string {
	if f.unfit != nil {
		return fmt.Sprintf("its default does not fit: %v", f.unfit)
	}
	return "the field has no default"
}

// typeName returns the name that identifies the type as a branch of a union: the full name of a named type, else the
// kind.
func (n *node) typeName() string {
	if n.name != "" {
		return n.name
	}
	return n.kind.String()
}

// child returns the field with the given name, nil if there is none.
func (n *node) child(name string) *field {
	for i := range n.fields {
		if n.fields[i].name == name {
			return &n.fields[i]
		}
	}
	return nil
}

// nests reports whether values of n can contain other values.
func (n *node) nests() bool {
	return n.kind == record || n.kind == array || n.kind == mapType || n.kind == union
}

// children returns the types directly inside n.
func (n *node) children() []*node {
	switch n.kind {
	case record:
		inside := make([]*node, len(n.fields))
		for i := range n.fields {
			inside[i] = n.fields[i].node
		}
		return inside
	case array, mapType:
		return []*node{n.items}
	case union:
		return n.branches
	}
	return nil
}

// expandedSize returns the number of types in n if every use of a named type is counted separately, except recursive
// uses. It stops counting at MaxExpandedTypes+1.
func expandedSize(n *node) int { return expansion(n, map[*node]int{}) }

func expansion(n *node, sizes map[*node]int) int {
	if size, known := sizes[n]; known {
		return size
	}
	sizes[n] = 1
	size := 1
	for _, c := range n.children() {
		size = min(size+expansion(c, sizes), MaxExpandedTypes+1)
	}
	sizes[n] = size
	return size
}
