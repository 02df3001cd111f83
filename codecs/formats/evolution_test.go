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
		reader := recordkey.NewReader(keyFormat(t, registry, true), false)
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
