package protocodec

import (
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/internal/testenv"
)

func kinds(k ...codecs.Kind) *codecs.Type { return codecs.ScalarType(codecs.Kinds(k...)) }

func objectOf(fields ...codecs.TypeField) *codecs.Type {
	return &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: append([]codecs.TypeField{}, fields...)}
}

// TestSchemaOf has the schema of each type of value.
func TestSchemaOf(t *testing.T) {
	t.Parallel()
	inner := objectOf(codecs.TypeField{Name: "b", Type: kinds(codecs.Bool)})
	list := func(items *codecs.Type) *codecs.Type {
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Array, codecs.Null), Items: items}
	}
	dict := func(values *codecs.Type) *codecs.Type {
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Values: values}
	}
	loop := objectOf(codecs.TypeField{Name: "next"})
	loop.Fields[0].Type = loop.With(codecs.Kinds(codecs.Missing))
	for _, c := range []struct {
		name string
		t    *codecs.Type
		want string // the lines of the field and behind it, or why there is none
	}{
		{"bool", kinds(codecs.Bool), "  bool v = 1;\n}\n"},
		{"int", kinds(codecs.Int), "  int64 v = 1;\n}\n"},
		{"number", kinds(codecs.Int, codecs.Float), "  double v = 1;\n}\n"},
		{"text or null", kinds(codecs.String, codecs.Null), "  optional string v = 1;\n}\n"},
		{"bytes", kinds(codecs.Bytes, codecs.Missing), "  optional bytes v = 1;\n}\n"},
		{"object", inner, "  out_v v = 1;\n}\n\nmessage out_v {\n  bool b = 1;\n}\n"},
		{"recursive", loop, "  out_v v = 1;\n}\n\nmessage out_v {\n  out_v next = 1;\n}\n"},
		{"map", dict(kinds(codecs.Int)), "  map<string, int64> v = 1;\n}\n"},
		{"array", list(inner), "  repeated out_v v = 1;\n}\n\nmessage out_v {\n  bool b = 1;\n}\n"},
		{"null", kinds(codecs.Null), `field "v": it is always null, for which Protobuf has no type`},
		{"several", kinds(codecs.String, codecs.Bool), `field "v": it may be bool or string, for which Protobuf has no type`},
		{"null inside", list(kinds(codecs.Int, codecs.Null)), `field "v[0]": it may be null, which Protobuf does not allow in lists and maps`},
		{"list of lists", list(list(kinds(codecs.Int)).Without(codecs.Kinds(codecs.Null))), `field "v[0]": Protobuf does not allow a list or map directly inside a list or map`},
		{"anything", codecs.UnknownType(), `field "v": its type is not known`},
		{"any object", kinds(codecs.Object), `field "v": its type is not known`},
		{"map of anything", dict(codecs.UnknownType()), `field "v": its type is not known`},
	} {
		got, err := SchemaOf("out", objectOf(codecs.TypeField{Name: "v", Type: c.t}))
		want := "syntax = \"proto3\";\n\nmessage out {\n" + c.want
		if err != nil {
			got, want = err.Error(), c.want
		}
		if got != want {
			t.Errorf("%s: %s, want %s", c.name, got, want)
		}
		if err == nil {
			parse(t, got)
		}
	}
	clash := objectOf(codecs.TypeField{Name: "a_b", Type: kinds(codecs.Int)}, codecs.TypeField{Name: "aB", Type: kinds(codecs.Int)})
	if _, err := SchemaOf("out", clash); err == nil || err.Error() != `field "aB": it has the same JSON name in Protobuf as "a_b"` {
		t.Error(err)
	}
}

