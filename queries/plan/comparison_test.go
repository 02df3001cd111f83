package plan

import (
	"fmt"
	"strings"
	"testing"
)

// TestComparisonsWithOneRowHaveRanks counts the joins that find the rows between two bounds by their ranks. Without
// ranks, a semi join would emit just as few rows, but would test all of them for each change of the bound.
func TestComparisonsWithOneRowHaveRanks(t *testing.T) {
	t.Parallel()
	tables := readPinnedTables(t)
	for condition, want := range map[string]int{
		"a > (SELECT avg(a) FROM t)":                                                     1,
		"(SELECT avg(f) FROM u) <= n":                                                    1,
		"a <> (SELECT count(*) FROM u)":                                                  1,
		"a < (SELECT a FROM tags)":                                                       1,
		"s >= (SELECT max(s) FROM u)":                                                    1,
		"d > (SELECT max(ts) FROM u) - INTERVAL '1 day'":                                 1,
		"a > (SELECT avg(a) FROM t) + (SELECT stddev(a) FROM t)":                         1,
		"a > (SELECT avg(a) FROM t o WHERE o.s = t.s)":                                   1,
		"a BETWEEN (SELECT min(a) FROM u) AND (SELECT avg(a) FROM u)":                    2,
		"a > (SELECT avg(a) FROM t) OR ok":                                               0,
		"EXISTS (SELECT FROM u WHERE u.id = t.id) AND a > (SELECT 1 + max(a) FROM tags)": 1,
	} {
		p := tables.compile(t, false, "SELECT id FROM t WHERE "+condition)
		if got := joinsWithRanks(p); len(got) != want {
			t.Errorf("%s has ranks in the joins %q, want %d:\n%s", condition, got, want, p)
		}
		if got := joinsWithRanks(tables.compile(t, true, "SELECT id FROM t WHERE "+condition)); got != nil {
			t.Errorf("%s has ranks in the joins %q, against the choice", condition, got)
		}
	}
}

// TestTooManyComparisonsForRanks has more conditions than a plan may have steps.
func TestTooManyComparisonsForRanks(t *testing.T) {
	t.Parallel()
	var conditions []string
	for i := range 1001 {
		conditions = append(conditions, fmt.Sprintf("n + %d <> low", i))
	}
	statement := "SELECT id FROM t, (SELECT min(a) AS low FROM u) s WHERE " + strings.Join(conditions, " AND ")
	if got := joinsWithRanks(readPinnedTables(t).compile(t, false, statement)); got != nil {
		t.Errorf("%d joins have ranks", len(got))
	}
}
