package plan

import (
	"strings"
	"testing"

	"leat/connectors"
	"leat/queries/relation"
)

// TestInvalidUsesOfNow: each misuse of now() gives exactly one problem, which suggests a valid alternative.
func TestInvalidUsesOfNow(t *testing.T) {
	t.Parallel()
	const (
		stream, table = `"source":{"topic":"in"},`, `"source":{"topic":"in","table":{"key":"id"}},`
		recent, count = `"filter":"t > now() - 1000"`, `,"aggregate":{"n":"count()"}`
		example       = `created > now() - duration('24h')`
		tables        = `"on":[["id","id"]],"left":{"topic":"in","table":true},"right":{"topic":"in","table":true}`
	)
	for _, c := range []struct{ members, pointer, says string }{
		{stream + `"select":{"age":"now() - t"}`, "/select/age", example},
		{table + `"aggregate":{"n":"max(now() - t)"}`, "/aggregate/n", example},
		{table + `"aggregate":[{"fn":"count","as":"n",` + recent + `}]`, "/aggregate/0/filter", example},
		{table + `"group_by":[{"old":"t < now()"}]` + count, "/group_by/0/old", example},
		{`"join":{` + tables + `,"filter":"left.t < now()"}`, "/join/filter", example},
		{stream + `"filter":"date(t) == date(now())"` + count, "/filter", "rows of today"},
		{stream + `"filter":"t > now() or t < now() - 5"`, "/filter", "union"},
		{stream + recent + count + `,"window":{"tumbling":"1h"}`, "/window", "rolling result"},
		{`"source":{"topic":"in",` + recent + `},"ttl":"1h"` + count, "/ttl", "rolling result"},
		{stream + recent + `,"distinct":{"by":["id"],"within":"1h"}`, "/distinct", "in a stage"},
		{stream + recent + `,"sink":{"kv":"out","key":"id"}`, "/sink/key", `"group_by": ["id"]`},
		{`"join":{"on":[["id","id"]],"left":{"topic":"in"},"right":{"topic":"in","table":{"ttl":"1d"},` + recent + `}}`,
			"/join/right/filter", `its "ttl"`},
	} {
		_, _, problems := Names{Topics: topicIn(t), SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(`{"name":"q",`+c.members+`}`))
		if len(problems) != 1 || problems[0].Pointer != c.pointer || !strings.Contains(problems[0].Message, c.says) {
			t.Errorf("%s:\n%swant %s: %s", c.members, problems, c.pointer, c.says)
		}
	}
}

// TestViewAfterTemporalFilter: a query has a view only if its filter can retract rows.
func TestViewAfterTemporalFilter(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		members string
		view    bool
	}{
		{`"filter":"t > now() - 1000"`, true},
		{`"filter":"t < now() - 1000","sink":{"kv":"out","key":"id"}`, false},
		{`"filter":"t < now() - 1000","aggregate":{"n":"count()"}`, true},
		{`"filter":"t < Duration('1s')"`, false},
		{`"filter":"now > duration and t != 'now()'","select":{"now":"duration"}`, false},
	} {
		p, _, problems := Names{Topics: topicIn(t), SinkKinds: connectors.SinkKinds()}.Compile(t.Context(),
			[]byte(`{"name":"q","source":{"topic":"in"},`+c.members+`}`))
		if len(problems) > 0 {
			t.Fatalf("%s: %s", c.members, problems)
		}
		if rows := p.query.Rows; rows.HasView() != c.view || (rows.Changes == relation.Retract) != c.view {
			t.Errorf("%s: view %v, changes %v", c.members, rows.HasView(), rows.Changes)
		}
	}
}