// TestSchemaAfter has what becomes of a schema when the rows change. Each result reads
// what was written with the schema before.
func TestSchemaAfter(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, before, row, want string }{
		{"numbers stay, new ones are new", "string a = 7; int64 b = 3;", "int64 b = 1; string c = 2; string a = 3;", "string a = 7; int64 b = 3; string c = 8;"},
		{"reserved numbers and names", "reserved 9, 20 to 22; reserved \"z\", \"c\"; string a = 1; int64 b = 2;", "int64 b = 1; string c = 2;",
			"reserved 9, 20 to 22; reserved \"z\"; optional string a = 1; int64 b = 2; string c = 23;"},
		{"all high numbers are reserved", "reserved 3, 1000 to max; string a = 1;", "string a = 1; string b = 2;",
			"reserved 3, 1000 to max; string a = 1; string b = 4;"},
		{"types that take the values are kept", "int32 a = 1; optional fixed64 b = 2; repeated sint32 l = 3; float f = 4; map<string, uint32> m = 5;",
			"int64 a = 1; int64 b = 2; repeated int64 l = 3; double f = 4; map<string, int64> m = 5; string n = 6;",
			"int32 a = 1; optional fixed64 b = 2; repeated sint32 l = 3; float f = 4; map<string, uint32> m = 5; string n = 6;"},
		{"null comes in", "string a = 1;", "optional string a = 1;", "optional string a = 1;"},
		{"another type", "int64 a = 1; repeated string l = 2; oneof o { string c = 3; }", "string c = 1; double a = 2; repeated string l = 3; Other i = 4; } message Other { bool y = 1;",
			"double a = 1; repeated string l = 2; oneof o { string c = 3; } Out_i i = 4; } message Out_i { bool y = 1;"},
		{"inside of a message", "In a = 4; } message In { string x = 5;", "Other a = 1; } message Other { string x = 1; bool y = 2;", "In a = 4; } message In { string x = 5; bool y = 6;"},
		{"not the numbers of Protobuf", "string a = 18999;", "string a = 1; string b = 2;", "string a = 18999; string b = 20000;"},
	} {
		file := func(fields string) string { return `syntax = "proto3"; package p; message Out { ` + fields + ` }` }
		before, row := parse(t, file(c.before)), parse(t, file(c.row))
		rowType, err := row.Type().At(codecs.Path{})
		if err != nil {
			t.Fatal(err)
		}
		got, fault := SchemaAfter(file(c.before), before, rowType)
		if flat, want := strings.Join(strings.Fields(got), " "), file(c.want); fault != nil || flat != want {
			t.Errorf("%s: %v\n got %s\nwant %s", c.name, fault, flat, want)
			continue
		}
		after := compileText(t, got)
		if told := after.Incompatibilities(compileText(t, file(c.before))); len(told) > 0 && c.name != "another type" {
			t.Errorf("%s: it does not read what was before: %v", c.name, told)
		}
		if fault := parse(t, got).Takes(rowType, true); fault != nil {
			t.Errorf("%s: %v", c.name, fault)
		}
	}
}

// TestSchemaAfterReal adds members to a schema as people write them, of which everything stays.
func TestSchemaAfterReal(t *testing.T) {
	t.Parallel()
	const before = `// Orders of the shop.
syntax = "proto3";
package shop.v1;
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";
option java_package = "com.shop";

message Order {
  enum Status { NEW = 0; PAID = 1; }
  message Line {
    string sku = 1;
  }
  google.protobuf.Timestamp at = 1; // when it was placed
  Status status = 2;
  repeated Line lines = 3;
  google.protobuf.Int64Value discount = 4;
  oneof paid { string card = 5; bool cash = 6; }
  map<string, Line> gifts = 7;
  Address address = 8;
  string note = 9;
}
message Address { string city = 1; }
message Other {}`
	m := parse(t, before)
	row := m.Type()
	with := func(t *codecs.Type, name string) *codecs.Type {
		more := *t
		more.Fields = append(slices.Clone(t.Fields), codecs.TypeField{Name: name, Type: kinds(codecs.Int)})
		return &more
	}
	lines := &codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: with(row.Fields[2].Type.Items, "n")}
	row = with(row, "extra")
	row.Fields[2].Type, row.Fields[7].Type = lines, with(row.Fields[7].Type, "zip")
	row.Fields[8].Type = kinds(codecs.String, codecs.Null)
	got, fault := SchemaAfter(before, m, row)
	want := strings.NewReplacer("    string sku = 1;\n", "    string sku = 1;\n    int64 n = 2;\n", "string city = 1; }", "string city = 1; int64 zip = 2; }",
		"  string note = 9;\n", "  optional string note = 9;\n  int64 extra = 10;\n").Replace(before)
	if fault != nil || got != want {
		t.Fatalf("%v\n%s", fault, got)
	}
	if told := compileText(t, got).Incompatibilities(compileText(t, before)); len(told) > 0 {
		t.Error(told)
	}
	if fault := parse(t, got).Takes(row, true); fault != nil {
		t.Error(fault)
	}
}

