package spec

import (
	"strings"
	"testing"
)

func TestRenamed(t *testing.T) {
	t.Parallel()
	for _, text := range []string{ // @ marks the places that change
		"{ // a\n\"name\": \"@\", /* é */ \"source\": {\"topic\": \"a\"}}",
		`{"name":"r","source":[{"query":"@"},{"query":"b"},{"query":"@"}],"select":{"query":"a","name":"a"}}`,
		`{"with":{"s":{"source":{"query":"@"}}},"join":{"left":{"query":"s"},"right":{"query":"@"}}}`,
		`{"name":"@","with":{"a":{"source":{"topic":"t"}}},"source":{"query":"a"}}`,
		`{"source":{"values":[{"query":"a"}]}}`,
		`{"name":"r","sql":"TABLE a"}`,
	} {
		got := Renamed([]byte(strings.ReplaceAll(text, "@", "a")), "a", "longer")
		if want := strings.ReplaceAll(text, "@", "longer"); string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
