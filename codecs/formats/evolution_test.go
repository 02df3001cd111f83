package formats_test

import (
	"fmt"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/codecs/recordkey"
)

// readVersion reads a row of one version of a subject with a query that has another. Versions count from 1.
func readVersion(t *testing.T, spec codecs.FormatSpec, versions []string, reader, writer int, row string,
	paths ...codecs.Path) string {
	t.Helper()
	registry := formatstest.New()
	language, record := "AVRO", []byte(nil)
	if strings.HasPrefix(versions[0], "syntax") {
		language, record = "PROTOBUF", encodeMessage(t, append(framed(writer), 0), versions[writer-1], row)
	} else {
		record = encode(t, framed(writer), versions[writer-1], row)
	}
	for _, text := range versions {
		registry.Put("t-value", language, text)
	}
	spec.Topic, spec.Schema = "t", fmt.Sprint("t-value:", reader)
	d := source(t, formats.New(registry), spec).Decoder(paths)
	return strings.Join(append(decode(t, d, record), d.Misfits()...), "; ")
}

func TestAliasesCountInBothDirections(t *testing.T) {
	t.Parallel()
	// Each version renames the record and its field, and has only the previous names as aliases. The last drops these.
	steps := [][4]string{{"A", "", "a", ""}, {"B", `"A"`, "b", `"a"`}, {"C", `"B"`, "c", `"b"`}, {"C", "", "c", ""}}
	const inField = `{"type":"record","name":"R","fields":[{"name":"f","type":%s}]}`
	for _, place := range [][2]string{
		{`%s`, `%s`},
		{inField, `{"f":%s}`},
		{fmt.Sprintf(inField, `["null",{"type":"record","name":"Other","fields":[]},%s]`), `{"f":%s}`},
		{fmt.Sprintf(inField, `{"type":"array","items":%s}`), `{"f":[%s]}`},
		{fmt.Sprintf(inField, `{"type":"map","values":%s}`), `{"f":{"k":%s}}`},
	} {
		var versions, rows []string
		for _, s := range steps {
			versions = append(versions, fmt.Sprintf(place[0], fmt.Sprintf(`{"type":"record","name":%q,"aliases":[%s],`+
				`"fields":[{"name":%q,"aliases":[%s],"type":"long","default":0}]}`, s[0], s[1], s[2], s[3])))
			rows = append(rows, fmt.Sprintf(place[1], `{"`+s[2]+`":7}`))
		}
		for reader := range versions {
			for writer := range versions {
				got := readVersion(t, codecs.FormatSpec{}, versions, reader+1, writer+1, rows[writer], codecs.Path{})
				if got != rows[reader] {
					t.Errorf("%s with version %d: got %s", rows[writer], reader+1, got)
				}
			}
		}
	}
}

func TestAvroVersions(t *testing.T) {
	t.Parallel()
	record := func(fields string) string { return `{"type":"record","name":"R","fields":[` + fields + `]}` }
	field := func(of string) string { return record(`{"name":"a","type":` + of + `}`) }
	const a, b = `{"name":"a","type":"long"}`, `{"name":"b","aliases":["a"],"type":"long"}`
	for _, c := range []struct {
		versions  []string
		row, want string
	}{
		{[]string{record(a), record(b + "," + a)}, `{"b":1,"a":2}`, `{"a":2}`},
		{[]string{record(a), record(b), record(`{"name":"b","type":"long"},` + a)}, `{"b":1,"a":2}`, `{"a":1}`},
		{[]string{field(`{"type":"enum","name":"E","symbols":["X"]}`),
			field(`{"type":"enum","name":"F","aliases":["E"],"symbols":["Y","X"]}`)}, `{"a":"X"}`, `{"a":"X"}`},
		{[]string{field(`["string","int"]`), field(`["string","long"]`)}, `{"a":5000000000}`, `{"a":5000000000}`},
		{[]string{field(`{"type":"array","items":"float"}`), field(`{"type":"array","items":"double"}`)},
			`{"a":[0.1]}`, `{"a":[0.1]}`},
	} {
		got := readVersion(t, codecs.FormatSpec{WiderNumbers: true}, c.versions, 1, len(c.versions), c.row, codecs.Path{})
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.versions, got, c.want)
		}
	}
}

func TestWiderBranchIsAMisfitUnlessAccepted(t *testing.T) {
	t.Parallel()
	const schema = `{"type":"record","name":"R","fields":[{"name":"a","type":["string",%q]}]}`
	versions := []string{fmt.Sprintf(schema, "int"), fmt.Sprintf(schema, "long")}
	got := readVersion(t, codecs.FormatSpec{}, versions, 1, 2, `{"a":5000000000}`, codecs.Path{})
	if !strings.HasPrefix(got, `{"a":5000000000}; `) || !strings.Contains(got, "long cannot be read as") {
		t.Errorf("got %s", got)
	}
}