// TestTakes has why rows have no place in a schema, if each value needs one, and if one
// of them does.
func TestTakes(t *testing.T) {
	t.Parallel()
	member := func(t *codecs.Type) *codecs.Type { return objectOf(codecs.TypeField{Name: "v", Type: t}) }
	ints := &codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: kinds(codecs.Int, codecs.Null)}
	for _, c := range []struct {
		field       string
		row         *codecs.Type
		every, some string // why not; "" = it has a place
	}{
		{"optional int32 v = 1;", member(kinds(codecs.Int, codecs.Null)), "", ""},
		{"optional int32 v = 1;", member(codecs.UnknownType()), "", ""},
		{"optional int32 v = 1;", objectOf(), "", ""},
		{"required int32 v = 1;", objectOf(), `the row: the schema p.R requires the field "v", and the rows lack it`, "the row: "},
		{"required int32 v = 1;", member(kinds(codecs.Int, codecs.Null)), `field "v": it may be null, and the schema has int32 without presence`, ""},
		{"required int32 v = 1;", member(kinds(codecs.Null)), `field "v": it may be null`, `field "v": it may be null`},
		{"optional int32 v = 1;", member(kinds(codecs.Float)), `field "v": float where the schema has int32`, ""},
		{"optional int32 v = 1;", member(kinds(codecs.String)), `field "v": string where the schema has int32`, `field "v": string`},
		{"optional int64 v = 1;", member(kinds(codecs.String)), `field "v": string where the schema has int64`, ""},
		{"optional bytes v = 1;", member(kinds(codecs.String)), `field "v": string where the schema has bytes`, ""},
		{"repeated int32 v = 1;", member(ints), `field "v[0]": it may be null`, ""},
		{"repeated int32 v = 1;", member(kinds(codecs.Int)), `field "v": int where the schema has a list`, `field "v": int where`},
		{"map<string, int32> v = 1;", member(objectOf(codecs.TypeField{Name: "x", Type: kinds(codecs.Bool)})), `field "v.x": bool where`, `field "v.x": bool where`},
		{"map<int32, int32> v = 1;", member(&codecs.Type{Kinds: codecs.Kinds(codecs.Object), Values: kinds(codecs.Int)}), `field "v": an object with arbitrary fields where`, ""},
		{"optional google.protobuf.Timestamp v = 1;", member(kinds(codecs.Int)), "", ""},
		{"optional google.protobuf.Timestamp v = 1;", member(kinds(codecs.String)), `field "v": string where the schema has google.protobuf.Timestamp`, ""},
		{"optional google.protobuf.Value v = 1;", member(kinds(codecs.String, codecs.Null)), "", ""},
		{"optional google.protobuf.StringValue v = 1;", member(kinds(codecs.String, codecs.Null)), "", ""},
		{"optional int32 w = 1;", member(kinds(codecs.Int)), `field "v": the schema p.R has no such field`, `field "v"`},
		{"optional R v = 1;", member(objectOf(codecs.TypeField{Name: "x", Type: kinds(codecs.Int)})), `field "v.x": the schema p.R has no such field`, `field "v.x"`},
	} {
		m := parse(t, `syntax = "proto2"; package p; import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
			import "google/protobuf/wrappers.proto"; message R { `+c.field+` }`)
		for every, want := range map[bool]string{true: c.every, false: c.some} {
			got := ""
			if err := m.Takes(c.row, every); err != nil {
				got = err.Error()
			}
			if want == "" && got != "" || !strings.HasPrefix(got, want) {
				t.Errorf("%s, every %v: %q, want %q", c.field, every, got, want)
			}
		}
	}
}

// TestSchemaOfRandomRows: rows of random types go through the schema that is made for
// them unchanged, and the schema after that one is the same.
func TestSchemaOfRandomRows(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	made := 0
	for range 1500 {
		text := randomSchema(r)
		from := parse(t, text)
		row, err := from.Type().At(codecs.Path{})
		if err != nil {
			t.Fatal(err)
		}
		derived, fault := SchemaOf("Row", row)
		if fault != nil {
			continue
		}
		made++
		to := parse(t, derived)
		if fault := to.Takes(row, true); fault != nil {
			t.Fatalf("%s\n%s: %v", text, derived, fault)
		}
		if again, fault := SchemaAfter(derived, to, row); fault != nil || again != derived {
			t.Fatalf("%s\n%s\n%s: %v", text, derived, again, fault)
		}
		cells, reason := decodeOne(t, from, randomRecord(t, r, from.descriptor), "")
		if reason != "" || strings.Contains(cells[0].Str, "null") { // a number that is not finite
			continue
		}
		record, err := NewEncoder(to).AppendJSON(nil, []byte(cells[0].Str))
		if err != nil {
			if strings.Contains(err.Error(), "int where the schema has string") {
				continue // of an enum without a name
			}
			t.Fatalf("%s as %s: %v", cells[0].Str, derived, err)
		}
		back, reason := decodeOne(t, to, record, "")
		if reason != "" || codecs.Compare(back[0], cells[0]) != 0 {
			t.Fatalf("%s\n%s as %s: %s, %q", text, cells[0].Str, derived, back[0].Str, reason)
		}
	}
	if made < 300 {
		t.Errorf("only %d schemas could be made", made)
	}
}
