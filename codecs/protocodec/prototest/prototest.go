// Package prototest makes random Protobuf schemas and records for tests. It writes and reads them with
// google.golang.org/protobuf, and uses nothing of package protocodec.
package prototest

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Sample is a random schema. Its first message has the int64 "id", and the fields "f0", "f1" and so on.
type Sample struct {
	t      testing.TB
	rand   *rand.Rand
	proto2 bool
	text   string
	root   protoreflect.MessageDescriptor
}

// New returns a schema with so many fields besides "id".
func New(t testing.TB, r *rand.Rand, fields int) *Sample {
	s := &Sample{t: t, rand: r, proto2: r.IntN(2) == 0}
	syntax, id := "proto3", "int64 id = 100;"
	if s.proto2 {
		syntax, id = "proto2", "required "+id
	}
	s.text = fmt.Sprintf("syntax = %q;\n", syntax)
	for _, file := range []string{"timestamp", "duration", "wrappers", "struct"} {
		s.text += `import "google/protobuf/` + file + `.proto"; `
	}
	s.text += fmt.Sprintf("\nmessage Root {%s%s}\nmessage A {%s}\nmessage B {%s}\nenum E {X = 0; Y = 1;}", id,
		s.fields(fields), s.fields(4), s.fields(3))
	source := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"s": s.text})}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(source)}).Compile(t.Context(), "s")
	if err != nil {
		t.Fatalf("%s: %v", s.text, err)
	}
	s.root = files[0].Messages().Get(0)
	return s
}

// Schema returns the text of the schema.
func (s *Sample) Schema() string { return s.text }

// Record returns a random record without a frame.
func (s *Sample) Record(id int64) []byte {
	m := s.message(s.root, 3)
	m.Set(s.root.Fields().ByName("id"), protoreflect.ValueOf(id))
	return s.marshal(m)
}

// Compare returns an error unless got has the message of a result of Record. Unlike proto.Equal, it compares the bits
// of floats.
func (s *Sample) Compare(got, want []byte) error {
	m, wanted := dynamicpb.NewMessage(s.root), dynamicpb.NewMessage(s.root)
	if err := proto.Unmarshal(got, m); err != nil || bytes.Equal(s.marshal(m), want) {
		return err
	}
	if err := proto.Unmarshal(want, wanted); err != nil {
		return err
	}
	return fmt.Errorf("got\n%v, want\n%v", m, wanted)
}

func (s *Sample) marshal(m proto.Message) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		s.t.Fatal(err)
	}
	return b
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// fields declares n fields, of which the last two form a oneof.
func (s *Sample) fields(n int) (text string) {
	r := s.rand
	for i := range n {
		scalar := pick(r, "bool true", "int32 -7", "sint64 7", "uint32 0", "fixed64 18446744073709551615", "float 0.1",
			"double inf", "double 2", `string "x"`, `bytes "x"`, "E Y")
		known := "google.protobuf." + pick(r, "Timestamp", "Timestamp", "Duration", "Duration", "DoubleValue", "FloatValue",
			"BytesValue", "UInt64Value", "Value", "Struct", "ListValue")
		name, byDefault, _ := strings.Cut(pick(r, scalar, scalar, known, known, pick(r, "A", "B")), " ")
		form := pick(r, "%s", "optional %s", "repeated %s", "map<"+pick(r, "string", "sint64", "bool")+", %s>")
		options := ""
		switch {
		case i == n-2:
			form = "oneof choice {%s"
		case i == n-1:
			form = "%s"
		case s.proto2 && form == "%s":
			form = "optional %s"
		}
		if s.proto2 && byDefault != "" && (i >= n-2 || form == "optional %s") {
			options = pick(r, "", " [default = "+byDefault+"]")
		}
		text += fmt.Sprintf(" "+form+" f%d = %d%s;", name, i, i+1, options)
	}
	return text + "}"
}

func (s *Sample) message(d protoreflect.MessageDescriptor, depth int) *dynamicpb.Message {
	m, fields, r := dynamicpb.NewMessage(d), d.Fields(), s.rand
	switch d.Name() {
	case "Timestamp", "Duration":
		seconds, nanos := pick(r, 0, 1, r.Int64N(6e10)), pick(r, 0, 1, 750_000, 999_999_999, r.Int32N(1e9))
		sign := pick[int32](r, 1, -1)
		if d.Name() == "Duration" {
			nanos *= sign
		}
		m.Set(fields.Get(0), protoreflect.ValueOf(seconds*int64(sign)))
		m.Set(fields.Get(1), protoreflect.ValueOf(nanos))
	case "Value": // exactly one field is set
		s.fill(m, fields.Get(r.IntN(fields.Len())), depth)
	default:
		for i := range fields.Len() {
			if depth > 0 && r.IntN(3) > 0 {
				s.fill(m, fields.Get(i), depth-1)
			}
		}
	}
	return m
}

func (s *Sample) fill(m *dynamicpb.Message, f protoreflect.FieldDescriptor, depth int) {
	for range 1 + s.rand.IntN(2) {
		switch {
		case f.IsMap():
			m.Mutable(f).Map().Set(s.value(f.MapKey(), depth).MapKey(), s.value(f.MapValue(), depth))
		case f.IsList():
			m.Mutable(f).List().Append(s.value(f, depth))
		default:
			m.Set(f, s.value(f, depth))
		}
	}
}

func (s *Sample) value(f protoreflect.FieldDescriptor, depth int) protoreflect.Value {
	r := s.rand
	bits, text := pick(r, 0, 7, 1<<63, math.MaxUint64, r.Uint64()), pick(r, "", "x", "NaN", "é\n\t\r\r\"\\[")
	float := pick(r, math.NaN(), math.Inf(1), math.Inf(-1), math.Copysign(0, -1), 2, 0.1, math.Float64frombits(bits))
	switch f.Kind() {
	case protoreflect.MessageKind:
		return protoreflect.ValueOfMessage(s.message(f.Message(), depth))
	case protoreflect.EnumKind:
		numbers := f.Enum().Values().Len()
		if !s.proto2 && f.Enum().Name() == "E" {
			numbers++ // one without a name
		}
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(r.IntN(numbers)))
	}
	return protoreflect.ValueOf(map[string]any{
		"bool": bits&1 == 1, "int32": int32(bits), "int64": int64(bits), "sint64": int64(bits), "uint32": uint32(bits),
		"uint64": bits, "fixed64": bits, "float": float32(float), "double": float, "string": text,
		"bytes": []byte(pick(r, text, "\xff\x00")),
	}[f.Kind().String()])
}
