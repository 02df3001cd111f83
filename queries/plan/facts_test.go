package plan

import (
	"cmp"
	"testing"

	"leat/queries/plan/relation"
)

// TestFacts: the last stage has the facts of all of its nodes, also of those on the right side of a join. It does not
// have those of the stages that it reads, but these count for release 0.4.
func TestFacts(t *testing.T) {
	t.Parallel()
	const (
		stream   = `"source":{"topic":"orders"}`
		numbered = `cannot run "values", "insert_only" or this "unnest"`
		indexed  = `{"topic":"prices","table":{"key":"id"},"unnest":{"path":"parts","as":"part","index":"i"}}`
	)
	type facts = relation.Facts
	for _, c := range []struct {
		members string
		want    facts
		lack04  string // of the plan, if it differs from that of the last stage
	}{
		{stream + `,"filter":"a > 1","lookup":{"kv":"x","key":"a","as":"b"}`, facts{}, ""},
		{stream + `,"distinct":{"by":["id"],"within":"1h"}`, facts{CrossesWindows: true}, ""},
		{stream + `,"lag":{"by":["id"],"values":{"p":"a"},"within":"1h"}`, facts{CrossesWindows: true}, ""},
		{stream + `,"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}`, facts{Combines: true}, ""},
		{stream + `,"window":{"tumbling":"1h"},"top":{"by":"a","n":1}`, facts{Combines: true}, ""},
		{`"source":ORDERS,"filter":"t < now()"`, facts{Timed: true}, ""},
		{`"source":ORDERS,"aggregate":{"b":"bit_or(a)"}`, facts{Combines: true, Lack04: "has no bit_or()"}, ""},
		{`"source":ORDERS,"over":{"values":{"r":"rank()"}}`, facts{CrossesWindows: true, Lack04: `has no "over"`}, ""},
		{
			`"join":{"on":[["id","id"]],"left":ORDERS,"right":` + indexed + `}`,
			facts{Combines: true, CrossesWindows: true, Lack04: numbered}, "",
		},
		{`"source":{"values":[{"a":1}]}`, facts{}, numbered},
		{`"source":ORDERS,"top":{"by":"a","n":1,"offset":2}`, facts{}, `has no "offset"`},
		{`"source":ORDERS,"top":{"by":"a","n":1,"ties":false}`, facts{}, `has no "ties"`},
		{`"sql":"SELECT 1 AS a"`, facts{Lack04: numbered}, LacksSQL},
	} {
		text := tablesOfKeys.Replace(`{"name":"q",` + c.members + `}`)
		p, _, problems := Names{Topics: specTopics{}}.Compile(t.Context(), []byte(text))
		if p == nil {
			t.Errorf("%s: %s", text, problems)
			continue
		}
		if got := p.last().rows.Facts(); got != c.want {
			t.Errorf("%s has the facts %+v, want %+v", text, got, c.want)
		}
		if got, want := p.Lack04(), cmp.Or(c.lack04, c.want.Lack04); got != want {
			t.Errorf("%s: release 0.4 %q, want %q", text, got, want)
		}
	}
}
