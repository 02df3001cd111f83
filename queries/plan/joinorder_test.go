package plan

import (
	"fmt"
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
		joins   int    // the number of joins that pair on arrival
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
		{join + `,"distinct":{"by":["left.k"],"within":"1s"}`, 0, needsOrderedRows},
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

func TestJoinNeedsNoOrder(t *testing.T) {
	t.Parallel()
	const (
		minute = `"window":{"tumbling":"1m"}`
		day    = `"window":{"tumbling":"1d","time_zone":"Europe/Berlin"}`
		counts = `"aggregate":{"n":"count()","total":"sum(right.x)"},"group_by":["left.a"],`
	)
	for _, c := range []struct {
		join, reader string
		want         bool
	}{
		{minute, counts + minute, true},
		{minute, counts + `"window":{"tumbling":"1h"},"filter":"left.a != 3"`, true},
		{minute, counts + `"window":{"hopping":"10m","every":"2m"},"emit":"changes"`, true},
		{minute + `,"type":"full"`, counts + minute, true},
		{minute + `,"type":"semi"`, `"aggregate":{"n":"count()"},` + minute, true},
		{day, counts + day, true},

		{minute, `"select":{"a":"left.a"}`, false},
		{minute, counts + `"window":{"tumbling":"90s"}`, false},
		{minute, counts + `"window":{"hopping":"1m","every":"30s"}`, false},
		{minute, counts + `"window":{"session":"1m"}`, false},
		{minute, counts + `"ttl":"1m"`, false},
		{minute, `"aggregate":{"n":"count()","x":"first(right.x)"},` + minute, false},
		{minute, `"aggregate":{"x":"max(right.x)"},` + minute, false}, // it keeps the first of 1 and 1.0
		{minute + `,"dedupe_once":true`, counts + minute, false},
		{minute + `,"type":"semi","filter":"left.x < right.x"`, `"aggregate":{"n":"count()"},` + minute, false},
		{`"window":{"within":"1m"}`, counts + minute, false},
		{day, counts + `"window":{"tumbling":"1d"}`, false},
		{day, counts + `"window":{"tumbling":"1d","time_zone":"Asia/Tokyo"}`, false},
	} {
		const side = `{"topic":"flights","event_time":"t"}`
		p := planOf(t, specTopics{}, fmt.Sprintf(`{"name":"q","join":{"left":%s,"right":%s,"on":[["k","k"]],%s},%s}`,
			side, side, c.join, c.reader))
		s := p.last()
		if got := s.joins()[0].needsNoOrder(s); got != c.want {
			t.Errorf("a join with %s, then %s: %v, want %v", c.join, c.reader, got, c.want)
		}
	}
}
