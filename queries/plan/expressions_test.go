package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/connectors"
	"leat/internal/fault"
	"leat/queries/spec"
)

// expressionPlaces has a spec template for each JSON pointer that takes an expression or a path. %s marks the place.
var expressionPlaces = func() map[string]string {
	const (
		source  = `"source":{"topic":"flights"},`
		window  = `"window":{"tumbling":"1h"},`
		count   = `"aggregate":{"n":"count()"}`
		sides   = `"window":{"within":"1h"},"left":{"topic":"orders"},"right":{"topic":"prices"}`
		join    = `"join":{"on":[["a","a"]],` + sides + `},`
		joinFor = `"join":{"on":[["a","a"]],"window":{"within":"1h"},"left":{"topic":"orders"},"right":{"topic":"prices",`
	)
	places := map[string]string{
		"/source/filter":         `"source":{"topic":"flights","filter":%s}`,
		"/source/event_time":     `"source":{"topic":"flights","event_time":%s}`,
		"/source/table/key/0":    `"source":{"topic":"flights","table":{"key":[%s]}}`,
		"/source/unnest/path":    `"source":{"topic":"flights","unnest":{"path":%s,"as":"e"}}`,
		"/join/filter":           `"join":{"on":[["a","a"]],"filter":%s,` + sides + `}`,
		"/join/on/0/0":           `"join":{"on":[[%s,"a"]],` + sides + `}`,
		"/join/on/0/1":           `"join":{"on":[["a",%s]],` + sides + `}`,
		"/join/right/filter":     joinFor + `"filter":%s}}`,
		"/join/right/event_time": joinFor + `"event_time":%s}}`,
	}
	for pointer, members := range map[string]string{
		"/filter":             `"filter":%s`,
		"/filter/0/field":     `"filter":[{"field":%s,"op":"exists"}]`,
		"/select/x":           `"select":{"x":%s}`,
		"/group_by/0":         window + count + `,"group_by":[%s]`,
		"/group_by/0/x":       window + count + `,"group_by":[{"x":%s}]`,
		"/having":             window + count + `,"having":%s`,
		"/top/by":             window + count + `,"top":{"by":%s,"n":1}`,
		"/top/per":            window + count + `,"top":{"by":"n","n":1,"per":%s}`,
		"/aggregate/x":        window + `"aggregate":{"x":%s}`,
		"/aggregate/0/field":  window + `"aggregate":[{"fn":"count","field":%s}]`,
		"/aggregate/0/by":     window + `"aggregate":[{"fn":"max_by","field":"left.a","by":%s}]`,
		"/aggregate/0/filter": window + `"aggregate":[{"fn":"count","filter":%s}]`,
		"/distinct/by":        `"distinct":{"by":%s,"within":"1h"}`,
		"/lag/by/0":           `"lag":{"by":[%s],"values":{"p":"left.a"},"within":"1h"}`,
		"/lag/values/p":       `"lag":{"by":["left.a"],"values":{"p":%s},"within":"1h"}`,
		"/lookup/key":         `"lookup":{"kv":"k","key":%s,"as":"v"}`,
		"/sink/key":           `"sink":{"topic":"out","key":%s}`,
		"/sink/key of kv":     `"sink":{"kv":"out","key":%s}`,
	} {
		places[pointer], places[pointer+" after a join"] = source+members, join+members
	}
	return places
}()

func compileAt(t *testing.T, place, expression string) (spec.Warnings, spec.Problems) {
	text := `{"name":"q",` + fmt.Sprintf(expressionPlaces[place], fmt.Sprintf("%q", expression)) + `}`
	_, warnings, problems := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(text))
	return warnings, problems
}

// TestEmptyExpressions: an empty expression is reported at its own pointer.
func TestEmptyExpressions(t *testing.T) {
	t.Parallel()
	for place := range expressionPlaces {
		pointer, _, _ := strings.Cut(place, " ")
		for _, empty := range []string{"", " ", "\t\n", "/* a */", "()", ";"} {
			_, problems := compileAt(t, place, empty)
			named := slices.ContainsFunc(problems, func(p spec.Problem) bool { return p.Pointer == pointer })
			if !named || problems[0].Kind != fault.Invalid {
				t.Errorf("%q at %s:\n%s", empty, place, problems)
			}
		}
	}
}

// TestAlwaysFalseComparisons: a comparison that is never true is refused, wherever it stands.
func TestAlwaysFalseComparisons(t *testing.T) {
	t.Parallel()
	const never = `string(a) == 1`
	conditions := []string{"/filter", "/source/filter", "/join/right/filter", "/aggregate/0/filter"}
	values := []string{"/select/x", "/group_by/0/x", "/aggregate/0/field", "/lag/values/p", "/lookup/key", "/join/on/0/1"}
	for _, text := range []string{
		never, `len(a) in ["x", "y"]`, `words(a) < words(b)`, never + " or a == 2", "not (" + never + ")", `string(a) != 1`,
		"(" + never + " ? 1 : a) > 1",
	} {
		for _, place := range slices.Concat(conditions, values) {
			warnings, problems := compileAt(t, place, text)
			if !strings.Contains(problems.String(), "compares") {
				t.Errorf("%s at %s: %q, %s", text, place, warnings, problems)
			}
		}
	}
}

// TestSuspiciousTimeFormats: a time format that is probably a mistake gets a warning.
func TestSuspiciousTimeFormats(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`format_time(t, "[HH]")`:        "are not written",
		`parse_time(s, "MMM d", "UTC")`: "has no year", `parse_time(s, "HH", "Asia/Tokyo")`: "since midnight",
	} {
		warnings, problems := compileAt(t, "/select/x", text)
		if problems != nil || len(warnings) != 1 || !strings.Contains(warnings[0], want) {
			t.Errorf("%s: %q, %s", text, warnings, problems)
		}
	}
}
