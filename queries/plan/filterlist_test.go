package plan

import (
	"strings"
	"testing"
)

func TestExpressionsInFilterLists(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ members, plan, problem string }{
		{`"filter":["a > 1 or b > 2","c"]`, "filter (a > 1 or b > 2) and c", ""},
		{`"filter":[{"or":["a",{"and":["b",{"not":"c or d"}]}]}]`, "filter a or b and not (c or d)", ""},
		{`"filter":["a > 1",{"field":"b","op":"eq","value":2}]`, "filter a > 1 and b == 2", ""},
		{`"window":{"tumbling":10},"aggregate":{"n":"count()"},"having":["n > 1","n < 5"]`, "n > 1 and n < 5", ""},
		{`"filter":["a or b","t > now() - 5"]`, "(a or b) and now() < t + 5", ""},
		{`"filter":["t > now() - 5",{"field":"a","op":"exists"}]`, "", "/filter/0"},
		{`"filter":["a","b >"]`, "", "/filter/1"},
		{`"filter":["a",{"or":["b","c + 1"]}]`, "", "/filter/1/or/1"},
		{`"filter":["a"," "]`, "", "/filter/1"},
	} {
		text := `{"name":"q","source":{"topic":"in"},` + c.members + `}`
		p, _, problems := Names{Topics: topicIn(t)}.Compile(t.Context(), []byte(text))
		switch {
		case c.problem != "" || len(problems) > 0:
			if len(problems) != 1 || problems[0].Pointer != c.problem {
				t.Errorf("%s: problems %v, want one at %q", c.members, problems, c.problem)
			}
		case !strings.Contains(p.String(), c.plan):
			t.Errorf("%s: plan\n%s\nwant %s", c.members, p, c.plan)
		}
	}
}
