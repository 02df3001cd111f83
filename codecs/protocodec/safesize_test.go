package protocodec

import (
	"bytes"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
)

// TestSafeBytes repeats the fields that have the most text for their bytes.
func TestSafeBytes(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("n", 900)
	for name, c := range map[string]struct{ schema, field string }{
		"an enum":            {`message M { repeated E e = 1; } enum E { ` + long + ` = 0; }`, "\x08\x00"},
		"a name":             {`message M { repeated N n = 1; } message N { optional bool ` + long + ` = 1; }`, "\x0A\x02\x08\x00"},
		"an empty map entry": {`message M { map<bool, N> n = 1; } message N { bool ` + long + ` = 1; }`, "\x0A\x00"},
	} {
		for _, details := range []bool{false, true} {
			d := NewDecoder(parse(t, `syntax = "proto3"; `+c.schema), []codecs.Path{{}})
			d.details = details
			safe := d.SafeBytes()
			if _, reason := codecstest.One(d, bytes.Repeat([]byte(c.field), safe/len(c.field))); safe < 500 || reason != "" {
				t.Errorf("%s: %d bytes are safe, and such a record has the reason %q", name, safe, reason)
			}
			if _, reason := codecstest.One(d, bytes.Repeat([]byte(c.field), 20*safe)); !strings.Contains(reason, "as JSON text") {
				t.Errorf("%s: a far longer record has the reason %q", name, reason)
			}
		}
	}
}
