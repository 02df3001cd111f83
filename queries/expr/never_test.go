package expr

import (
	"strings"
	"testing"
)

// TestFutileComparisons: comparisons of values that have no kind in common are named.
func TestFutileComparisons(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`len(a) == upper(b)`:                        `len(a) == upper(b) is never true: it compares int with string`,
		`x > 1 and not (lower(a) != 5)`:             `lower(a) != 5 is always true: it compares string with int`,
		`split(a, ",") < split(b, ",")`:             `split(a, ",") < split(b, ",") compares arrays, which have no order`,
		`len(a) in ["1", "2"]`:                      `len(a) in ["1", "2"] is never true: it compares int with string`,
		`any(list, upper(.a) == 1)`:                 `upper(.a) == 1 is never true: it compares string with int`,
		`len(a) in ["1", 2]`:                        "",
		`len(a) in ["1", nil]`:                      "",
		`a == upper(b) and len(a) == 1.5 and b < a`: "",
		`split(a, ",") == split(b, ",")`:            "",
		`upper(a) == nil`:                           "",
	} {
		e, err := Parse(text, &Fields{})
		if err != nil {
			t.Errorf("%s: %v", text, err)
		} else if got := strings.Join(e.FutileComparisons(), "; "); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
