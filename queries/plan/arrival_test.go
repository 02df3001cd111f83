package plan

import (
	"strings"
	"testing"
)

func TestChooseArrival(t *testing.T) {
	t.Parallel()
	const (
		sides  = `"left":{"topic":"a"},"right":{"topic":"b"},"on":[["k","k"]],"window":{"within":"1s"}`
		third  = `"as":"c","right":{"topic":"c"},"on":[["left.k","k"]],"window":{"within":"1s"}`
		emit   = `"emit":"changes",`
		join   = emit + `"join":{` + sides + `}`
		groups = `,"window":{"tumbling":"1m"},"aggregate":`
		staged = `"with":{"s":{` + join + `,"select":{"k":"left.k"}}},"source":{"query":"s"}`
	)
	for _, c := range []struct {
		members string
		joins   int    // that pair on arrival
		notice  string // "" if there must be none
	}{
		{`"join":{` + sides + `}`, 0, ""},
		{join, 1, ""},
		{emit + `"join":{"type":"semi",` + sides + `}`, 1, ""},
		{emit + `"join":{"type":"semi","filter":"left.v < right.v",` + sides + `}`, 0, "further condition"},
		{emit + `"join":{"type":"anti",` + sides + `}`, 0, "without a partner"},
		{emit + `"join":[{` + sides + `},{` + third + `}]`, 2, ""},
		{emit + `"join":[{"dedupe_once":true,` + sides + `},{` + third + `}]`, 1, "an earlier right row"},
		{emit + `"join":[{` + sides + `},{"dedupe_once":true,` + third + `}]`, 0, "a later join"},
		{join + groups + `{"n":"count()","s":"sum(left.v)","m":"max(left.v)"}`, 1, ""},
		{join + groups + `{"v":"last(left.v)"}`, 0, "last(left.v) depends on the order"},
		{join + `,"distinct":{"by":["left.k"],"within":"1s"}`, 0, laterStepWaits},
		{staged, 1, ""},
		{staged + groups + `{"n":"count()"}`, 0, "only final rows"},
		{emit + staged + groups + `{"n":"count()"}`, 1, ""},
	} {
		p, _, problems := Names{Topics: everyTopic{}}.Compile(t.Context(), []byte(`{"name":"q",`+c.members+`}`))
		if p == nil {
			t.Fatalf("%s: %s", c.members, problems)
		}
		joins, notices := strings.Count(p.String(), "pairs on arrival"), strings.Join(p.Notices, "; ")
		if joins != c.joins || !strings.Contains(notices, c.notice) || c.notice == "" && notices != "" {
			t.Errorf("%s: %d joins pair on arrival, notices %q; want %d and %q", c.members, joins, notices, c.joins, c.notice)
		}
		if joins > 0 && p.Repeatable() {
			t.Errorf("%s is repeatable, although the order of its rows is not", c.members)
		}
	}
}
