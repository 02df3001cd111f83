package expr

import (
	"fmt"
	"strings"
	"testing"
)

// TestSQLSyntaxHasAdvice: the error for a part of SQL says what to write instead.
func TestSQLSyntaxHasAdvice(t *testing.T) {
	for text, want := range map[string]string{
		"sum(x) over (order by x)":                       `use "over"`,
		"ROW_NUMBER() OVER (PARTITION BY k ORDER BY t)":  `use "over"`,
		"x / sum(x) over ()":                             `use "over"`,
		"lag(x) over w":                                  `use "over"`,
		"count(*) filter (where x > 1)":                  `"filter": "y > 1"`,
		"percentile_cont(0.5) within group (order by x)": "percentile(x, 95)",
		"x in (select id from t)":                        `a stage in "with"`,
		"exists (select 1 from t)":                       `a stage in "with"`,
		"x > (SELECT avg(x) FROM t)":                     `a stage in "with"`,
		"a is distinct from b":                           "a != b",
		"a IS NOT DISTINCT FROM b":                       "a == b",
		"extract(hour from t)":                           "hour(t)",
		"position('a' in s)":                             "indexOf",
		"trim(leading '0' from s)":                       "ltrim(s, chars)",
		"substring(s from 2 for 3)":                      "substring(s, from, n)",
		"t at time zone 'UTC'":                           `hour(t, "Europe/Berlin")`,
		"t > timestamp '2026-01-01 00:00'":               `date("2026`,
		"t + interval 5 minute":                          `duration("15m")`,
		"s similar to 'a%'":                              "matches",
		"a->>'b' = 'c'":                                  "a.b",
		"x in array[1, 2]":                               "[1, 2]",
		"x = any(list)":                                  "x in list",
		"x mod 2 = 0":                                    "a % b",
		"x div 2":                                        "int(a / b)",
		`s collate "C"`:                                  "lower(a)",
		"string_agg(s, ',' order by s)":                  `"top"`,
		"x > 1 group by k":                               `"group_by"`,
		"x > 1 limit 5":                                  `"top"`,
		"count(*) from t":                                `"source"`,
		"x > 1 where y":                                  `"filter"`,
		"last_value(x) ignore nulls":                     "x != null",
		"cast(x as int)":                                 "int(x)",
		"row_number()":                                   `"over"`,
		"lag(x)":                                         `"lag"`,
	} {
		if _, err := compileText(text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s\n got %v\nwant %s", text, err, want)
		}
	}
	for _, text := range []string{"over > limit", "array[0] > position", "Time Zone == 'a'", "a.over + a.from", "a - -b > 1"} {
		if _, err := compileText(text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}
