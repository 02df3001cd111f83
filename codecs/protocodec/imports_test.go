package protocodec

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"leat/codecs"
)

// fieldNames lists the fields of a message that is not recursive, and those inside them.
func fieldNames(m *message) (names []string) {
	for _, f := range m.fields {
		names = append(names, f.name)
		if f.msg != nil {
			names = append(names, fieldNames(f.msg)...)
		}
	}
	return names
}

// TestSharedImports: a schema means the same whatever its compiler has compiled before.
func TestSharedImports(t *testing.T) {
	t.Parallel()
	file := func(name, text string) codecs.NamedSchema {
		return codecs.NamedSchema{Name: name, Text: `syntax = "proto3"; ` + text}
	}
	base := file("base", `import "google/protobuf/timestamp.proto"; message Base { google.protobuf.Timestamp at = 1; }`)
	types := file("types", `import "base"; import "google/type/date.proto"; message T { Base b = 1; google.type.Date d = 2; }`)
	const both = `import "types"; import "base"; message M { T t = 1; Base b = 2; }`
	for name, c := range map[string]struct {
		text       string
		references []codecs.NamedSchema
		shared     int // files; -1 for an error
	}{
		"the same imports": {both, []codecs.NamedSchema{base, types}, 3},
		"in another order": {both, []codecs.NamedSchema{types, base}, 3},
		"a further import": {
			`import "more"; import "google/type/date.proto"; message M { More m = 1; google.type.Date d = 2; }`,
			[]codecs.NamedSchema{base, types, file("more", `import "types"; message More { T t = 1; }`)}, 3,
		},
		"a changed import":          {both, []codecs.NamedSchema{base, file("types", `message T { int32 n = 1; }`)}, 1},
		"a changed indirect import": {both, []codecs.NamedSchema{file("base", `message Base { bool b = 1; }`), types}, 0},
		"a replaced built-in file": {both, []codecs.NamedSchema{
			base, types, file("google/type/date.proto", `package google.type; message Date { string text = 1; }`),
		}, 1},
		"a missing indirect import": {`import "types"; message M { T t = 1; }`, []codecs.NamedSchema{types}, -1},
		"a symbol of an import":     {`import "types"; message T {}`, []codecs.NamedSchema{base, types}, -1},
	} {
		describe := func(s *Schema, err error) string {
			if err != nil {
				return err.Error()
			}
			m, _ := s.Message("")
			return fmt.Sprint(s.AllNames(), fieldNames(m.root))
		}
		var compiler Compiler
		first, err := compiler.ParseSchema(t.Context(), file("", both).Text, []codecs.NamedSchema{base, types})
		if err != nil {
			t.Fatal(err)
		}
		text := file("", c.text).Text
		second, err := compiler.ParseSchema(t.Context(), text, c.references)
		if got, want := describe(second, err), describe(ParseSchema(t.Context(), text, c.references)); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
		shared := -1
		if err == nil {
			isOwn := func(f *importedFile) bool { return !slices.Contains(first.imports, f) }
			shared = len(slices.DeleteFunc(slices.Clone(second.imports), isOwn))
		}
		if shared != c.shared {
			t.Errorf("%s: %d shared files, want %d (%v)", name, shared, c.shared, err)
		}
		runtime.KeepAlive(first)
	}
}
