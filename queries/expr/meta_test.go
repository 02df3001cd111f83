package expr

import (
	"strings"
	"testing"
)

// TestMetaText: header() parses back from its printed form, and is refused where there are no headers.
func TestMetaText(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`HEADER('Trace') = "x"`:               `header("Trace") == "x"`,
		`left.header("a b") ?? append_time`:   `left.header("a b") ?? append_time`,
		`has(header("x")) and append_time> 3`: `has(header("x")) and append_time > 3`,
		`any(items, # == header("x"))`:        `any(items, # == header("x"))`,
		`left.offset() + partition()`:         `left.offset() + partition()`,
		`PRODUCE_TIME() - append_time()`:      `produce_time() - append_time()`,
		`left.key() == key()`:                 `left.key() == key()`,
	} {
		e, err := Parse(text, &Fields{WithMeta: true})
		if err != nil {
			t.Errorf("%s: %v", text, err)
		} else if e.String() != want {
			t.Errorf("%s is written %s", text, e)
		}
	}
	for text, reason := range map[string]string{
		`header(trace)`: "literal string", `header("")`: "literal string", `header()`: "literal string",
		`header("a").b`: "must begin with a field", `header("a") + 1`: "string", `a.b("c")`: "methods",
		`offset(1)`: "offset() takes no arguments, not 1", `offset().a`: "must begin with a field",
	} {
		if _, err := Parse(text, &Fields{WithMeta: true}); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := Parse(`header("a")`, &Fields{}); err == nil || !strings.Contains(err.Error(), "not available here") {
		t.Errorf("without headers: %v", err)
	}
}
