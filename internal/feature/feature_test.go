package feature

import (
	"strings"
	"testing"

	"leat/internal/fault"
)

func TestRequire(t *testing.T) {
	f := Feature{Since: V08, Name: "teleportation"}
	err := V07.Require(f)
	if V07.Has(f) || fault.KindOf(err) != fault.Unavailable || fault.CodeOf(err) != "not_ready" ||
		!strings.Contains(err.Error(), "release 0.7 has no teleportation") {
		t.Errorf("before its version: %v", err)
	}
	for _, v := range []Version{V08, V08 + 1} {
		if err := v.Require(f); err != nil || !v.Has(f) {
			t.Errorf("at version %s: %v", v, err)
		}
	}
}
