package engine

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/queries/node/statebudget"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// numbered returns n records. # in the pattern stands for the number of the record.
func numbered(n int, pattern string) (records []string) {
	for i := range n {
		records = append(records, strings.ReplaceAll(pattern, "#", fmt.Sprint(i)))
	}
	return records
}

func zeros(n int) string { return "[" + strings.Repeat("0,", n-1) + "0]" }

// Parts of the queries below.
const (
	ofSource     = `"source":{"topic":"in","event_time":"t","until":"end"`
	ofStream     = ofSource + `},`
	ofElements   = ofSource + `,"unnest":{"path":"a","as":"e"}},`
	ofTable      = `"source":{"topic":"in","until":"end","table":{"key":["id"]}},`
	longText     = `"repeat(s, w)"` // 1 MB
	uniqueText   = `"repeat(s, w) + string(id)"`
	countedByDay = `"window":{"tumbling":"1d"},"aggregate":{"n":"count()"}`
	withLookup   = `"lookup":{"kv":"ns","key":"k","as":"v"},`
	ofJoin       = `"join":{"left":{"topic":"in","event_time":"t","until":"end"},` +
		`"right":{"topic":"in","event_time":"t","until":"end"},"window":{"within":"1m"},`
)

// memoryCase is a query for which a few small records stand for 160 MB or more.
type memoryCase struct {
	name, query string
	records     []string
	out, dead   int64
	failure     string // the code of the error
}

// wantLittleMemory checks that each query ends as expected, without holding more than most bytes at any time.
func wantLittleMemory(t *testing.T, most int64, cases []memoryCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			b := querytest.Bus(t, c.records)
			b.SegmentBytes = 1 << 20 // the files are in the heap, and one that grows is briefly there twice
			query := `{"name":"q",` + c.query + `}`
			if c.failure != "" {
				query = `{"max_state_bytes":8000000,` + query[1:]
			}
			config := trialConfig(b, querytest.Plan(t, b, query), Options{})
			values := &fakebus.Values{}
			config.Values = values
			if strings.Contains(query, withLookup) { // a large heap makes the peak less exact
				large := `"` + strings.Repeat("x", 900_000) + `"`
				for i := range 300 {
					values.Put("ns", fmt.Sprint("k", i), large)
				}
			}
			var got Trial
			var err error
			peak := querytest.PeakMemory(func() { got, err = RunTrial(t.Context(), config, nil) })
			if peak > most {
				t.Errorf("the query took %d MiB", peak>>20)
			}
			if f := fault.As(err); err != nil && (f == nil || f.Code != c.failure) || err == nil && c.failure != "" {
				t.Fatalf("got error %v, want code %q", err, c.failure)
			}
			if r := got.Rows; err == nil && (r.Out != c.out || r.DeadLettered+r.FailedPanes != c.dead) {
				t.Errorf("got %+v, want %d results and %d dead letters", r, c.out, c.dead)
			}
		})
	}
}

// TestLargeValuesTakeLittleMemory: large computed values give results or dead letters.
func TestLargeValuesTakeLittleMemory(t *testing.T) {
	testenv.Slow(t)
	wide := numbered(160, `{"t":1,"id":#,"k":"k#","s":"0","w":1000000}`)
	array := []string{`{"t":1,"id":1,"s":"0","w":1000000,"a":` + zeros(300) + `}`}
	var members []string
	for i := range 60 {
		members = append(members, fmt.Sprintf("e.m%d", i))
	}
	manyMembers := strings.Join(members, " ?? ")
	wantLittleMemory(t, 90<<20, []memoryCase{
		{name: "group key", query: ofStream + `"group_by":[{"g":` + longText + `}],` + countedByDay, records: wide, dead: 160},
		{name: "short part of a long text", query: ofStream + `"group_by":[{"g":"repeat(s, w)[:3]"}],` + countedByDay,
			records: wide, out: 1},
		{name: "session key", records: wide, dead: 160,
			query: ofStream + `"group_by":[{"g":` + longText + `}],"window":{"session":"1m"},"aggregate":{"n":"count()"}`},
		{name: "event time", records: wide, dead: 160,
			query: `"source":{"topic":"in","event_time":"id < 0 ? t : bytes(repeat(s, w))","until":"end"},` + countedByDay},
		{name: "distinct key", query: ofStream + `"distinct":{"by":[` + longText + `],"within":"1h"}`, records: wide, dead: 160},
		{name: "lag key", records: wide, dead: 160,
			query: ofStream + `"lag":{"by":[` + longText + `],"values":{"p":"id"},"within":"1h"}`},
		{name: "table key", records: wide, dead: 160,
			query: `"source":{"topic":"in","until":"end","table":{"key":[` + longText + `]}},"select":{"id":"id"}`},
		{name: "group key of a table", records: wide, dead: 160,
			query: ofTable + `"group_by":[{"g":` + longText + `}],"aggregate":{"n":"count()"}`},
		{name: "join key", records: wide, dead: 160, query: ofJoin +
			`"on":[[` + longText + `,"k"]]},"select":{"id":"left.id"}`},
		{name: "key to look up", records: wide,
			query: ofStream + `"lookup":{"kv":"ns","key":` + uniqueText + `,"as":"v"},"select":{"id":"id"}`},
		{name: "values that are looked up", query: ofStream + withLookup + `"select":{"has":"v != nil"}`, records: wide, out: 160},
		{name: "keys of one record's elements", query: ofElements + `"group_by":[{"g":` + longText + `}],` + countedByDay,
			records: array, dead: 1},
		{name: "keys to sort by", query: ofStream + `"select":{"x":"sortBy(a, repeat(s, w))[0]"}`, records: array, dead: 1},
		{name: "results so far of reduce", query: ofStream + `"select":{"x":"len(reduce(a, repeat(s, w) ?? #acc, 0))"}`,
			records: array, out: 1},
		{name: "members of elements", records: []string{`{"t":1,"a":` + zeros(200_000) + `}`}, dead: 1,
			query: ofStream + `"select":{"x":"any(a, (` + strings.ReplaceAll(manyMembers, "e.", ".") + `) == 1)"}`},
		{name: "members of unnested elements", records: []string{`{"t":1,"a":` + zeros(200_000) + `}`}, dead: 1,
			query: ofElements + `"select":{"x":"` + manyMembers + `"}`},
	})
}

