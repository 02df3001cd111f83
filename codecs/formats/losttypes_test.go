package formats_test

import (
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/codecs/registry"
)

// typeOfSchema returns the rows of a Protobuf file, or rows with a member v of an Avro type.
func typeOfSchema(t *testing.T, text string) *codecs.Type {
	t.Helper()
	if !strings.Contains(text, "message") {
		return parse(t, `{"type":"record","name":"R","fields":[{"name":"v","type":`+text+`}]}`).Type()
	}
	c, err := formats.ProtobufCodec(`import "google/protobuf/duration.proto"; import "google/protobuf/timestamp.proto";
		import "google/type/date.proto";`+text, "")
	if err != nil {
		t.Fatal(err)
	}
	return c.RowType()
}

// generate registers the schema of a sink to the topic out.
func generate(t *testing.T, known *formatstest.Registry, format string, keep bool, row *codecs.Type) (*registry.Schema, string) {
	t.Helper()
	sink, err := formats.New(known).Sink(t.Context(), codecs.FormatSpec{Topic: "out", Name: format, KeepTypes: keep}, row)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Register(t.Context()); err != nil {
		t.Fatal(err)
	}
	latest, err := known.At("out-value", registry.Latest)
	if err != nil {
		t.Fatal(err)
	}
	return latest.Schema, sink.Notice()
}

func logicalType(of, name string) string { return `{"type":"` + of + `","logicalType":"` + name + `"}` }

func TestKeepTypes(t *testing.T) {
	t.Parallel()
	const lost = ""
	day := logicalType("int", "date")
	for _, c := range []struct{ source, avro, proto string }{
		{logicalType("long", "timestamp-millis"), `"timestamp-millis"`, "google.protobuf.Timestamp v"},
		{`["null",` + logicalType("long", "timestamp-micros") + `]`, `"timestamp-micros"}]`, "Timestamp v"},
		{logicalType("long", "local-timestamp-nanos"), "local-timestamp-nanos", "Timestamp v"},
		{logicalType("int", "time-millis"), logicalType("int", "time-millis"), "google.type.TimeOfDay v"},
		{logicalType("long", "time-micros"), logicalType("long", "time-micros"), "google.type.TimeOfDay v"},
		{`{"type":"array","items":` + day + `}`, `"items":` + day, "repeated google.type.Date v"},
		{`{"type":"map","values":` + day + `}`, `"values":` + day, "map<string, google.type.Date> v"},
		{`["null","R"]},{"name":"w","type":` + day, day, "google.type.Date w"},
		{logicalType("string", "uuid"), `"uuid"`, lost},
		{`{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`, `"size":12,"logicalType":"duration"`, lost},
		{`{"type":"enum","name":"E","symbols":["A","B"]}},{"name":"w","type":"E"`, `"w","type":"out_v"`, "out_v w"},
		{`{"type":"enum","name":"E","symbols":["A"]}},{"name":"w","type":{"type":"enum","name":"F","symbols":["A"]}`,
			`"name":"out_w","symbols":["A"]`, "out_w.Enum w"},
		{`{"type":"enum","name":"E","symbols":["a","A"]}`, `["a","A"]`, lost},
		{`{"type":"enum","name":"E","symbols":["É"]}`, lost, lost},
		{`message M { optional E v = 1; enum E { X = 3; Y = -1; } }`, `["X","Y"]`, "OUT_V_UNSPECIFIED = 0;\n  X = 3;\n  Y = -1;"},
		{`message M { optional google.protobuf.Timestamp v = 1; }`, `"timestamp-nanos"`, "Timestamp v"},
		{`message M { optional google.protobuf.Duration v = 1; }`, `"nanos"`, "google.protobuf.Duration v"},
		{`message M { optional google.type.Date v = 1; }`, lost, "google.type.Date v"},
	} {
		row := typeOfSchema(t, c.source)
		for format, want := range map[string]string{codecs.FormatAvro: c.avro, codecs.FormatProtobuf: c.proto} {
			kept, notice := generate(t, formatstest.New(), format, true, row)
			plain, warning := generate(t, formatstest.New(), format, false, row)
			ok := strings.Contains(kept.Text, want) && notice == "" && !strings.Contains(plain.Text, want) && warning == ""
			if want == lost {
				ok = kept.Text == plain.Text && strings.Contains(notice, "no equivalent")
			}
			if !ok {
				t.Errorf("%s:\n%s %q\nwithout keep_types: %s %q", c.source, kept.Text, notice, plain.Text, warning)
			}
		}
	}
}

