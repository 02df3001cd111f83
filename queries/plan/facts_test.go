package plan

import (
	"testing"

	"leat/queries/relation"
)

// TestFacts: the last stage has the facts of all of its nodes, also of those on the right side of a join. It does not
// have those of the stages that it reads.
func TestFacts(t *testing.T) {
	t.Parallel()
	const (
		stream  = `"source":{"topic":"orders"}`
		indexed = `{"topic":"prices","table":{"key":"id"},"unnest":{"path":"parts","as":"part","index":"i"}}`
	)
	type facts = relation.Facts
	for _, c := range []struct {
		members string
		want    facts
	}{
		{stream + `,"filter":"a > 1","lookup":{"kv":"x","key":"a","as":"b"}`, facts{}},
		{stream + `,"distinct":{"by":["id"],"within":"1h"}`, facts{CrossesWindows: true}},
		{stream + `,"lag":{"by":["id"],"values":{"p":"a"},"within":"1h"}`, facts{CrossesWindows: true}},
		{stream + `,"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}`, facts{Combines: true}},
		{stream + `,"window":{"tumbling":"1h"},"top":{"by":"a","n":1}`, facts{Combines: true}},
		{`"source":ORDERS,"filter":"t < now()"`, facts{Timed: true}},
		{`"source":ORDERS,"aggregate":{"b":"bit_or(a)"}`, facts{Combines: true}},
		{`"source":ORDERS,"over":{"values":{"r":"rank()"}}`, facts{CrossesWindows: true}},
		{
			`"join":{"on":[["id","id"]],"left":ORDERS,"right":` + indexed + `}`,
			facts{Combines: true, CrossesWindows: true},
		},
		{`"source":{"values":[{"a":1}]}`, facts{}},
		{`"source":ORDERS,"top":{"by":"a","n":1,"offset":2}`, facts{}},
		{`"sql":"SELECT 1 AS a"`, facts{}},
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
	}
}
