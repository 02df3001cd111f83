package expr

import (
	"slices"

	"github.com/expr-lang/expr/ast"

	"leat/codecs"
	"leat/dataflow"
)

// header("name") is represented by a path that consists of headerStep and the name, and an attribute by a step of its
// own, so that neither can hide a field.

// headerStep is the first step of the path of a header within a record. No path that a user writes begins with an
// index.
var headerStep = codecs.Step{Index: -2, IsIndex: true}

const header = "header"

// attributes are what every record has once, which is written like a call.
var attributes = []attribute{
	{name: "offset", step: codecs.Step{Index: -4, IsIndex: true}, of: dataflow.Offset, values: integer},
	{name: "partition", step: codecs.Step{Index: -5, IsIndex: true}, of: dataflow.Partition, values: integer},
	{name: "key", step: keyStep, of: dataflow.RecordKey, values: optionalText},
	{name: "decoded_key", step: decodedKeyStep, of: dataflow.DecodedKey, values: codecs.UnknownType()},
	{name: "all headers", step: allHeadersStep, of: dataflow.AllHeaders, values: optionalText}, // only for sinks
	{name: "append_time", step: codecs.Step{Index: -20, IsIndex: true}, of: dataflow.AppendTime, values: InstantType()},
	{name: "produce_time", step: codecs.Step{Index: -21, IsIndex: true}, of: dataflow.ProduceTime, values: InstantType()},
}

// ProduceTimePath returns the path of produce_time() within a record.
func ProduceTimePath() codecs.Path {
	return codecs.NewPath(attributeFor(func(a attribute) bool { return a.of == dataflow.ProduceTime }).step)
}

type attribute struct {
	name   string
	step   codecs.Step // first step of its path within a record
	of     dataflow.Meta
	values *codecs.Type
}

var integer, optionalText = codecs.ScalarType(KindInt.Set()), codecs.ScalarType((KindText | KindNull).Set())

// attributeAt returns the attribute with a step, nil for other steps.
func attributeAt(step codecs.Step) *attribute {
	return attributeFor(func(a attribute) bool { return a.step == step })
}

func attributeFor(is func(attribute) bool) *attribute {
	if i := slices.IndexFunc(attributes, is); i >= 0 {
		return &attributes[i]
	}
	return nil
}

// MetaBase is the index of the first column of Fields.Meta as long as the number of fields is not final, see Place.
const MetaBase = 1 << 20

// IsMeta reports whether a path refers to a header, a time or an attribute of a record.
func IsMeta(path codecs.Path) bool { return isTime(path) || MetaKinds(path) != 0 }

// metaType returns the type of a header or an attribute of a record, nil for other paths.
func metaType(path codecs.Path) *codecs.Type {
	for _, step := range path.Steps() {
		if step == headerStep || isRecordType(step) {
			return optionalText
		}
		if a := attributeAt(step); a != nil {
			return a.values
		}
	}
	return nil
}

// MetaKinds returns the kinds of a header or an attribute of a record, 0 for other paths.
func MetaKinds(path codecs.Path) Kinds {
	if t := metaType(path); t != nil {
		return KindsOf(t.Kinds)
	}
	return 0
}

// Place returns the final index of a column. The columns of Fields.Meta come after those of the fields.
func (f *Fields) Place(col int) int {
	if col < MetaBase {
		return col
	}
	return len(f.Paths) + col - MetaBase
}

// MetaText returns the expression for a metadata column as users write it.
func MetaText(m dataflow.MetaColumn) string {
	switch {
	case m.Of == dataflow.OfHeader:
		return FieldText(codecs.NewPath(headerStep, codecs.Step{Member: m.Header}))
	case m.Bare && m.Of == dataflow.AppendTime:
		return FieldText(appendTime)
	case m.Bare:
		return FieldText(produceTime)
	}
	return FieldText(codecs.NewPath(attributeFor(func(a attribute) bool { return a.of == m.Of }).step))
}

// meta returns the column of a path for which IsMeta holds.
func (f *Fields) meta(path codecs.Path) (col int, err error) {
	m, last := dataflow.MetaColumn{Field: -1}, path.Steps()[len(path.Steps())-1]
	switch a := attributeAt(last); {
	case a != nil:
		m.Of = a.of
	case !isTime(path):
		m.Of, m.Header = dataflow.OfHeader, last.Member
	default:
		if kinds, possible := f.ownTime(path); possible {
			m.Field, err = f.field(path)
			if err != nil || kinds != KindAny {
				return m.Field, err // the schema has a field of that name
			}
		}
		m.Of, m.Bare = f.bareTime(path, m.Field >= 0), true
	}
	i := slices.Index(f.Meta, m)
	if i < 0 {
		if len(f.Meta) == MaxFields {
			return 0, ErrTooManyFields
		}
		i, f.Meta = len(f.Meta), append(f.Meta, m)
	}
	return MetaBase + i, nil
}

// headerSteps returns the path of header("name"), or of left.header("name") after a join; also that of an attribute.
func (w *walker) headerSteps(n *ast.CallNode, depth int) (steps []codecs.Step, ok bool) {
	name, args, plain := calledFunction(n)
	if member, is := n.Callee.(*ast.MemberNode); is {
		property, _ := member.Property.(*ast.StringNode)
		name, args = nameOf(property), n.Arguments
		steps, plain = w.steps(member.Node, depth+1)
	}
	if a := attributeFor(func(a attribute) bool { return a.name == name }); a != nil {
		return append(steps, a.step), plain && len(args) == 0
	}
	if name == recordType {
		return append(steps, codecs.RecordType.Steps()...), plain && len(args) == 0
	}
	if step, ok := changeFunctions[name]; ok {
		return append(steps, step), plain && len(args) == 0
	}
	if !plain || name != header || len(args) != 1 {
		return nil, false
	}
	text, ok := args[0].(*ast.StringNode)
	return append(steps, headerStep, codecs.Step{Member: nameOf(text)}), ok && text.Value != ""
}

// PathText returns the text of a path, which may lead to a header or an attribute.
func PathText(path codecs.Path) string {
	if IsMeta(path) {
		return FieldText(path)
	}
	return path.String()
}