func TestKeepTypesInNextVersion(t *testing.T) {
	t.Parallel()
	const enum, wider = `{"type":"enum","name":"E","symbols":["A"]}`, `{"type":"enum","name":"E","symbols":["B","A"]}`
	day := logicalType("int", "date")
	for _, c := range []struct {
		keptBefore                         bool
		before, after, avro, proto, notice string
	}{
		{false, day, day, `"type":"long"`, "int64 v", "registered fields keep"},
		{false, day, `["null",` + day + `]`, `["null","long"]`, "optional int64 v", "registered fields keep"},
		{true, day, `["null",` + day + `]`, `["null",` + day, "Date v", ""},
		{true, `"int"`, `"int"},{"name":"w","type":` + day, day, "Date w = 2", "new version"},
		{true, day, day + `},{"name":"w","type":` + day, `["null",` + day, "Date w = 2", "new version"},
		{true, enum, wider, `["A","B"]`, "A = 0;\n  B = 1;", "new version"},
		{true, enum + `},{"name":"w","type":"E"`, wider + `},{"name":"w","type":"E"`, `["A","B"]`, "B = 1;", "new version"},
	} {
		for format, want := range map[string]string{codecs.FormatAvro: c.avro, codecs.FormatProtobuf: c.proto} {
			known := formatstest.New()
			generate(t, known, format, c.keptBefore, typeOfSchema(t, c.before))
			next, notice := generate(t, known, format, true, typeOfSchema(t, c.after))
			if !strings.Contains(next.Text, want) || !strings.Contains(notice, c.notice) {
				t.Errorf("%s after %s: %s %q", c.after, c.before, next.Text, notice)
			}
		}
	}
}

func TestValuesOfWellKnownTypes(t *testing.T) {
	t.Parallel()
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`
	day, clock := logicalType("int", "date"), logicalType("long", "time-micros")
	for _, c := range []struct{ source, value, want string }{
		{day, `-86400000`, `{"year":1969,"month":12,"day":31}`},
		{day, `"2024-02-29"`, `{"year":2024,"month":2,"day":29}`},
		{day, `5`, "is not a valid google.type.Date"},
		{day, `"infinity"`, "is not a valid"},
		{clock, `3723004`, `{"hours":1,"minutes":2,"seconds":3,"nanos":4000000}`},
		{clock, `"23:59:58.000750"`, `{"hours":23,"minutes":59,"seconds":58,"nanos":750000}`},
		{clock, `-1`, "is not a valid"},
		{decimal, `-1.50`, `{"value":"/2o=","precision":3,"scale":2}`},
		{decimal, `128`, `{"value":"AIA=","precision":3,"scale":0}`},
		{decimal, `"NaN"`, "is not a valid"},
		{decimal, `"1e999999999"`, "is not a valid"},
		{decimal, `true`, "bool where the schema has confluent.type.Decimal"},
	} {
		schema, _ := generate(t, formatstest.New(), codecs.FormatProtobuf, true, typeOfSchema(t, c.source))
		codec, err := formats.ProtobufCodec(schema.Text, "")
		if err != nil {
			t.Fatal(err)
		}
		record, err := codec.AppendRecord(nil, []byte(`{"v":`+c.value+`}`))
		got, _ := codec.Row(record)
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.Contains(string(got), c.want) {
			t.Errorf("%s: %s, want %s", c.value, got, c.want)
		}
	}
}
