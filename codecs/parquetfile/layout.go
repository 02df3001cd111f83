package parquetfile

import (
	"reflect"

	"github.com/parquet-go/parquet-go"
)

// node is a column of a file that is being written. All columns are optional.
type node struct {
	*Column
	// fields corresponds to Column.Fields, with nil for those that the file does not have.
	fields []*node
	leaves []*leaf // below it, or itself; for a Map the keys come first
	// defined is the definition level of a value that is not null, and repeated is the number of lists and maps around it.
	defined, repeated int
	elsewhere         bool                // see Options.Without
	seen              uint64              // the last object that had this member, see rowGroup.objects
	keys              map[string]struct{} // of the current value of a Map
}

// leaf has the values of a column without fields that have not been given to the library yet.
type leaf struct {
	index  int
	values []parquet.Value
}

func (l *leaf) add(v parquet.Value, repeated, defined int) {
	l.values = append(l.values, v.Level(repeated, defined, l.index))
}

// layout collects the leaves of a file.
type layout struct {
	leaves []*leaf
	// unordered has the paths of the columns that get no statistics. Their values may be long, and nobody compares them.
	unordered [][]string
}

func (l *layout) addLeaf() { l.leaves = append(l.leaves, &leaf{index: len(l.leaves)}) }

// add returns the node for a column, and its description for the library.
func (l *layout) add(c *Column, path []string, defined, repeated int) (*node, parquet.Node) {
	n, from := &node{Column: c, defined: defined, repeated: repeated}, len(l.leaves)
	var described parquet.Node
	switch c.Type {
	case Struct:
		described = l.addFields(n, path, func(string) bool { return false })
	case List:
		element, inside := l.add(c.Fields[0], append(path, "list", "element"), defined+2, repeated+1)
		n.fields, described = []*node{element}, parquet.List(inside)
	case Map:
		l.addLeaf()
		value, inside := l.add(c.Fields[0], append(path, "key_value", "value"), defined+2, repeated+1)
		n.fields, described = []*node{value}, parquet.Map(describe(&Column{Type: Text}), inside)
		n.keys = map[string]struct{}{}
	default:
		l.addLeaf()
		described = describe(c)
		if c.Type == JSON || c.Type == Bytes {
			l.unordered = append(l.unordered, append([]string(nil), path...))
		}
	}
	n.leaves = l.leaves[from:]
	return n, parquet.Optional(described)
}

func (l *layout) addFields(n *node, path []string, elsewhere func(name string) bool) *group {
	all := &group{}
	n.indexFields()
	n.fields = make([]*node, len(n.Fields))
	for i, f := range n.Fields {
		switch {
		case elsewhere(f.Name):
			n.fields[i] = &node{Column: f, elsewhere: true}
		case f.written():
			var described parquet.Node
			n.fields[i], described = l.add(f, append(path, f.Name), n.defined+1, n.repeated)
			all.fields = append(all.fields, groupField{described, f.Name})
		}
	}
	return all
}

// describe returns the type of a column without fields. It uses only the encodings that all readers know.
func describe(c *Column) parquet.Node {
	switch c.Type {
	case Bool:
		return parquet.Leaf(parquet.BooleanType)
	case Int:
		return parquet.Int(64)
	case Double:
		return parquet.Leaf(parquet.DoubleType)
	case Decimal:
		if c.Precision <= int32Digits {
			return parquet.Decimal(c.Scale, c.Precision, parquet.Int32Type)
		}
		if c.Precision <= int64Digits {
			return parquet.Decimal(c.Scale, c.Precision, parquet.Int64Type)
		}
		return parquet.Decimal(c.Scale, c.Precision, parquet.FixedLenByteArrayType(decimalBytes))
	case Date:
		return parquet.Date()
	case Timestamp, LocalTimestamp:
		return parquet.TimestampAdjusted(parquet.Microsecond, c.Type == Timestamp)
	case Time:
		return parquet.TimeAdjusted(parquet.Microsecond, false)
	case UUID:
		return parquet.UUID()
	case Bytes:
		return parquet.Encoded(parquet.Leaf(parquet.ByteArrayType), &parquet.Plain)
	case JSON:
		return parquet.Encoded(parquet.JSON(), &parquet.Plain)
	}
	return parquet.Encoded(parquet.String(), &parquet.RLEDictionary)
}

// group is a struct that keeps the order of its fields, which parquet.Group sorts by name.
type group struct {
	parquet.Group
	fields []parquet.Field
}

func (g *group) Fields() []parquet.Field { return g.fields }

type groupField struct {
	parquet.Node
	name string
}

func (f groupField) Name() string { return f.name }

// Value implements parquet.Field. The library calls it only to write Go values.
func (groupField) Value(reflect.Value) reflect.Value { return reflect.Value{} }
