package postgres

import (
	"fmt"
	"strings"
	"testing"

	"leat/queries/source/store"
)

func TestLabelChanges(t *testing.T) {
	t.Parallel()
	labels := func(system, column string, firstOID uint32, texts string) enumLabels {
		byOID := map[uint32]string{}
		for i, text := range strings.Fields(texts) {
			byOID[firstOID+uint32(i)] = text
		}
		return enumLabels{System: system, Columns: map[string]map[uint32]string{column: byOID}}
	}
	was, earlier := labels("one", "v", 10, "a b"), []store.LabelChange{{Column: "v", From: "gone", To: "gone", Removed: true}}
	for name, c := range map[string]struct {
		now  enumLabels
		want string
	}{
		"added":               {labels("one", "v", 10, "a b c"), "[]"},
		"renamed":             {labels("one", "v", 10, "a c"), "[{v b c false 0}]"},
		"swapped":             {labels("one", "v", 10, "b a"), "[{v a b false 0} {v b a false 0}]"},
		"with its column":     {labels("one", "w", 10, "a c"), "[{w b c false 0}]"},
		"another type":        {labels("one", "v", 20, "c a"), "[{v b b true 0}]"},
		"back again":          {labels("one", "v", 10, "a b gone"), "[{v gone gone false 0}]"},
		"renamed back":        {labels("one", "v", 10, "a gone"), "[{v b gone false 0} {v gone gone false 0}]"},
		"a restored database": {labels("two", "v", 10, "b a"), "[]"},
		"no longer an enum":   {enumLabels{System: "one"}, "[]"},
	} {
		if got := fmt.Sprint(labelChanges(was, c.now, earlier)); got != c.want {
			t.Errorf("%s: the changes are %s, want %s", name, got, c.want)
		}
	}
}
