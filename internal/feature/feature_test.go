package feature

import (
	"strings"
	"testing"

	"leat/internal/fault"
)

func TestRequire(t *testing.T) {
	f := Feature{Since: V09, Name: "teleportation"}
	err := V08.Require(f)
	if V08.Has(f) || fault.KindOf(err) != fault.Unavailable || fault.CodeOf(err) != "not_ready" ||
		!strings.Contains(err.Error(), "release 0.8 has no teleportation") {
		t.Errorf("before its version: %v", err)
	}
	for _, v := range []Version{V09, V09 + 1} {
		if err := v.Require(f); err != nil || !v.Has(f) {
			t.Errorf("at version %s: %v", v, err)
		}
	}
}
