package queries

import (
	"strings"
	"testing"
)

// TestSinkKeyOfGroups: the groups of a stream may not overwrite each other in a target that keeps one row per key.
func TestSinkKeyOfGroups(t *testing.T) {
	const daily = `"source":{"topic":"t","event_time":"t","max_out_of_orderness":"0s"},"window":{"tumbling":"1d"},
		"aggregate":{"n":"count()"},`
	const bySKU, byBoth = daily + `"group_by":["sku"],`, daily + `"group_by":["sku","c"],`
	const kv, postgres = `"sink":{"kv":"out","key":`, `"sink":{"postgres":"w","table":"out","key":`
	const both = `"sql":"SELECT sku, c, count(*) AS n FROM t GROUP BY 1, 2",`
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.fill("t", `{"t":1,"sku":1,"c":"a","j":{"a":1},"f":0.5,"d":0.12345678901234567891}`)
		for _, c := range []struct{ members, advice string }{
			{both + kv + `"c"}`, `["sku", "c"]`},
			{both + kv + `"n"}`, `["sku", "c"]`},
			{both + kv + `["sku","c"]}`, ""},
			{both + `"sink":{"topic":"out","key":"c"}`, ""},
			{`"sql":"SELECT c, count(*) AS n FROM t GROUP BY sku, c",` + kv + `"c"}`, "all that it groups by"},
			{`"sql":"SELECT j, f, d, count(*) AS n FROM t GROUP BY 1, 2, 3",` + kv + `["j","f","d"]}`, ""},
			{`"sql":"SELECT c || sku AS id, count(*) AS n FROM t GROUP BY sku, c",` + kv + `"id"}`, ""},
			{bySKU + postgres + `"window_start"}`, `write "key": ["sku", "window_start"]`},
			{bySKU + postgres + `["sku","window_start"]}`, ""},
			{bySKU + postgres + `"sku"}`, ""},
			{byBoth + kv + `"c"}`, `write "key": ["sku", "c"]`},
			{byBoth + kv + `"c + string(sku)"}`, ""},
			{byBoth + `"top":{"n":1,"by":"n","per":["c"]},` + kv + `"c"}`, ""},
		} {
			text := named("q", c.members)
			names := s.Changes.PlanNames(t.Context())
			_, _, problems := names.Compile(t.Context(), []byte(text))
			if (c.advice == "") != (problems == nil) || problems != nil && !strings.Contains(problems[0].Message, c.advice) {
				t.Errorf("%s has the problems %v, want %q", text, problems, c.advice)
			}
			names.Existing = true
			if _, _, problems := names.Compile(t.Context(), []byte(text)); problems != nil {
				t.Errorf("as a stored query, %s has the problems %v", text, problems)
			}
		}
	})
}
