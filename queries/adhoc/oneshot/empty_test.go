package oneshot

import (
	"fmt"
	"slices"
	"testing"

	"leat/internal/fault"
	"leat/queries/spec"
)

// TestEmptyExpressions: an expression or a path without content is a problem of its member.
func TestEmptyExpressions(t *testing.T) {
	t.Parallel()
	const source, sides = `"source":{"topic":"t"},`, `"left":{"topic":"t"},"right":{"topic":"t"},`
	const on = sides + `"on":{"left_key":"a","right_key":"a"},`
	check := func(places map[string]string, parse func(body []byte) spec.Problems) {
		for pointer, members := range places {
			for _, empty := range []string{"", " ", "()"} {
				problems := parse(fmt.Appendf(nil, "{"+members+"}", empty))
				named := slices.ContainsFunc(problems, func(p spec.Problem) bool { return p.Pointer == pointer })
				if !named || problems[0].Kind != fault.Invalid {
					t.Errorf("%q at %s: %s", empty, pointer, problems)
				}
			}
		}
	}
	check(map[string]string{
		"/source/event_time":       `"source":{"topic":"t","event_time":%q}`,
		"/filter":                  source + `"filter":%q`,
		"/filter/0/field":          source + `"filter":[{"field":%q,"op":"exists"}]`,
		"/distinct/by":             source + `"distinct":{"by":%q,"within":"1h"}`,
		"/aggregate/group_by/0":    source + `"aggregate":{"group_by":[%q]}`,
		"/aggregate/aggs/0/field":  source + `"aggregate":{"aggs":[{"fn":"sum","field":%q}]}`,
		"/transform/left_fields/0": source + `"transform":{"left_fields":[%q]}`,
	}, func(body []byte) spec.Problems {
		_, problems := ParseQuery(t.Context(), body, nil)
		return problems
	})
	check(map[string]string{
		"/on/left_key":         sides + `"on":{"left_key":%q,"right_key":"a"}`,
		"/on/right_key":        sides + `"on":{"left_key":"a","right_key":%q}`,
		"/emit/left_fields/0":  on + `"emit":{"left_fields":[%q]}`,
		"/emit/right_fields/0": on + `"emit":{"right_fields":[%q]}`,
	}, func(body []byte) spec.Problems {
		_, problems := ParseJoin(t.Context(), body, nil)
		return problems
	})
}