func TestRenamedRecordKeepsItsName(t *testing.T) {
	t.Parallel()
	const old = `{"type":"record","name":"A","fields":[{"name":"v","type":"long"}]}`
	const renamed = `{"type":"record","name":"B","aliases":["A"],"fields":[{"name":"v","type":"long"}]}`
	for _, form := range []string{`%s`, `["string",%s]`} {
		for _, message := range []string{"", "A"} {
			versions := []string{fmt.Sprintf(form, old), fmt.Sprintf(form, renamed)}
			paths := append(codecstest.Paths(t, "v"), codecs.RecordType)
			if got := readVersion(t, codecs.FormatSpec{Message: message}, versions, 1, 2, `{"v":1}`, paths...); got != `1 "A"` {
				t.Errorf("%s, message %q: got %s", form, message, got)
			}
		}
	}
}

func TestEnumValuesMatchByNumber(t *testing.T) {
	t.Parallel()
	message := func(of, values string) string {
		return fmt.Sprintf(`syntax = "proto3"; message M { %s e = 1; repeated %[1]s list = 2; map<string, %[1]s> by = 3; `+
			`In in = 4; message In { oneof o { %[1]s e = 1; } } enum E { %s } }`, of, values)
	}
	const row = `{"e":%s,"list":[%[1]s],"by":{"k":%[1]s},"in":{"e":%[1]s}}`
	named, numbered := message("E", "NONE = 0; A = 1; B = 2;"), message("int32", "NONE = 0;")
	for _, c := range [][4]string{
		{named, message("E", "E_NONE = 0; E_A = 1;"), `"E_A"`, `"A"`},
		{named, message("E", "E_NONE = 0; E_A = 1;"), `"E_NONE"`, `"NONE"`},
		{named, message("E", "NONE = 0; B = 1; A = 2;"), `"B"`, `"A"`},
		{named, message("E", "NONE = 0; E_A = 1; C = 3;"), `"C"`, `"C"`},
		{named, message("E", "NONE = 0; A = 3;"), `"A"`, `"A"`},
		{named, message("E", "NONE = 0; OLD = 1; A = 3;"), `"A"`, `3`},
		{named, numbered, `1`, `"A"`},
		{named, numbered, `0`, `"NONE"`},
		{numbered, named, `"B"`, `2`},
		{numbered, named, `"NONE"`, `0`},
	} {
		got := readVersion(t, codecs.FormatSpec{}, c[:2], 1, 2, fmt.Sprintf(row, c[2]), codecs.Path{})
		got += readVersion(t, codecs.FormatSpec{}, c[:2], 1, 2, fmt.Sprintf(row, c[2]), codecstest.Paths(t, "e", "in.e")...)
		if want := fmt.Sprintf(row+`%[1]s %[1]s`, c[3]); got != want {
			t.Errorf("%s: got %s, want %s", c[1], got, want)
		}
	}
}

