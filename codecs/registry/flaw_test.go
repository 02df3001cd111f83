package registry

import (
	"strings"
	"testing"

	"leat/internal/fault"
)

// TestFlaws: a new schema with a mistake is refused, and the message names it. One that is registered already can be
// registered again, also for other subjects.
func TestFlaws(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind       Type
		text, want string
	}{
		{JSON, `{"properties":{"seats":{"type":"interger"}}}`, `"interger"`},
		{JSON, `{"$ref":"#/definitions/Adress","definitions":{"Address":{}}}`, "#/definitions/Adress"},
		{JSON, `{"type":"record","name":"R","fields":[]}`, "looks like an Avro schema"},
		{Protobuf, `syntax = "proto3"; message M { int32 n = 1 [(confluent.field_meta).doc = "n"]; }`, "unknown extension"},
		{Avro, `{"type":"record","name":"R","namespace":"my-db.public.2fa","fields":[]}`, "is not a valid name"},
	} {
		r, ctx := New(newFakeDocs(), Limits{}), t.Context()
		d := Draft{Type: c.kind, Text: c.text}
		refused := func(what string, err error) {
			t.Helper()
			if f := fault.As(err); f == nil || f.Code != CodeInvalidSchema || !strings.Contains(f.Message, c.want) {
				t.Errorf("%s %s: %v, want %q", what, c.text, err, c.want)
			}
		}
		_, err := r.Register(ctx, "a", d)
		refused("register", err)
		_, _, err = r.Check(ctx, "a", 0, d)
		refused("check", err)

		if err := r.SetMode(ctx, "old", Import, false); err != nil {
			t.Fatal(err)
		}
		imported := d
		imported.ID = 7
		if _, err := r.Register(ctx, "old", imported); err != nil {
			t.Fatalf("import %s: %v", c.text, err)
		}
		if _, err := r.Schema(ctx, 7); err != nil {
			t.Error(err)
		}
		for _, subject := range []string{"old", "a"} {
			if v, err := r.Register(ctx, subject, d); err != nil || v.Schema.ID != 7 {
				t.Errorf("%s again for %s: %+v, %v", c.text, subject, v, err)
			}
		}
		if ok, _, err := r.Check(ctx, "a", 0, d); !ok || err != nil {
			t.Errorf("check %s again: %v", c.text, err)
		}
	}
}

// TestSoundJSONSchemas: references within a schema may lead to any part of it, and values may look like references.
func TestSoundJSONSchemas(t *testing.T) {
	t.Parallel()
	r := New(newFakeDocs(), Limits{})
	for _, text := range []string{
		`{"allOf":[{"type":"object"},{"$ref":"#/allOf/0"}]}`,
		`{"properties":{"$ref":{"type":"string"},"default":{"$ref":"#"}},"default":{"$ref":"#/x"}}`,
		`{"$ref":"other.json#/definitions/A"}`,
		`{"$ref":"#/$defs/a~1b%25","$defs":{"a/b%":{"$id":"inner","$ref":"#/$defs/c"}}}`,
	} {
		if _, err := r.Register(t.Context(), "s", Draft{Type: JSON, Text: text}); fault.As(err) != nil && fault.As(err).Code != CodeIncompatible {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestUnfitDefaults: an Avro schema whose default does not fit its type is registered, each time with a warning that
// names the field.
func TestUnfitDefaults(t *testing.T) {
	t.Parallel()
	record := func(field string) string {
		return `{"type":"record","name":"R","namespace":"n","fields":[` + field + `]}`
	}
	for text, want := range map[string]string{
		record(`{"name":"a","type":"string","default":null}`):                                 "n.R.a: the default does not fit the type: null",
		record(`{"name":"seats","type":"int","default":"x"}`):                                 `n.R.seats: the default does not fit the type: "x"`,
		`{"type":"map","values":` + record(`{"name":"a","type":"long","default":null}`) + `}`: "n.R.a: ",
		record(`{"name":"a","type":["null","string"],"default":null}`):                        "",
	} {
		r, d := New(newFakeDocs(), Limits{}), Draft{Text: text}
		if ok, _, err := r.Check(t.Context(), "s", 0, d); !ok || err != nil {
			t.Errorf("check %s: %v", text, err)
		}
		for range 2 {
			v, err := r.Register(t.Context(), "s", d)
			if got := strings.Join(v.Warnings, "; "); err != nil || !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Errorf("register %s: warnings %q, error %v; want %q", text, got, err, want)
			}
		}
	}
}
