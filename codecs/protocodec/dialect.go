package protocodec

import (
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Confluent's registry holds texts that protoc refuses. Its Java clients have long written a map as a repeated message
// with the option map_entry. It does not resolve custom options either, so the converter of Kafka Connect uses
// (confluent.field_meta) without an import.

// Flaw returns why protoc would refuse a schema that is valid only in Confluent's dialect, and nil for any other.
func (s *Schema) Flaw() error { return s.flaw }

// fromDialect is a frontEnd for Confluent's dialect. It drops all custom options, since none affects the encoding.
func fromDialect(name, text string) (protocompile.SearchResult, error) {
	handler := reporter.NewHandler(nil)
	file, err := parser.Parse(name, strings.NewReader(text), handler)
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	entries := cutMapEntryOptions(file)
	parsed, err := parser.ResultFromAST(file, true, handler)
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	d := parsed.FileDescriptorProto()
	markMapEntries(d.MessageType, func(m *descriptorpb.DescriptorProto) bool { return entries[parsed.MessageNode(m)] })
	dropCustomOptions(d.ProtoReflect())
	return protocompile.SearchResult{Proto: d}, nil
}

// cutMapEntryOptions removes the option map_entry, and returns the messages in which it was true.
func cutMapEntryOptions(file *ast.FileNode) map[ast.Node]bool {
	entries := map[ast.Node]bool{}
	_ = ast.Walk(file, &ast.SimpleVisitor{DoVisitMessageNode: func(m *ast.MessageNode) error { // it never fails
		m.Decls = slices.DeleteFunc(m.Decls, func(d ast.MessageElement) bool {
			option, ok := d.(*ast.OptionNode)
			if !ok || len(option.Name.Parts) != 1 || option.Name.Parts[0].Value() != "map_entry" {
				return false
			}
			entries[m] = option.Val.Value() == ast.Identifier("true")
			return true
		})
		return nil
	}})
	return entries
}

// markMapEntries turns the declared entries into maps. One that no map could have produced stays a message, which has
// the same encoding.
func markMapEntries(messages []*descriptorpb.DescriptorProto, declared func(*descriptorpb.DescriptorProto) bool) {
	for _, m := range messages {
		repeated := map[string]bool{} // the types of the fields that could be maps
		for _, f := range m.Field {
			name := jsonName("_"+f.GetName()) + "Entry"
			if isRepeated(f) && strings.HasSuffix("."+f.GetTypeName(), "."+name) {
				repeated[name] = true
			}
		}
		for _, entry := range m.NestedType {
			if declared(entry) && repeated[entry.GetName()] && hasKeyAndValue(entry) {
				entry.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
			}
		}
		markMapEntries(m.NestedType, declared)
	}
}

func isRepeated(f *descriptorpb.FieldDescriptorProto) bool {
	return f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED
}

// hasKeyAndValue reports whether a message has the shape of a map's entry, which the linker does not check.
func hasKeyAndValue(m *descriptorpb.DescriptorProto) bool {
	others := len(m.NestedType) + len(m.EnumType) + len(m.OneofDecl) + len(m.Extension) + len(m.ExtensionRange)
	if len(m.Field) != 2 || others > 0 {
		return false
	}
	for i, name := range []string{"key", "value"} {
		f := m.Field[i]
		optional := f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL
		if f.GetName() != name || int(f.GetNumber()) != i+1 || !optional {
			return false
		}
	}
	kind := protoreflect.Kind(m.Field[0].GetType())
	return m.Field[0].TypeName == nil &&
		kind != protoreflect.FloatKind && kind != protoreflect.DoubleKind && kind != protoreflect.BytesKind
}

// dropCustomOptions removes the options with a name in parentheses from a descriptor that has not been linked.
func dropCustomOptions(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil:
		case f.Name() == "uninterpreted_option":
			list, kept := v.List(), 0
			for i := range list.Len() {
				option := list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)
				if !slices.ContainsFunc(option.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension) {
					list.Set(kept, list.Get(i))
					kept++
				}
			}
			list.Truncate(kept)
		case f.IsList():
			for i := range v.List().Len() {
				dropCustomOptions(v.List().Get(i).Message())
			}
		default:
			dropCustomOptions(v.Message())
		}
		return true
	})
}
