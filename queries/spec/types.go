package spec

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/internal/suggest"
)

// scalarTypes has the types that a spec can name. The names are those of the columns of a source.
var scalarTypes = map[string]codecs.Type{
	"bool":            {Kinds: codecs.Kinds(codecs.Bool)},
	"int":             {Kinds: codecs.Kinds(codecs.Int)},
	"float":           {Kinds: codecs.Kinds(codecs.Float)},
	"decimal":         {Kinds: codecs.Kinds(codecs.Decimal)},
	"text":            {Kinds: codecs.Kinds(codecs.String)},
	"string":          {Kinds: codecs.Kinds(codecs.String)},
	"bytes":           {Kinds: codecs.Kinds(codecs.Bytes)},
	"date":            {Kinds: timeKinds, Logical: codecs.LogicalDate},
	"timestamp":       {Kinds: timeKinds, Logical: codecs.LogicalTimestamp},
	"local_timestamp": {Kinds: timeKinds, Logical: codecs.LogicalLocalTimestamp},
	"time":            {Kinds: timeKinds, Logical: codecs.LogicalTime},
	"uuid":            {Kinds: codecs.Kinds(codecs.String), Logical: codecs.LogicalUUID},
	"json":            {Kinds: codecs.AnyKind, Logical: codecs.LogicalJSON},
}

var (
	timeKinds     = codecs.Kinds(codecs.Int, codecs.String)
	decimalDigits = regexp.MustCompile(`^decimal\( *(\d{1,3}) *, *(\d{1,3}) *\)$`)
	// otherTypeNames has the names that SQL and Parquet have for these types.
	otherTypeNames = map[string]string{
		"boolean": "bool", "integer": "int", "bigint": "int", "int64": "int", "long": "int", "double": "float",
		"float64": "float", "real": "float", "number": "float", "numeric": "decimal", "varchar": "text",
	}
)

const maxDeclaredDigits = 38

// Type reads the declaration of a type: a name such as "int" or "decimal(10,2)", ["int"] for an array, {"x": "int"} for
// an object, or {"*": "int"} for an object with any members. After a problem, the result is the unknown type.
func (p *Reader) Type(n *Node) *codecs.Type {
	switch {
	case n.Kind == codecs.String:
		return p.scalarType(n)
	case n.Kind == codecs.Array && len(n.Children) == 1:
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: p.Type(n.Children[0])}
	case n.Kind == codecs.Object && len(n.Children) == 1 && n.Children[0].Name == "*":
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Values: p.Type(n.Children[0])}
	case n.Kind == codecs.Object && len(n.Children) > 0:
		t := &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}
		for _, m := range n.Children {
			t.Fields = append(t.Fields, codecs.TypeField{Name: m.Name, Type: p.Type(m)})
		}
		return t
	}
	p.Invalid(n, `a type must be a name like "float", an array with one type like ["text"], or an object like {"x": `+
		`"int"}`)
	return codecs.UnknownType()
}

func (p *Reader) scalarType(n *Node) *codecs.Type {
	name := strings.ToLower(n.Value.Str)
	if t, known := scalarTypes[name]; known {
		return &t
	}
	t := scalarTypes["decimal"]
	if digits := decimalDigits.FindStringSubmatch(name); digits != nil {
		t.Precision, _ = strconv.Atoi(digits[1])
		t.Scale, _ = strconv.Atoi(digits[2])
	}
	switch {
	case t.Precision >= max(1, t.Scale) && t.Precision <= maxDeclaredDigits:
		return &t
	case strings.HasPrefix(name, "decimal("):
		p.Invalid(n, `"decimal(10,2)" has 10 digits, of which 2 are after the point; a decimal has from 1 to %d digits`,
			maxDeclaredDigits)
	case otherTypeNames[name] != "":
		p.Invalid(n, "unknown type %q, did you mean %q?", n.Value.Str, otherTypeNames[name])
	default:
		p.Invalid(n, "unknown type %s%s", codecs.Excerpt(n.Value.Str),
			suggest.OneOf(name, slices.Sorted(maps.Keys(scalarTypes))))
	}
	return codecs.UnknownType()
}
