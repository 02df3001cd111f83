package protocodec

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/protoutil"
	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"leat/codecs"
)

// serializedName is the name of the file in descriptors for clients. The Confluent Schema Registry uses the same name.
const serializedName = "default"

// Serialized returns the FileDescriptorProto of the schema in base64. Clients of the Confluent Schema Registry exchange
// schemas in this format.
func (s *Schema) Serialized() (string, error) {
	d := proto.CloneOf(protoutil.ProtoFromFileDescriptor(s.file))
	d.Name, d.SourceCodeInfo = proto.String(serializedName), nil
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(d)
	if err != nil {
		return "", fmt.Errorf("write the descriptor of the Protobuf schema: %w", err)
	}
	return base64.StdEncoding.EncodeToString(b), nil
}

// SchemaText returns the text of a .proto file. If text is a FileDescriptorProto in base64, it is converted. Any other
// text is returned unchanged.
func SchemaText(ctx context.Context, text string, references []codecs.NamedSchema) (string, error) {
	raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil || len(raw) == 0 {
		return text, nil
	}
	d := &descriptorpb.FileDescriptorProto{}
	if err := proto.Unmarshal(raw, d); err != nil {
		return "", &SchemaError{File: mainFile, Reason: "the base64 text is not a FileDescriptorProto"}
	}
	d.Name, d.SourceCodeInfo = proto.String(mainFile), nil
	if err := measureDescriptor(d); err != nil {
		return "", err
	}
	texts, err := checkTexts(importsOf(d), references)
	if err != nil {
		return "", err
	}
	given, written, err := link(ctx, d, texts)
	if err != nil {
		return "", err
	}
	again, err := ParseSchema(ctx, written, references)
	if err != nil {
		return "", fmt.Errorf("write the descriptor as a .proto file: %w", err)
	}
	want, err := normal(given)
	if err != nil {
		return "", err
	}
	if got, err := again.Normal(); err != nil || got != want {
		return "", errors.Join(&SchemaError{File: mainFile, Reason: "the descriptor cannot be expressed as a " +
			".proto file"}, err)
	}
	return written, nil
}

// importsOf returns the text of a .proto file that has only the imports of a descriptor.
func importsOf(d *descriptorpb.FileDescriptorProto) string {
	var b strings.Builder
	for _, name := range d.Dependency {
		fmt.Fprintf(&b, "import %q;\n", name)
	}
	return b.String()
}

// link validates a descriptor against its imports, which are those of the main file in texts. It returns the descriptor
// with the full names of types and with parsed options, and its text. The compiler cannot be used for this, because it
// does not validate descriptors.
func link(ctx context.Context, d *descriptorpb.FileDescriptorProto,
	texts map[string]string) (given *descriptorpb.FileDescriptorProto, text string, err error) {
	imports, err := new(Compiler).compile(ctx, texts)
	if err != nil {
		return nil, "", err
	}
	d.SourceCodeInfo = &descriptorpb.SourceCodeInfo{}
	for i, m := range d.MessageType {
		locate(d.SourceCodeInfo, m, []int32{4, int32(i)})
	}
	file, err := protodesc.NewFile(d, visible(imports.file))
	if err != nil {
		return nil, "", &SchemaError{File: mainFile, Reason: oneLine(err.Error())}
	}
	printer := protoprint.Printer{Compact: true, ForceFullyQualifiedNames: true}
	if text, err = printer.PrintProtoToString(file); err != nil {
		return nil, "", fmt.Errorf("write the descriptor as a .proto file: %w", err)
	}
	if d.Edition == nil { // for editions, the result would have other field types instead of the features
		d = protodesc.ToFileDescriptorProto(file)
	}
	given, err = withOptions(d, file)
	return given, text, err
}

// locate adds source positions for the messages inside m, and for the fields that declare them as a map or a group, in
// the order of the messages. The printer uses this order, which must not change, because records refer to a message by
// its position.
func locate(info *descriptorpb.SourceCodeInfo, m *descriptorpb.DescriptorProto, path []int32) {
	const fields, messages = 2, 3 // field numbers in DescriptorProto
	add := func(line int, kind, place int) {
		info.Location = append(info.Location, &descriptorpb.SourceCodeInfo_Location{
			Path: append(slices.Clip(path), int32(kind), int32(place)), Span: []int32{int32(line), 0, 1},
		})
	}
	for i, inside := range m.NestedType {
		add(i+1, messages, i)
		locate(info, inside, append(slices.Clip(path), messages, int32(i)))
		for k, f := range m.Field {
			if strings.HasSuffix(f.GetTypeName(), "."+inside.GetName()) &&
				(inside.GetOptions().GetMapEntry() || f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP) {
				add(i+1, fields, k)
			}
		}
	}
}