// TestStateLimitWithinABatch: a query fails at the limit of its state before it has processed the whole batch.
func TestStateLimitWithinABatch(t *testing.T) {
	testenv.Slow(t)
	wide := numbered(300, `{"t":1,"id":#,"k":"k#","s":"0","w":1000000}`)
	medium := numbered(4000, `{"t":1,"id":#,"k":"k0","s":"0","w":60000}`)
	longArray := []string{`{"t":1,"id":1,"s":"` + strings.Repeat("x", 30_000) + `","a":` + zeros(10_000) + `}`}
	wantLittleMemory(t, 150<<20, []memoryCase{
		{name: "state of groups", query: ofStream + `"group_by":[{"g":` + uniqueText + `}],` + countedByDay, records: medium,
			failure: statebudget.CodeStateLimit},
		{name: "state of aggregates", records: medium, failure: statebudget.CodeStateLimit,
			query: ofStream + `"group_by":["id"],"window":{"tumbling":"1d"},"aggregate":{"m":"max(repeat(s, w))"}`},
		{name: "state of sessions", records: medium, failure: statebudget.CodeStateLimit,
			query: ofStream + `"window":{"session":"1m"},"aggregate":{"m":"collect(repeat(s, w))"}`},
		{name: "state of lag", records: wide, failure: statebudget.CodeStateLimit,
			query: ofStream + `"lag":{"by":["id"],"values":{"p":` + longText + `},"within":"1h"}`},
		{name: "state with a value that is looked up", records: medium[:300], failure: statebudget.CodeStateLimit,
			query: ofStream + withLookup + `"distinct":{"by":["id"],"within":"1h"},"select":{"has":"v != nil"}`},
		{name: "state with a record for each element", records: longArray, failure: statebudget.CodeStateLimit,
			query: ofElements + `"distinct":{"by":["e"],"within":"1h"},"select":{"has":"s != nil"}`},
		{name: "state with the pairs of a join", records: medium[:70], failure: statebudget.CodeStateLimit, query: ofJoin +
			`"on":[["k","k"]]},"window":{"tumbling":"1d"},` +
			`"aggregate":{"m":"collect(repeat(left.s, left.w))"}`},
		{name: "state of top", records: wide, failure: statebudget.CodeStateLimit, query: ofStream + `"group_by":["id","s","w"],` +
			countedByDay + `,"select":{"n":"n","p":` + uniqueText + `},"top":{"n":1,"by":"n","per":["p"]}`},
		{name: "state of top for a table", records: wide, failure: statebudget.CodeStateLimit,
			query: ofTable + `"group_by":["id","s","w"],"aggregate":{"n":"count()"},` +
				`"select":{"p":` + uniqueText + `},"top":{"n":1,"by":"p"}`},
		{name: "state of lookups for a table", records: wide, failure: statebudget.CodeStateLimit,
			query: ofTable + withLookup + `"select":{"id":"id","has":"v != nil"}`},
	})
}

// TestLargeValuesDoNotChangeResults: a batch whose computed keys are large is processed in smaller ones, and every row
// still counts exactly once.
func TestLargeValuesDoNotChangeResults(t *testing.T) {
	t.Parallel()
	records := append(numbered(300, `{"t":1#,"id":#,"w":60000}`), `{"t":1,"id":0,"w":1}`, `{"t":2000,"id":0,"w":-1}`)
	const query = `{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":"0s","until":"end"},"filter":"id != 7",
		"group_by":[{"g":"repeat(string(id % 2), w)"}],"window":{"tumbling":1000},"aggregate":{"n":"count()"},
		"select":{"g":"g[:1]","n":"n"}}`
	for _, o := range []Options{{}, {BatchRows: 1}, {Backlog: 1, Workers: 2, BatchRows: 100}} {
		got := lookupTrial(t, querytest.Bus(t, records), nil, query, o)
		querytest.WantRows(t, "results", got.Results,
			`{"g":"0","n":50}`, `{"g":"1","n":49}`, `{"g":"0","n":100}`, `{"g":"1","n":100}`)
		if want := (checkpoint.RowCounts{In: 302, Used: 299, Filtered: 1, Late: 1, DeadLettered: 1, Out: 4}); got.Rows != want {
			t.Errorf("%+v: rows %+v, want %+v", o, got.Rows, want)
		}
	}
}
