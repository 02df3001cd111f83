package plan

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"leat/connectors"
	"leat/internal/testenv"
)

// repeated formats the numbers from 0 to n-1 with format, and joins the results with commas.
func repeated(n int, format string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(parts, ",")
}

// TestSpecLimits: each limit of a spec accepts the limit itself, and refuses one more.
func TestSpecLimits(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const window = `,"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}`
	nested := func(n int) string {
		return `,"filter":[` + strings.Repeat(`{"not":`, n-1) + `{"field":"a","op":"exists"}` + strings.Repeat("}", n-1) + "]"
	}
	for _, c := range []struct {
		limit   int
		members func(n int) string
		want    string
	}{
		{64, func(n int) string { return window + `,"group_by":[` + repeated(n, `"f%d"`) + "]" }, `"group_by" has more than 64 fields`},
		{
			256,
			func(n int) string {
				return `,"window":{"tumbling":"1h"},"aggregate":{` + repeated(n, `"a%d":"count()"`) + "}"
			},
			`"aggregate" has more than 256 fields`,
		},
		{1024, func(n int) string { return `,"select":{` + repeated(n, `"s%d":"x"`) + "}" }, `"select" has more than 1024 fields`},
		{
			1024,
			func(n int) string {
				return `,"filter":[` + repeated(1, `{"field":"x%d","op":"exists"}`) + `],"select":{` + repeated(n-1, `"s%[1]d":"f%[1]d"`) + "}"
			},
			"the query uses more than 1024 different fields",
		},
		{1000, func(n int) string { return `,"filter":[` + repeated(n, `{"field":"x","op":"eq","value":%d}`) + "]" }, "at most 1000 conditions"},
		{64, nested, "conditions can be nested at most 64 deep"},
		{10_000, func(n int) string { return `,"filter":[{"field":"x","op":"in","value":[` + repeated(n, "%d") + "]}]" }, `the list of "in" has more than 10000 values`},
		{
			1<<20 - len(`{"name":"q","source":{"topic":"flights"}}`),
			func(n int) string { return strings.Repeat(" ", n) },
			"the query spec is longer than 1048576 bytes",
		},
	} {
		for _, n := range []int{c.limit, c.limit + 1} {
			body := `{"name":"q","source":{"topic":"flights"}` + c.members(n) + "}"
			plan, _, problems := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}.Compile(context.Background(), []byte(body))
			switch {
			case n == c.limit && plan == nil:
				t.Errorf("%s: refused at the limit: %s", c.want, problems)
			case n > c.limit && (len(problems) == 0 || !strings.Contains(problems.String(), c.want)):
				t.Errorf("%s: accepted beyond the limit: %s", c.want, problems)
			}
		}
	}
}

// TestTooManyFieldsPosition: the problem points to the expression that names the first field beyond the limit.
func TestTooManyFieldsPosition(t *testing.T) {
	t.Parallel()
	var arrays []string
	for i := range 4 {
		arrays = append(arrays, `"x0 in [`+repeated(256, fmt.Sprintf("x%d%%d", i))+`]"`)
	}
	// x0 and all but the last of the others fill the 1,024 columns.
	source := `{"topic":"flights","filter":[` + strings.Replace(strings.Join(arrays, ","), ",x3255", "", 1) + `]}`
	const window = `,"window":{"tumbling":"1h"}`
	for members, want := range map[string]string{
		`"source":%s,"filter":"more > 1"`:                                                  "/filter",
		`"source":%s,"lookup":{"kv":"ns","key":"more","as":"v"}`:                           "/lookup/key",
		`"source":%s,"group_by":["x0","more"]` + window:                                    "/group_by/1",
		`"source":%s,"aggregate":{"n":"sum(more)"}` + window:                               "/aggregate/n",
		`"source":%s,"select":{"a":"x0","b":"more"}`:                                       "/select/b",
		`"with":{"s":{"source":%s,"top":{"by":"more","n":1}}},"source":{"query":"s"}`:      "/with/s/top",
		`"with":{"s":{"source":%s}},"source":{"query":"s"},"filter":"more > 1"`:            "/filter",
		`"join":{"left":%s,"right":{"topic":"flights"},"on":[["more","a"]]` + window + `}`: "/join/on/0/0",
	} {
		body := `{"name":"q",` + fmt.Sprintf(members, source) + "}"
		_, _, problems := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(body))
		if len(problems) != 1 || problems[0].Pointer != want || !strings.Contains(problems[0].Message, "different fields") {
			t.Errorf("%s: want a problem at %s, got %s", members, want, problems)
		}
	}
}
