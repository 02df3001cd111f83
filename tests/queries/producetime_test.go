package queries

import (
	"testing"
	"testing/synctest"

	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/stored/catalogue"
)

// TestProduceTime: the bare name reads the field if the record has one. The functions never read a field.
func TestProduceTime(t *testing.T) {
	t.Parallel()
	const (
		plain  = `"source":{"topic":"in"},"select":{"p":"produce_time"}`
		tested = `"source":{"topic":"in"},"select":{"p":"produce_time","none":"produce_time == nil"}`
		calls  = `"source":{"topic":"in"},"select":{"p":"produce_time()","a":"append_time()","own":"append_time"}`
		joined = `"join":{"on":[["id","id"]],"window":{"within":10},"left":{"topic":"in","until":"end"},` +
			`"right":{"topic":"in","until":"end"}},"select":{"l":"left.produce_time ?? 0","r":"right.produce_time",` +
			`"t":"left.produce_time()"}`
	)
	for _, c := range []struct {
		members string
		want    []string
	}{
		{plain, []string{`{"p":5}`, `{"p":70}`}},
		{tested, []string{`{"p":5,"none":false}`, `{"p":null,"none":true}`}},
		{`"source":{"topic":"in","filter":"not has(produce_time)"}`, []string{`{"id":2}`}},
		{`"source":{"topic":"in"},"filter":[{"field":"produce_time","op":"in","value":[1,null]}]`,
			[]string{`{"id":2}`}},
		{calls, []string{`{"p":70,"a":70,"own":6}`, `{"p":70,"a":70,"own":70}`}},
		{joined, []string{`{"l":5,"r":5,"t":70}`, `{"l":0,"r":70,"t":70}`}},
		{`"source":{"topic":"in","until":"end"},"group_by":[{"x":""}],"window":{"tumbling":100},` +
			`"aggregate":{"n":"count()"},"select":{"n":"n"}`, []string{`{"n":1}`, `{"n":1}`}},
	} {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				t.Log(c.members)
				b := querytest.Bus(t, nil)
				b.SetTime(70)
				querytest.Append(t, b, 0, `{"id":1,"produce_time":5,"append_time":6}`, `{"id":2}`)
				m := startManager(t, b, "one")
				defer m.stop()
				m.storeSpec(catalogue.NewStamp(plan.Semantics{}), `{"name":"q",`+c.members+`}`)
				m.wantResults(c.want...)
			})
		})
	}
}
