package protocodec

import (
	"bytes"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"leat/codecs"
)

const (
	extendedFile = `syntax = "proto2"; package base;
		import "google/protobuf/any.proto"; import "google/protobuf/wrappers.proto";
		message Trip {
			optional int32 id = 1; optional google.protobuf.Any load = 2; repeated google.protobuf.Any more = 3;
			message Stop {}
			extensions 100 to max;
		}
		message Box { optional int32 kg = 1; optional string value = 2; message Lid {} }
		extend Trip { optional int32 cars = 100 [default = 4]; }`
	extendingFile = `syntax = "proto2"; package city; import "base.proto";
		message Train { optional string line = 1; message Lid {} extend base.Trip { optional Train train = 9000; } }
		message Bus { message Lid {} message Train {} message Seat {} }
		extend base.Trip { repeated sint32 delays = 101; optional string id = 102; }`
)

func extendingSchema(t *testing.T) *Schema {
	t.Helper()
	s, err := ParseSchema(t.Context(), extendingFile, []codecs.NamedSchema{{Name: "base.proto", Text: extendedFile}})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestShortMessageNames(t *testing.T) {
	s := extendingSchema(t)
	for name, want := range map[string]string{
		"Train": "city.Train", "Bus.Train": "city.Bus.Train", "Seat": "city.Bus.Seat", ".city.Bus": "city.Bus",
		"Stop": "base.Trip.Stop", "Box.Lid": "base.Box.Lid", "base.Trip": "base.Trip",
		"Lid": `the name "Lid" is ambiguous: write one of city.Train.Lid, city.Bus.Lid`,
		"eat": `the Protobuf schema has no message "eat"`, "Any": `the Protobuf schema has no message "Any"`,
	} {
		if m, err := s.Message(name); err == nil && m.Name() != want || err != nil && !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %v, %v, want %s", name, m, err, want)
		}
	}
}

// referenceJSON converts between ProtoJSON and records with the reference library.
func referenceJSON(t *testing.T, s *Schema, m *Message, row string, record []byte) (ofRow, ofRecord string) {
	t.Helper()
	var known protoregistry.Types
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(row, err)
		}
	}
	for _, d := range s.declarations().messages {
		must(known.RegisterMessage(dynamicpb.NewMessageType(d)))
	}
	for _, x := range s.declarations().extensions[m.descriptor.FullName()] {
		must(known.RegisterExtension(dynamicpb.NewExtensionType(x)))
	}
	a, b := dynamicpb.NewMessage(m.descriptor), dynamicpb.NewMessage(m.descriptor)
	must(protojson.UnmarshalOptions{Resolver: &known}.Unmarshal([]byte(row), a))
	must(proto.UnmarshalOptions{Resolver: &known}.Unmarshal(record, b))
	format := protojson.MarshalOptions{Resolver: &known}.Format
	return format(a), format(b)
}

func TestExtensionsAndAny(t *testing.T) {
	s := extendingSchema(t)
	const box = `{"@type":"x/base.Box","kg":7,"value":"v"}`
	nested := func(levels int) string {
		return `{` + strings.Repeat(`"load":{"@type":"x/base.Trip",`, levels) + `"id":1` + strings.Repeat("}", levels+1)
	}
	for _, c := range []struct {
		expansion       Expansion
		row, path, want string
	}{
		{Plain, `{"id":1,"[base.cars]":2}`, "", `{"id":1,"more":[]}`},
		{Extended, `{"id":1}`, "", `{"id":1,"more":[]}`},
		{Extended, `{"id":1}`, "cars", `4`},
		{Extended, `{"[city.delays]":[-1,2]}`, "delays[0]", `-1`},
		{Extended, `{"id":1,"[city.id]":"a"}`, "", `{"id":1,"more":[],"city_id":"a"}`},
		{Extended, `{"[city.Train.train]":{"line":"Q"}}`, "train.line", `"Q"`},
		{Extended, `{"load":` + box + `}`, "load", `{"type_url":"x/base.Box","value":"CAcSAXY="}`},
		{Unpacked, `{"load":` + box + `}`, "load", `{"type_url":"x/base.Box","value":"CAcSAXY=","kg":7,"@value":"v"}`},
		{Unpacked, `{"load":` + box + `}`, "load.value", `"CAcSAXY="`},
		{Unpacked, `{"load":` + box + `}`, "load.line", `null`},
		{Unpacked, `{"more":[` + box + `]}`, "more[0].kg", `7`},
		{Unpacked, `{"load":{"@type":"x/city.Bus"}}`, "load", `{"type_url":"x/city.Bus","value":""}`},
		{Unpacked, `{"load":{"@type":"x/google.protobuf.Int32Value","value":3}}`, `load["@value"]`, `3`},
		{Unpacked, `{"load":{"@type":"x/google.protobuf.Any","value":` + box + `}}`, `load["@value"].kg`, `7`},
		{Unpacked, nested(maxAnyDepth), strings.Repeat("load.", maxAnyDepth) + "id", `1`},
		{Unpacked, nested(maxAnyDepth + 1), strings.Repeat("load.", maxAnyDepth+1) + "id", `null`},
		{Unpacked, `{"load":{"type_url":"x/base.Box","value":"CAcS"}}`, "load.kg", `null`}, // truncated
		{Unpacked, `{"load":{"type_url":"x/Other","value":"CAc="}}`, "load", `{"type_url":"x/Other","value":"CAc="}`},
	} {
		written, _ := s.With(Extended).Message("Trip")
		record, err := NewEncoder(written).AppendJSON(nil, []byte(c.row))
		if err != nil {
			t.Fatal(c.row, err)
		}
		if !strings.Contains(c.row, "type_url") {
			if want, got := referenceJSON(t, s, written, c.row, record); got != want {
				t.Errorf("the reference reads %s, want %s", got, want)
			}
		}
		read, _ := s.With(c.expansion).Message("Trip")
		path, _ := codecs.ParsePath(c.path) // "" is the whole record
		var cells codecs.Columns
		bad := NewDecoder(read, []codecs.Path{path, {}}).Decode([][]byte{record}, &cells)
		if got := codecs.AppendJSON(nil, cells.Cols[0].Value(0)); string(got) != c.want || !read.Type().Leads(path) {
			t.Errorf("%s of %s: got %s %v, want %s", c.path, c.row, got, bad, c.want)
		}
		again, err := NewEncoder(written).AppendJSON(nil, codecs.AppendJSON(nil, cells.Cols[1].Value(0)))
		if c.expansion != Plain && !bytes.Equal(again, record) {
			t.Errorf("%s is written back as %x, %v, want %x", c.row, again, err, record)
		}
	}
}

