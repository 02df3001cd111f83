package api

import (
	"strings"
	"testing"

	"leat/api/node"
	"leat/log/bus"
)

func TestNames(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]bool{
		"a": true, "A.b_c-9": true, "9": true, strings.Repeat("a", 249): true,
		"": false, ".": false, "..": false, "../x": false, "-a": false, "_a": false, "a/b": false, "a b": false,
		"a\n": false, "a\x00": false, "é": false, strings.Repeat("a", 250): false,
	} {
		if got := node.ValidName(name, node.MaxNameBytes); got != want {
			t.Errorf("%q: %v", name, got)
		}
		if got := bus.ValidTopic(name); got != (want || name == "_a") {
			t.Errorf("topic %q: %v", name, got)
		}
	}
}