func TestAddedEnumValueKeepsItsFirstName(t *testing.T) {
	t.Parallel()
	const message = `syntax = "proto3"; message M { E e = 1; map<string, E> by = 2; %s enum E { NONE = 0; %s } }`
	versions := []string{
		fmt.Sprintf(message, "", ""), fmt.Sprintf(message, "int32 x = 3;", "A = 1;"), fmt.Sprintf(message, "", "B = 1;"),
		fmt.Sprintf(message, "int32 y = 3;", "C = 1; D = 2;"), fmt.Sprintf(message, "", "E5 = 1; F = 2; A = 3;"),
		fmt.Sprintf(message, "", "G = 4;"),
	}
	for _, c := range []struct {
		reader, writer int
		written, want  string
	}{
		{1, 2, "A", `{"e":"A","by":{"k":"A"},"x":0}`},
		{1, 3, "B", `{"e":"A","by":{"k":"A"}}`},
		{1, 4, "C", `{"e":"A","by":{"k":"A"},"y":0}`},
		{1, 4, "D", `{"e":"D","by":{"k":"D"},"y":0}`},
		{3, 4, "C", `{"e":"B","by":{"k":"B"},"y":0}`},
		{1, 5, "E5", `{"e":"A","by":{"k":"A"}}`},
		{1, 5, "F", `{"e":"D","by":{"k":"D"}}`},
		{1, 5, "A", `{"e":3,"by":{"k":3}}`},
		{6, 2, "A", `{"e":"E5","by":{"k":"E5"},"x":0}`},
	} {
		row := fmt.Sprintf(`{"e":%q,"by":{"k":%[1]q}}`, c.written)
		if got := readVersion(t, codecs.FormatSpec{}, versions, c.reader, c.writer, row, codecs.Path{}); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// TestEnumVersionsTakeLinearWork counts allocations, which unlike time do not depend on the machine.
func TestEnumVersionsTakeLinearWork(t *testing.T) {
	const message = `syntax = "proto3"; message M { E e = 1; enum E { NONE = 0; FIRST_%d = 1; V%[1]d = %d; } }`
	work := func(versions int) float64 {
		registry := formatstest.New()
		registry.Put("t-value", "PROTOBUF", `syntax = "proto3"; message M { E e = 1; enum E { NONE = 0; } }`)
		var records [][]byte
		for i := range versions {
			id := registry.Put("t-value", "PROTOBUF", fmt.Sprintf(message, i, i+2))
			records = append(records, append(framed(id), 0, 8, 1))
		}
		library := formats.New(registry)
		return testing.AllocsPerRun(1, func() {
			f := source(t, library, codecs.FormatSpec{Topic: "t", Schema: "t-value:1", AllVersions: true})
			for _, row := range decode(t, f.Decoder(codecstest.Paths(t, "e")), records...) {
				if row != `"FIRST_0"` {
					t.Fatalf("got %s", row)
				}
			}
		})
	}
	if few, many := work(10), work(100); many > 15*few {
		t.Errorf("%.0f allocations for 10 versions, and %.0f for 100", few, many)
	}
}

func TestWiderDecimalIsAMisfitUnlessAccepted(t *testing.T) {
	t.Parallel()
	const avro, decimal = `{"type":"record","name":"R","fields":[{"name":"a","type":%s}]}`,
		`"logicalType":"decimal","precision":%d,"scale":2}`
	for _, schema := range []string{
		fmt.Sprintf(avro, `{"type":"bytes",`+decimal),
		fmt.Sprintf(avro, `["null",{"type":"bytes",`+decimal+`]`),
		fmt.Sprintf(avro, `{"type":"fixed","name":"D","size":8,`+decimal),
	} {
		versions, a := []string{fmt.Sprintf(schema, 4), fmt.Sprintf(schema, 9)}, codecstest.Paths(t, "a")
		got := readVersion(t, codecs.FormatSpec{}, versions, 1, 2, `{"a":12345.25}`, a...)
		value, warning, _ := strings.Cut(got, "; ")
		if !strings.Contains(value, "12345.25") || !strings.Contains(warning, `"a"`) ||
			!strings.HasSuffix(warning, "up to 9 digits, not 4") {
			t.Errorf("%s: got %s", schema, got)
		}
		if got := readVersion(t, codecs.FormatSpec{WiderNumbers: true}, versions, 1, 2, `{"a":12345.25}`, a...); got != value {
			t.Errorf("%s, accepted: got %s", schema, got)
		}
		if got := readVersion(t, codecs.FormatSpec{}, versions, 2, 1, `{"a":1.25}`, a...); strings.Contains(got, ";") {
			t.Errorf("%s, narrower: got %s", schema, got)
		}
	}
}

func TestKeysKeepTheirNames(t *testing.T) {
	t.Parallel()
	const avro = `{"type":"record","name":"K","fields":[%s]}`
	for language, versions := range map[string][2]string{
		"AVRO": {fmt.Sprintf(avro, `{"name":"id","type":"long"}`),
			fmt.Sprintf(avro, `{"name":"order","aliases":["id"],"type":"long"},{"name":"part","type":"long","default":0}`)},
		"PROTOBUF": {`syntax = "proto3"; message K { int64 id = 1; }`,
			`syntax = "proto3"; message K { int64 order = 1; int64 part = 2; }`},
	} {
		registry := formatstest.New()
		registry.Put("t-key", language, versions[0])
		reader := recordkey.NewReader(keyFormat(t, registry, true))
		frame, write := framed(registry.Put("t-key", language, versions[1])), encode
		if language == "PROTOBUF" {
			frame, write = append(frame, 0), encodeMessage
		}
		key := write(t, frame, versions[1], `{"order":7,"part":2}`)
		values, err := reader.Values(t.Context(), [][]byte{key})
		if err != nil || values[0].Str != `{"id":7,"part":2}` {
			t.Errorf("%s: got %v, %v", language, values, err)
		}
		if readings, fits := reader.Read(key).AppendReadings(nil, codecstest.Paths(t, "id")); !fits || readings[0].Int() != 7 {
			t.Errorf("%s: the key gives the field id %v", language, readings)
		}
	}
}

// TestAliasesCrossNamespaces: Avro matches types by their names without the namespaces.
func TestAliasesCrossNamespaces(t *testing.T) {
	t.Parallel()
	var versions, rows []string
	for _, s := range [][4]string{{"a.A", "", "x", ""}, {"b.A", "", "y", `"x"`}, {"c.B", `"A"`, "z", `"y"`}, {"d.B", "", "z", ""}} {
		versions = append(versions, fmt.Sprintf(`{"type":"record","name":%q,"aliases":[%s],"fields":[`+
			`{"name":%q,"aliases":[%s],"type":"long","default":0},`+
			`{"name":"e","type":{"type":"enum","name":"%[1]sKind","aliases":["AKind"],"symbols":["K"]}}]}`, s[0], s[1], s[2], s[3]))
		rows = append(rows, `{"`+s[2]+`":7,"e":"K"}`)
	}
	for reader := range versions {
		for writer := range versions {
			got := readVersion(t, codecs.FormatSpec{}, versions, reader+1, writer+1, rows[writer], codecs.Path{})
			if got != rows[reader] {
				t.Errorf("%s with version %d: got %s", rows[writer], reader+1, got)
			}
		}
	}
}

// TestProtobufTypesOfOneEncoding: a field is read with the type of the query, as a program with that version would.
func TestProtobufTypesOfOneEncoding(t *testing.T) {
	t.Parallel()
	const plain = `syntax = "proto3"; message M { %s f = 1; enum E { NONE = 0; A = 1; } message P { int32 x = 1; } }`
	for _, c := range []struct{ reader, writer, written, want string }{
		{"string", "bytes", `"aGk="`, `"hi"`},
		{"string", "bytes", `""`, `""`},
		{"bytes", "string", `"hi"`, `"aGk="`},
		{"repeated string", "repeated bytes", `["aGk="]`, `["hi"]`},
		{"map<int32, string>", "map<int32, bytes>", `{"1":"aGk="}`, `{"1":"hi"}`},
		{"bool", "int32", `2`, `true`},
		{"bool", "uint64", `0`, `false`},
		{"bool", "E", `"A"`, `true`},
		{"int64", "bool", `true`, `1`},
		{"uint32", "bool", `false`, `0`},
		{"repeated int32", "repeated bool", `[true,false]`, `[1,0]`},
		{"E", "int64", `1`, `"A"`},
		{"E", "uint32", `0`, `"NONE"`},
		{"E", "bool", `true`, `"A"`},
		{"repeated string", "string", `"a"`, `["a"]`},
		{"repeated string", "string", `""`, `[]`},
		{"repeated string", "optional bytes", `"aGk="`, `["hi"]`},
		{"repeated P", "P", `{"x":1}`, `[{"x":1}]`},
		{"int32", "int64", `5000000000`, `5000000000`},
	} {
		versions := []string{fmt.Sprintf(plain, c.reader), fmt.Sprintf(plain, c.writer)}
		row, spec := `{"f":`+c.written+`}`, codecs.FormatSpec{WiderNumbers: true}
		if got := readVersion(t, spec, versions, 1, 2, row, codecs.Path{}); got != `{"f":`+c.want+`}` {
			t.Errorf("%+v: the message is %s", c, got)
		}
		own := readVersion(t, spec, versions[:1], 1, 1, `{"f":`+strings.Replace(c.want, "5000000000", "5", 1)+`}`,
			codecstest.Paths(t, "f")...)
		got := readVersion(t, spec, versions, 1, 2, row, codecstest.Paths(t, "f")...)
		if strings.Replace(got, "5000000000", "5", 1) != own {
			t.Errorf("%+v: the field is %s, want %s", c, got, own)
		}
	}
	versions := []string{fmt.Sprintf(plain, "string"), fmt.Sprintf(plain, "bytes"), fmt.Sprintf(plain, "repeated string")}
	for writer, c := range map[int][2]string{2: {`{"f":"/w=="}`, "UTF-8"}, 3: {`{"f":["a","b"]}`, `is array, not string`}} {
		got := readVersion(t, codecs.FormatSpec{}, versions, 1, writer, c[0], codecstest.Paths(t, "f")...)
		if !strings.Contains(got, c[1]) {
			t.Errorf("%s: got %s", c[0], got)
		}
	}
}

func TestUnsignedMisfit(t *testing.T) {
	t.Parallel()
	versions := []string{`syntax = "proto3"; message M { int64 f = 1; }`, `syntax = "proto3"; message M { uint64 f = 1; }`}
	got := readVersion(t, codecs.FormatSpec{}, versions, 1, 2, `{"f":1}`, codecstest.Paths(t, "f")...)
	if !strings.HasSuffix(got, `"f" is an unsigned integer, which may be 2^63 or more`) {
		t.Errorf("got %s", got)
	}
}