func TestInvalidAny(t *testing.T) {
	m, _ := extendingSchema(t).Message("Trip")
	for load, want := range map[string]string{
		`{"@type":"x/Other"}`:                      `no message for the type "x/Other"`,
		`{"@type":3}`:                              `no message for the type 3`,
		`{"@type":"x/base.Box","kgs":1}`:           `kgs`,
		`{"@type":"x/google.protobuf.Int32Value"}`: `only the fields "@type" and "value"`,
		`{"type_url":"x/base.Box","kg":1}`:         `kg`,
	} {
		if _, err := NewEncoder(m).AppendJSON(nil, []byte(`{"load":`+load+`}`)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", load, err, want)
		}
	}
}

func TestInvalidExtensionIsIgnored(t *testing.T) {
	s, err := ParseSchema(t.Context(), `syntax = "proto2"; import "google/protobuf/any.proto";
		message M { required int32 a = 1; optional google.protobuf.Any load = 2; extensions 10 to 20; }
		message Q { required int32 r = 1; optional int32 n = 2; }
		extend M { optional int32 e = 10; optional Q q = 11; repeated Q qs = 12; optional string s = 13;
			repeated fixed32 f = 14; optional group G = 15 { optional string t = 1; } }`, nil)
	if err != nil {
		t.Fatal(err)
	}
	m, _ := s.With(Unpacked).Message("M")
	inside, _ := codecs.ParsePath("q.n")
	d := NewDecoder(m, []codecs.Path{{}, inside})
	for fields, want := range map[string]string{
		"\x5a\x02\x10\x05":                      `{"a":1,"e":2}null`,
		"\x5a\x03\x10\x05\x08":                  `{"a":1,"e":2}null`,
		"\x6a\x01\xff":                          `{"a":1,"e":2}null`,
		"\x72\x01\x00":                          `{"a":1,"e":2}null`,
		"\x7b\x0a\x01\xff\x7c":                  `{"a":1,"e":2}null`,
		"\x62\x00\x62\x02\x08\x03":              `{"a":1,"e":2,"qs":[{"r":3}]}null`,
		"\x5a\x02\x10\x05\x5a\x02\x08\x03":      `{"a":1,"e":2,"q":{"r":3,"n":5}}5`,
		"\x12\x08\x0a\x01M\x12\x03\x72\x01\x00": `{"a":1,"load":{"type_url":"M","value":"cgEA"},"e":2}null`,
		"\x5a\x7f":                              `nullnull`, // longer than the record
	} {
		var cells codecs.Columns
		bad := d.Decode([][]byte{[]byte("\x08\x01" + fields + "\x50\x02"), []byte(fields)}, &cells)
		got := codecs.AppendJSON(codecs.AppendJSON(nil, cells.Cols[0].Value(0)), cells.Cols[1].Value(0))
		if string(got) != want || len(bad) == 0 || bad[len(bad)-1].Row != 1 {
			t.Errorf("%q: got %s, %v, want %s and an error for the record without a", fields, got, bad, want)
		}
	}
}
