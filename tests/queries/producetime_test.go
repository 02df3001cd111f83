package queries

import (
	"testing"
	"testing/synctest"

	"leat/queries/legacy"
	"leat/queries/querytest"
)

// TestProduceTimeByRelease: the bare name keeps the meaning that it had in the release that stored the spec. The
// functions never read a field.
func TestProduceTimeByRelease(t *testing.T) {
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
		release, members string
		want             []string
	}{
		{legacy.Release02, plain, []string{`{"p":5}`, `{"p":null}`}},
		{legacy.Release03, plain, []string{`{"p":5}`, `{"p":70}`}},
		{legacy.CurrentRelease, plain, []string{`{"p":5}`, `{"p":70}`}},
		{legacy.Release02, tested, []string{`{"p":5,"none":false}`, `{"p":null,"none":true}`}},
		{legacy.Release03, tested, []string{`{"p":5,"none":false}`, `{"p":70,"none":false}`}},
		{legacy.CurrentRelease, tested, []string{`{"p":5,"none":false}`, `{"p":null,"none":true}`}},
		{legacy.CurrentRelease, `"source":{"topic":"in","filter":"not has(produce_time)"}`, []string{`{"id":2}`}},
		{legacy.CurrentRelease, `"source":{"topic":"in"},"filter":[{"field":"produce_time","op":"in","value":[1,null]}]`,
			[]string{`{"id":2}`}},
		{legacy.Release02, calls, []string{`{"p":70,"a":70,"own":6}`, `{"p":70,"a":70,"own":70}`}},
		{legacy.CurrentRelease, calls, []string{`{"p":70,"a":70,"own":6}`, `{"p":70,"a":70,"own":70}`}},
		{legacy.Release02, joined, []string{`{"l":5,"r":5,"t":70}`, `{"l":0,"r":null,"t":70}`}},
		{legacy.CurrentRelease, joined, []string{`{"l":5,"r":5,"t":70}`, `{"l":0,"r":70,"t":70}`}},
		{legacy.Release03, `"source":{"topic":"in","until":"end"},"group_by":[{"x":""}],"window":{"tumbling":100},` +
			`"aggregate":{"n":"count()"},"select":{"n":"n"}`, []string{`{"n":1}`, `{"n":1}`}},
	} {
		t.Run(c.release, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				t.Log(c.members)
				b := querytest.Bus(t, nil)
				b.SetTime(70)
				querytest.Append(t, b, 0, `{"id":1,"produce_time":5,"append_time":6}`, `{"id":2}`)
				m := startManager(t, b, "one")
				defer m.stop()
				m.storeSpec(c.release, `{"name":"q",`+c.members+`}`)
				m.wantResults(c.want...)
			})
		})
	}
}
