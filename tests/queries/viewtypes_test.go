package queries

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/queries/results/view"
	"leat/queries/spec/sqltable"
)

// typedValues has values of each type in ascending order, as JSON. For most types, their texts sort differently.
var typedValues = []struct {
	name   string
	values []string
}{
	{"interval", []string{`"PT-1H"`, `"PT9H"`, `"PT10H"`, `"PT26H"`, `"P3D"`}},
	{"numeric", []string{`"-Infinity"`, `0.1`, `0.10000000000000000001`, `"Infinity"`, `"NaN"`}},
	{"double precision", []string{`"-Infinity"`, `-1`, `1e300`, `"Infinity"`, `"NaN"`}},
	{"real", []string{`"-Infinity"`, `0.1`, `0.2`, `10`, `"NaN"`}},
	{"date", []string{`"-infinity"`, `"0100-01-01 BC"`, `"0044-03-15 BC"`, `"2026-03-05"`, `"10000-01-01"`}},
	{"timestamptz", []string{`"0044-03-15 00:00Z BC"`, `"0001-01-01 00:00Z"`, `"2026-03-05 09:30Z"`, `"10000-01-01 00:00Z"`,
		`"infinity"`}},
	{"time", []string{`"00:00"`, `"09:30"`, `"09:30:00.25"`, `"10:00"`, `"24:00"`}},
	{"timetz", []string{`"10:00+05"`, `"09:00+02"`, `"08:00+00"`, `"07:00-02"`, `"06:00-05"`}},
	{"uuid", []string{`"0A000000000000000000000000000000"`, `"0b000000000000000000000000000000"`,
		`"10000000000000000000000000000000"`, `"a0000000000000000000000000000000"`, `"B0000000000000000000000000000000"`}},
	{"bytea", []string{`"AA=="`, `"aA=="`, `"0A=="`, `"+A=="`, `"/w=="`}},
	{"character(3)", []string{`""`, `"a"`, `"a\t"`, `"ab"`, `"b"`}},
	{"interval[]", []string{`[]`, `["PT9H"]`, `["PT9H","PT1H"]`, `["PT10H"]`, `["P1D"]`}},
	{"integer[]", []string{`[]`, `[1,2]`, `[1,null]`, `[10]`, `[null]`}},
}

// withTypedViews calls test for each type and each kind of view. Column v has the values of that type, and is the key.
// Column n has their positions in typedValues.
func withTypedViews(t *testing.T, test func(t *testing.T, s *sourceScene, query string, values []string)) {
	for _, c := range typedValues {
		t.Run(c.name, func(t *testing.T) {
			withOrders(t, func(t *testing.T, s *sourceScene) {
				d := sqltable.Definition{Name: "t", Kind: sqltable.Declared, Columns: []sqltable.Column{{Name: "v"}, {Name: "n"}}}
				s.check(d.Columns[0].Type.UnmarshalText([]byte(c.name)))
				s.check(d.Columns[1].Type.UnmarshalText([]byte("integer")))
				s.check(s.declare(d, false))
				for n, v := range c.values {
					s.produce("t", fmt.Sprintf(`{"v":%s,"n":%d}`, v, n))
				}
				s.create(sqlSpec("statement", "SELECT v, max(n) AS n FROM t GROUP BY v"))
				s.create(named("spec", `"source":{"query":"statement"}`))
				s.create(sqlSpec("over_spec", "SELECT v, max(n) AS n FROM spec GROUP BY v"))
				settle()
				for _, query := range []string{"statement", "spec", "over_spec"} {
					if query != "over_spec" || c.name != "character(3)" { // there it is a text
						test(t, s, query, c.values)
					}
				}
			})
		})
	}
}

func positionIn(t *testing.T, row []byte) int {
	t.Helper()
	var members struct{ N int }
	if err := json.Unmarshal(row, &members); err != nil {
		t.Fatal(err)
	}
	return members.N
}

// TestViewsAreSortedByType reads pages of two rows, so that it also checks where each page continues.
func TestViewsAreSortedByType(t *testing.T) {
	t.Parallel()
	withTypedViews(t, func(t *testing.T, s *sourceScene, query string, _ []string) {
		for by, want := range map[string][]int{"v": {0, 1, 2, 3, 4}, "-v": {4, 3, 2, 1, 0}, "-v,n": {4, 3, 2, 1, 0}} {
			var got []int
			for order, more := (view.Order{By: by, Limit: 2}), true; more; more = order.After != "" {
				page, err := s.Views.ViewInOrder(t.Context(), query, order)
				s.check(err)
				for _, row := range page.Rows {
					got = append(got, positionIn(t, row))
				}
				order.After = page.Next
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s in the order %s has the rows %v, want %v", query, by, got, want)
			}
		}
	})
}

// TestKeysOfViewsAreReadByType: a row is found by the value as it was written, and as the row shows it.
func TestKeysOfViewsAreReadByType(t *testing.T) {
	t.Parallel()
	withTypedViews(t, func(t *testing.T, s *sourceScene, query string, values []string) {
		page, err := s.Views.ViewInOrder(t.Context(), query, view.Order{By: "n", Limit: len(values)})
		s.check(err)
		for n, written := range values {
			var shown struct{ V json.RawMessage }
			s.check(json.Unmarshal(page.Rows[n], &shown))
			for _, key := range []string{written, string(shown.V)} {
				if row, err := s.Views.View(t.Context(), query, []string{key}, nil); err != nil || positionIn(t, row) != n {
					t.Errorf("%s has %s for the key %s, error %v", query, row, key, err)
				}
			}
		}
	})
}

// TestKeysAreNotRounded: a key finds neither the group of a nearby value, nor the group of the value that it has in
// quotes.
func TestKeysAreNotRounded(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.create(sqlSpec("q", "SELECT v::numeric(5,1) AS v, count(*) AS n FROM orders GROUP BY 1"))
		settle()
		for key, found := range map[string]bool{"5": true, "5.00": true, "5.01": false, `"5"`: false, "null": false} {
			if row, err := s.Views.View(t.Context(), "q", []string{key}, nil); (err == nil) != found {
				t.Errorf("the key %s gives %s, error %v", key, row, err)
			}
		}
	})
}

func TestScrapeOfInfiniteNumbersInSQL(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.create(sqlSpec("q", "SELECT count(*) * 'Infinity'::float8 AS x, 'NaN'::text AS word FROM orders"))
		settle()
		rows, err := s.Views.OpenView(t.Context(), "q", view.Order{})
		s.check(err)
		text, err := rows.AppendPrometheus(t.Context(), nil)
		s.check(err)
		s.check(rows.Close())
		if !strings.HasSuffix(string(text), `leat_view_x{query="q"} +Inf`+"\n") {
			t.Errorf("the scrape is\n%s", text)
		}
	})
}