// visible returns a file and all files whose types it may use.
func visible(file protoreflect.FileDescriptor) *protoregistry.Files {
	files := &protoregistry.Files{}
	var add func(file protoreflect.FileDescriptor, all bool)
	add = func(file protoreflect.FileDescriptor, all bool) {
		if files.RegisterFile(file) != nil { // it is already registered
			return
		}
		for i := range file.Imports().Len() {
			if one := file.Imports().Get(i); all || one.IsPublic {
				add(one.FileDescriptor, false)
			}
		}
	}
	add(file, true)
	return files
}

// withOptions returns the descriptor of a file with parsed options, including the custom options that its imports
// define. Undefined options are removed.
func withOptions(d *descriptorpb.FileDescriptorProto,
	file protoreflect.FileDescriptor) (*descriptorpb.FileDescriptorProto, error) {
	b, err := proto.Marshal(d)
	if err != nil {
		return nil, fmt.Errorf("write the descriptor of the Protobuf schema: %w", err)
	}
	read := &descriptorpb.FileDescriptorProto{}
	if err := (proto.UnmarshalOptions{DiscardUnknown: true, Resolver: dynamicpb.NewTypes(visible(file))}).Unmarshal(b,
		read); err != nil {
		return nil, &SchemaError{File: mainFile, Reason: oneLine(err.Error())}
	}
	return read, nil
}

// measureDescriptor checks a descriptor before it is linked. It checks the limits that measure checks for text, and the
// positions of public and weak imports, because the linker does not check all of them.
func measureDescriptor(d *descriptorpb.FileDescriptorProto) error {
	m := descriptorSize{}
	for _, place := range slices.Concat(d.PublicDependency, d.WeakDependency) {
		if place < 0 || int(place) >= len(d.Dependency) {
			m.reason = fmt.Sprintf("the descriptor has no import %d", place)
		}
	}
	m.names(len(d.GetPackage()), len(d.EnumType), len(d.Extension), len(d.Service))
	for _, inside := range d.MessageType {
		m.message(inside, len(d.GetPackage()), 1)
	}
	for _, e := range d.EnumType {
		m.enum(e, len(d.GetPackage()))
	}
	if m.reason != "" {
		return &SchemaError{File: mainFile, Reason: m.reason}
	}
	return nil
}

// descriptorSize adds up the lengths of the full names of all elements in a descriptor.
type descriptorSize struct {
	expanded, choices int
	reason            string
}

// names adds elements whose full names begin with a prefix of the given length.
func (m *descriptorSize) names(prefix int, elements ...int) {
	for _, n := range elements {
		m.expanded += n * (prefix + 1)
	}
	if m.expanded > MaxExpandedBytes {
		m.reason = fmt.Sprintf("names that are more than %d bytes when written out", MaxExpandedBytes)
	}
}

func (m *descriptorSize) enum(e *descriptorpb.EnumDescriptorProto, prefix int) {
	m.names(prefix+len(e.GetName()), len(e.Value))
}

func (m *descriptorSize) message(d *descriptorpb.DescriptorProto, prefix, depth int) {
	prefix += 1 + len(d.GetName())
	m.names(prefix, len(d.Field), len(d.OneofDecl), len(d.EnumType), len(d.Extension), len(d.NestedType))
	m.choices += len(d.OneofDecl)
	switch {
	case depth > MaxSchemaDepth:
		m.reason = fmt.Sprintf("messages nested more than %d deep", MaxSchemaDepth)
	case prefix > MaxNameBytes:
		m.reason = fmt.Sprintf("a name of more than %d bytes", MaxNameBytes)
	case m.choices > MaxChoices:
		m.reason = fmt.Sprintf("more than %d oneofs and optional fields", MaxChoices)
	}
	for _, inside := range d.NestedType {
		if m.reason != "" {
			return
		}
		m.message(inside, prefix, depth+1)
	}
	for _, e := range d.EnumType {
		m.enum(e, prefix)
	}
}
