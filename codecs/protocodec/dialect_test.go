package protocodec

import (
	"strings"
	"testing"

	"leat/codecs"
)

const entryOfLabels = `message MyLabelsEntry { option map_entry = true; string key = 1; int32 value = 2; }`

// TestDialect: a text in Confluent's dialect means the same as its usual form.
func TestDialect(t *testing.T) {
	t.Parallel()
	const proto3, meta = `syntax = "proto3"; package p; `, `(confluent.field_meta) = { params: [{ key: "a", value: "b" }] }`
	for dialect, usual := range map[string]string{
		proto3 + `message M { repeated .p.M.MyLabelsEntry my_labels = 1; ` + entryOfLabels + ` message In {} }`: proto3 +
			`message M { map<string, int32> my_labels = 1; message In {} }`,
		proto3 + `message M { message In { repeated MyLabelsEntry myLabels = 1; ` + entryOfLabels + ` } }`: proto3 +
			`message M { message In { map<string, int32> myLabels = 1; } }`,
		proto3 + `option (a.b) = 1; message M { optional int32 n = 1 [` + meta + `, json_name = "N"]; }`: proto3 +
			`message M { optional int32 n = 1 [json_name = "N"]; }`,
		`message M { optional sint32 n = 1 [default = -7, ` + meta + `]; repeated int32 l = 2 [packed = true]; }`: `
			message M { optional sint32 n = 1 [default = -7]; repeated int32 l = 2 [packed = true]; }`,
	} {
		got, want := compileText(t, dialect), compileText(t, usual)
		a, errA := got.Normal()
		b, errB := want.Normal()
		if a != b || errA != nil || errB != nil || got.Flaw() == nil || want.Flaw() != nil {
			t.Errorf("%s:\n%q, %v, flaw %v\n%q, %v, flaw %v", dialect, a, errA, got.Flaw(), b, errB, want.Flaw())
		}
	}
}

func TestDialectInImport(t *testing.T) {
	t.Parallel()
	s := compileText(t, `syntax = "proto3"; import "in.proto"; message M { In in = 1; }`, codecs.NamedSchema{
		Name: "in.proto", Text: `syntax = "proto3"; message In { repeated MyLabelsEntry my_labels = 1; ` + entryOfLabels + ` }`,
	})
	if !s.file.Messages().Get(0).Fields().Get(0).Message().Fields().Get(0).IsMap() {
		t.Error("the field is not a map")
	}
}

func TestMalformedMapEntriesStayMessages(t *testing.T) {
	t.Parallel()
	for _, fields := range []string{
		``, `string key = 1;`, `string key = 2; string value = 1;`, `double key = 1; string value = 2;`,
		`M key = 1; string value = 2;`, `string key = 1; repeated string value = 2;`, `string k = 1; string v = 2;`,
		`oneof o { string key = 1; string value = 2; }`,
	} {
		m := parse(t, `syntax = "proto3"; message M { repeated AEntry a = 1; message AEntry { option map_entry = true; `+fields+` } }`)
		if m.descriptor.Fields().Get(0).IsMap() {
			t.Errorf("%s is a map", fields)
		}
	}
}

func TestDialectKeepsItsMapsInNewVersions(t *testing.T) {
	t.Parallel()
	const text = `syntax = "proto3"; message M { repeated MyLabelsEntry my_labels = 1; ` + entryOfLabels + ` }`
	row := parse(t, `syntax = "proto3"; message M { string my_labels = 1; int64 added = 2; }`).Type()
	after, err := SchemaAfter(text, parse(t, text), row)
	if err != nil || !strings.Contains(after, "repeated MyLabelsEntry my_labels") || !strings.Contains(after, "added = 2") {
		t.Errorf("%s, %v", after, err)
	}
}
