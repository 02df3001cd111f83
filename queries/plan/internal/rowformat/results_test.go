package rowformat

import (
	"testing"

	"leat/codecs"
	"leat/queries/spec"
)

// TestStoredPaths: a path finds the members with dots in their names, at any depth. A member with the name of the first
// step wins, and otherwise the one with the longest name.
func TestStoredPaths(t *testing.T) {
	t.Parallel()
	object := func(of *codecs.Type, names ...string) *codecs.Type {
		row := &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}
		for _, name := range names {
			row.Fields = append(row.Fields, codecs.TypeField{Name: name, Type: of})
		}
		return row
	}
	side := object(codecs.UnknownType(), "a.b", "a.b.c", "x", "x.y", "list[0]")
	f := &resultFormat{writer: &spec.Writer{}, row: object(side, "left", "g.h")}
	for text, want := range map[string]string{
		"left":           "left",
		"other.a.b":      "other.a.b",
		"g.h":            `["g.h"]`,
		"g.h.none":       `["g.h"].none`,
		"g.h.a.b":        `["g.h"]["a.b"]`,
		"left.a":         "left.a",
		"left.a.b.d":     `left["a.b"].d`,
		"left.a.b.c":     `left["a.b.c"]`,
		"left.x.y":       "left.x.y",
		"left.list[0].z": `left["list[0]"].z`,
	} {
		path, err := codecs.ParsePath(text)
		if got := f.stored(path).String(); err != nil || got != want {
			t.Errorf("%s is stored at %s, want %s (%v)", text, got, want, err)
		}
	}
}
