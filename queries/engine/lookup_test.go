package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// airports are the namespace "airports" of the tests here.
func airports() *fakebus.Values {
	v := &fakebus.Values{}
	v.Put("airports", "JFK", `{"name":"Kennedy","size":3,"at":{"lat":40.5}}`)
	v.Put("airports", "EWR", `{"name":"Newark","size":2}`)
	v.Put("airports", "LGA", ` "LaGuardia" `)
	v.Put("airports", "NIL", `null`)
	v.Put("airports", "BAD", `{"name":`)
	v.Put("airports", "TWO", `1,"v":2`)
	v.Put("airports", "17", `{"name":"seventeen"}`)
	v.Put("airports", "true", `{"name":"truth"}`)
	v.Put("others", "JFK", `{"name":"another"}`)
	return v
}

func lookupTrial(t testing.TB, b *fakebus.Bus, v *fakebus.Values, spec string, o Options) Trial {
	t.Helper()
	c := trialConfig(b, querytest.Plan(t, b, spec), o)
	c.Values = v
	got, err := RunTrial(t.Context(), c, nil)
	if err != nil {
		t.Fatal(err)
	}
	if r := got.Rows; r.In != r.Used+r.Filtered+r.Late+r.DeadLettered {
		t.Errorf("rows %+v do not add up", r)
	}
	return got
}

const lookupSource = `{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":"0s","until":"end"},"lookup":{"kv":"airports","key":"o","as":"airport"`

// TestLookup: a key finds what it holds, in whatever form keys are equal, and rows
// without go or stay; the filter, the groups and the aggregates see what was found.
func TestLookup(t *testing.T) {
	t.Parallel()
	rows := []string{
		`{"t":1,"o":"JFK"}`, `{"t":2,"o":"LGA"}`, `{"t":3,"o":"nowhere"}`, `{"t":4,"o":null}`, `{"t":5}`,
		`{"t":6,"o":17.0}`, `{"t":7,"o":"17"}`, `{"t":8,"o":true}`, `{"t":9,"o":"NIL"}`,
	}
	for _, c := range []struct {
		name, rest string
		want       []string
		counts     checkpoint.RowCounts
	}{
		{"inner", `},"select":{"t":"t","name":"airport.name","lat":"airport.at.lat","has":"has(airport)"}`, []string{
			`{"t":1,"name":"Kennedy","lat":40.5,"has":true}`, `{"t":2,"name":null,"lat":null,"has":true}`,
			`{"t":6,"name":"seventeen","lat":null,"has":true}`, `{"t":7,"name":"seventeen","lat":null,"has":true}`,
			`{"t":8,"name":"truth","lat":null,"has":true}`, `{"t":9,"name":null,"lat":null,"has":true}`,
		}, checkpoint.RowCounts{In: 9, Used: 6, Filtered: 3, Out: 6}},
		{"left", `,"type":"left"},"select":{"t":"t","airport":"airport","has":"has(airport)"}`, []string{
			`{"t":1,"airport":{"name":"Kennedy","size":3,"at":{"lat":40.5}},"has":true}`, `{"t":2,"airport":"LaGuardia","has":true}`,
			`{"t":3,"airport":null,"has":false}`, `{"t":4,"airport":null,"has":false}`, `{"t":5,"airport":null,"has":false}`,
			`{"t":6,"airport":{"name":"seventeen"},"has":true}`, `{"t":7,"airport":{"name":"seventeen"},"has":true}`,
			`{"t":8,"airport":{"name":"truth"},"has":true}`, `{"t":9,"airport":null,"has":true}`,
		}, checkpoint.RowCounts{In: 9, Used: 9, Out: 9}},
		{"filter", `,"type":"left"},"filter":"airport.size >= 3 or not has(airport) and t == 4","select":{"t":"t"}`, []string{
			`{"t":1}`, `{"t":4}`,
		}, checkpoint.RowCounts{In: 9, Used: 2, Filtered: 7, Out: 2}},
		{"nothing of the value", `},"select":{"t":"t"}`, []string{
			`{"t":1}`, `{"t":2}`, `{"t":6}`, `{"t":7}`, `{"t":8}`, `{"t":9}`,
		}, checkpoint.RowCounts{In: 9, Used: 6, Filtered: 3, Out: 6}},
		{"whole records", `}`, []string{
			`{"t":1,"o":"JFK","airport":{"name":"Kennedy","size":3,"at":{"lat":40.5}}}`, `{"t":2,"o":"LGA","airport":"LaGuardia"}`,
			`{"t":6,"o":17.0,"airport":{"name":"seventeen"}}`, `{"t":7,"o":"17","airport":{"name":"seventeen"}}`,
			`{"t":8,"o":true,"airport":{"name":"truth"}}`, `{"t":9,"o":"NIL","airport":null}`,
		}, checkpoint.RowCounts{In: 9, Used: 6, Filtered: 3, Out: 6}},
		{"windows", `,"type":"left"},"group_by":["airport.name"],"window":{"tumbling":100},
			"aggregate":[{"fn":"count","as":"n"},{"fn":"sum","field":"airport.size","as":"s"},{"fn":"count","as":"f","filter":"airport.size == 3"},{"fn":"max_by","field":"t","by":"airport.size","as":"m"}]`, []string{
			`{"airport.name":null,"n":5,"s":null,"f":0,"m":null,"window_start":0,"window_end":100}`,
			`{"airport.name":"Kennedy","n":1,"s":3,"f":1,"m":1,"window_start":0,"window_end":100}`,
			`{"airport.name":"seventeen","n":2,"s":null,"f":0,"m":null,"window_start":0,"window_end":100}`,
			`{"airport.name":"truth","n":1,"s":null,"f":0,"m":null,"window_start":0,"window_end":100}`,
		}, checkpoint.RowCounts{In: 9, Used: 9, Out: 4}},
	} {
		for _, o := range []Options{{}, {BatchRows: 1, EpochRows: 2}, {BatchRows: 3, Workers: 1}} {
			got := lookupTrial(t, querytest.Bus(t, rows), airports(), lookupSource+c.rest+"}", o)
			querytest.WantRows(t, c.name, got.Results, c.want...)
			if got.Rows != c.counts {
				t.Errorf("%s: rows %+v, want %+v", c.name, got.Rows, c.counts)
			}
		}
	}
}

// TestLookups: each lookup sees what those before it have added, and drops its own rows.
func TestLookups(t *testing.T) {
	t.Parallel()
	v := airports()
	v.Put("sizes", "3", `{"text":"large"}`)
	rows := []string{`{"o":"JFK"}`, `{"o":"EWR"}`, `{"o":"nowhere"}`}
	for _, c := range []struct {
		rest   string
		want   []string
		counts checkpoint.RowCounts
	}{
		{`"as":"size"}]`, []string{`{"o":"JFK","airport":{"name":"Kennedy","size":3,"at":{"lat":40.5}},"size":{"text":"large"}}`},
			checkpoint.RowCounts{In: 3, Used: 1, Filtered: 2, Out: 1}},
		{`"as":"size","type":"left"}],"filter":"size.text != \"small\" or airport.size == 2","select":{"o":"o","is":"size.text"}`,
			[]string{`{"o":"JFK","is":"large"}`, `{"o":"EWR","is":null}`}, checkpoint.RowCounts{In: 3, Used: 2, Filtered: 1, Out: 2}},
	} {
		got := lookupTrial(t, querytest.Bus(t, rows), v, `{"name":"q","source":{"topic":"in","until":"end"},
			"lookup":[{"kv":"airports","key":"o","as":"airport"},{"kv":"sizes","key":"airport.size",`+c.rest+"}", Options{})
		querytest.WantRows(t, c.rest, got.Results, c.want...)
		if got.Rows != c.counts {
			t.Errorf("%s: rows %+v, want %+v", c.rest, got.Rows, c.counts)
		}
	}
}

// TestLookupOwnField: where rows are whole records, what is looked up takes the place
// of a field of that name, and expressions see it and not the record's own.
func TestLookupOwnField(t *testing.T) {
	t.Parallel()
	got := lookupTrial(t, querytest.Bus(t, []string{`{ "airport" : [1, {"airport":2}] , "o":"JFK","t":1, "airpor\u0074":5, "z":{"airport": 1}}`, `{"t":2,"o":"EWR","airport":{"size":7}}`}),
		airports(), lookupSource+`},"filter":"airport.size < 7"}`, Options{})
	querytest.WantRows(t, "results", got.Results,
		`{"o":"JFK","t":1,"z":{"airport":1},"airport":{"name":"Kennedy","size":3,"at":{"lat":40.5}}}`,
		`{"t":2,"o":"EWR","airport":{"name":"Newark","size":2}}`)
}

// TestLookupDeadLetters: a key that cannot be computed or is none, and a value that is
// not JSON, make the row a dead letter of the lookup.
func TestLookupDeadLetters(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"t":1,"o":"BAD"}`, `{"t":2,"o":"JFK"}`, `{"t":3,"o":{"x":1}}`, `{"t":4,"o":[1]}`, `{"t":5,"o":"TWO"}`, `{"t":6,"o":"` + strings.Repeat("x", 100_000) + `"}`})
	got := lookupTrial(t, b, airports(), lookupSource+`,"type":"left"},"select":{"t":"t"}}`, Options{})
	querytest.WantRows(t, "results", got.Results, `{"t":2}`, `{"t":6}`)
	reasons := []string{}
	for _, letter := range got.DeadLetters {
		_, reason, _ := strings.Cut(string(letter), `"operator":"lookup","reason":"`)
		reason, _, _ = strings.Cut(reason, `","value_b64"`)
		reasons = append(reasons, reason)
	}
	querytest.WantRows(t, "reasons", reasons,
		`the value of key \"BAD\" in namespace \"airports\": not valid JSON at offset 8: the text ends where a value is expected`,
		`the lookup key must be a string, a number or a bool, not object`,
		`the lookup key must be a string, a number or a bool, not array`,
		`the value of key \"TWO\" in namespace \"airports\": not valid JSON at offset 1: ',' where the end is expected`)
	got = lookupTrial(t, querytest.Bus(t, []string{`{"t":1,"o":1}`, `{"t":2,"o":"JFK"}`, `{"t":3,"o":"JFKx"}`}), airports(),
		strings.Replace(lookupSource, `"key":"o"`, `"key":"o[0:3]"`, 1)+`},"select":{"t":"t"}}`, Options{})
	querytest.WantRows(t, "results", got.Results, `{"t":2}`, `{"t":3}`)
	if len(got.DeadLetters) != 1 {
		t.Errorf("dead letters %s", got.DeadLetters)
	}
}

// TestLookupBehindJoin: behind a join the key is of the joined row; joined rows without
// are dropped like those that a filter drops.
func TestLookupBehindJoin(t *testing.T) {
	t.Parallel()
	sides := `"join":{"type":"full","on":[["k","k"]],"window":{"tumbling":10},
		"left":{"topic":"in","event_time":"t","until":"end"},"right":{"topic":"other","event_time":"t","until":"end"}}`
	bus := func() *fakebus.Bus {
		b := querytest.Bus(t, []string{`{"t":1,"k":1,"o":"JFK"}`, `{"t":2,"k":2,"o":"nowhere"}`, `{"t":3,"k":3,"o":"BAD"}`, `{"t":12,"k":1,"o":"EWR"}`})
		if err := b.CreateTopic("other", 2); err != nil {
			t.Fatal(err)
		}
		if err := b.Append("other", 1, []byte(`{"t":5,"k":1}`), []byte(`{"t":6,"k":7}`)); err != nil {
			t.Fatal(err)
		}
		return b
	}
	const key = `"key":"left.o","as":"airport"`
	got := lookupTrial(t, bus(), airports(), `{"name":"q",`+sides+`,"lookup":{"kv":"airports",`+key+`},"filter":"airport.size > 0",
		"select":{"k":"left.k","right":"right.t","name":"airport.name"}}`, Options{})
	querytest.WantRows(t, "inner", got.Results, `{"k":1,"right":5,"name":"Kennedy"}`, `{"k":1,"right":null,"name":"Newark"}`)
	if got.Rows != (checkpoint.RowCounts{In: 6, Used: 6, Out: 2, FailedPanes: 1}) {
		t.Errorf("rows %+v", got.Rows)
	}
	got = lookupTrial(t, bus(), airports(), `{"name":"q",`+sides+`,"lookup":{"kv":"airports",`+key+`,"type":"left"}}`, Options{})
	querytest.WantRows(t, "left", got.Results,
		`{"left":{"t":2,"k":2,"o":"nowhere"},"right":null,"window_start":0,"window_end":10,"airport":null}`,
		`{"left":{"t":1,"k":1,"o":"JFK"},"right":{"t":5,"k":1},"window_start":0,"window_end":10,"airport":{"name":"Kennedy","size":3,"at":{"lat":40.5}}}`,
		`{"left":null,"right":{"t":6,"k":7},"window_start":0,"window_end":10,"airport":null}`,
		`{"left":{"t":12,"k":1,"o":"EWR"},"right":null,"window_start":10,"window_end":20,"airport":{"name":"Newark","size":2}}`)
	got = lookupTrial(t, bus(), airports(), `{"name":"q",`+sides+`,"lookup":{"kv":"airports",`+key+`,"type":"left"},
		"group_by":["airport.name"],"window":{"tumbling":20},"aggregate":{"n":"count()","s":"sum(airport.size)"}}`, Options{})
	querytest.WantRows(t, "grouped", got.Results,
		`{"airport.name":null,"n":2,"s":null,"window_start":0,"window_end":20}`,
		`{"airport.name":"Kennedy","n":1,"s":3,"window_start":0,"window_end":20}`,
		`{"airport.name":"Newark","n":1,"s":2,"window_start":0,"window_end":20}`)
}

// TestLookupIsNotTimeOrLateness: which windows close and which rows are late is decided
// by event times alone: a row that is dropped for want of a value moves them.
func TestLookupIsNotTimeOrLateness(t *testing.T) {
	t.Parallel()
	rows := []string{`{"t":1,"o":"JFK"}`, `{"t":100,"o":"nowhere"}`, `{"t":5,"o":"JFK"}`, `{"t":6,"o":"nowhere"}`}
	got := lookupTrial(t, querytest.Bus(t, rows), airports(), lookupSource+`},"window":{"tumbling":10},"aggregate":{"n":"count()"}}`, Options{})
	querytest.WantRows(t, "results", got.Results, `{"n":1,"window_start":0,"window_end":10}`)
	if want := (checkpoint.RowCounts{In: 4, Used: 1, Filtered: 2, Late: 1, Out: 1}); got.Rows != want {
		t.Errorf("rows %+v, want %+v", got.Rows, want)
	}
}

// TestLookupIsFresh: what had been written before a batch was read is seen by its rows;
// a batch sees one value of a key; what is remembered is dropped when it changes.
func TestLookupIsFresh(t *testing.T) {
	t.Parallel()
	v := airports()
	b := querytest.Bus(t, []string{`{"o":"x"}`, `{"o":"x"}`, `{"o":"x"}`, `{"o":"x"}`, `{"o":"x"}`, `{"o":"x"}`, `{"o":"x"}`})
	v.Interfere(func(call int) {
		switch call {
		case 1, 2:
			v.Put("airports", "x", fmt.Sprint(call))
		case 3:
			v.Delete("airports", "x")
		}
	})
	got := lookupTrial(t, b, v, `{"name":"q","source":{"topic":"in","until":"end"},"lookup":{"kv":"airports","key":"o","as":"n","type":"left"},"select":{"n":"n"}}`,
		Options{BatchRows: 2})
	querytest.WantRows(t, "results", got.Results, `{"n":null}`, `{"n":null}`, `{"n":1}`, `{"n":1}`, `{"n":2}`, `{"n":2}`, `{"n":null}`)
	if fresh, value := v.Calls(); fresh != 4 || value != 4 {
		t.Errorf("asked %d times to be fresh and %d times for a value: once each for a batch and a key", fresh, value)
	}
}

// TestLookupReadsEachKeyOnce holds down what a batch costs: one Fresh, and one Value for
// each key in it, however many rows there are.
func TestLookupReadsEachKeyOnce(t *testing.T) {
	t.Parallel()
	rows := make([]string, 4096)
	for i := range rows {
		rows[i] = fmt.Sprintf(`{"o":%q}`, []string{"JFK", "EWR", "nowhere"}[i%3])
	}
	v := airports()
	got := lookupTrial(t, querytest.Bus(t, rows), v, `{"name":"q","source":{"topic":"in","until":"end"},"lookup":{"kv":"airports","key":"o","as":"a"},"select":{"n":"a.name"}}`, Options{})
	if fresh, value := v.Calls(); fresh != 1 || value != 3 || got.Rows.Out != 2731 {
		t.Errorf("%d rows asked %d times to be fresh and for %d values", got.Rows.Out, fresh, value)
	}
}

// TestLookupWithoutLeader: a namespace without a leader holds the query up, and nothing
// is dropped or taken for absent.
func TestLookupWithoutLeader(t *testing.T) {
	t.Parallel()
	v := airports()
	b := querytest.Bus(t, []string{`{"o":"JFK"}`, `{"o":"EWR"}`})
	c := trialConfig(b, querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","until":"end"},"lookup":{"kv":"airports","key":"o","as":"a"},"select":{"n":"a.name"}}`), Options{})
	c.Values = v
	v.Lead(false)
	tries := 0
	got, err := RunTrial(t.Context(), c, func(err error) bool {
		if fault.KindOf(err) != fault.Unavailable || !strings.Contains(err.Error(), `namespace "airports"`) {
			t.Errorf("it fails with %v", err)
		}
		tries++
		v.Lead(tries == 3)
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	querytest.WantRows(t, "results", got.Results, `{"n":"Kennedy"}`, `{"n":"Newark"}`)
	if got.Rows != (checkpoint.RowCounts{In: 2, Used: 2, Out: 2}) {
		t.Errorf("rows %+v", got.Rows)
	}
}

// TestLookupOfWhatChanges: while values change all the time and each transaction may be
// lost, delayed or the last one of its job, every row is put out once, with a value that
// its key had while the query ran; what has been committed stays; and what windows hold
// of values is what was read when their rows were taken, once for each row.
func TestLookupOfWhatChanges(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 30) {
		random := rand.New(rand.NewPCG(seed, 7))
		logs := make([][]string, 1+random.IntN(3))
		total := 0
		for p := range logs {
			for i := range 40 + random.IntN(60) {
				logs[p] = append(logs[p], fmt.Sprintf(`{"t":%d,"id":"%d/%d","o":"k%d"}`, i, p, i, random.IntN(4)))
			}
			total += len(logs[p])
		}
		b, v := querytest.Bus(t, logs...), &fakebus.Values{}
		change := func(call int) {
			for k := range 4 {
				v.Put("ns", fmt.Sprint("k", k), fmt.Sprintf(`{"n":%d,"one":1}`, call))
			}
		}
		change(0)
		v.Interfere(change)
		left := 10
		b.Interfere(func(int, bus.Txn) fakebus.Outcome {
			if left == 0 || random.IntN(4) > 0 {
				return fakebus.Pass
			}
			left--
			return 1 + fakebus.Outcome(random.IntN(int(fakebus.KillDelayed)))
		})
		rest := `"select":{"id":"id","n":"v.n"}}`
		if seed%2 == 1 {
			rest = `"window":{"tumbling":1000},"aggregate":{"n":"count()","ones":"sum(v.one)","ids":"count_distinct(id)","low":"min(v.n)"}}`
		}
		c := trialConfig(b, querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"lookup":{"kv":"ns","key":"o","as":"v"},`+rest), Options{
			BatchRows: 1 + random.IntN(20), EpochRows: 1 + random.IntN(40), FixedEpochs: true, Workers: 1,
		})
		c.Values = v
		committed := []string{}
		got, err := RunTrial(t.Context(), c, func(error) bool {
			rows := resultsOf(t, b)
			if !slices.Equal(rows[:len(committed)], committed) {
				t.Errorf("seed %d: rows that had been committed changed", seed)
			}
			committed = rows
			return true
		})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if want := int64(total); got.Rows.In != want || got.Rows.Used != want {
			t.Errorf("seed %d: rows %+v of %d", seed, got.Rows, want)
		}
		if seed%2 == 1 {
			if row := string(got.Results[0]); len(got.Results) != 1 || !strings.HasPrefix(row, fmt.Sprintf(`{"n":%d,"ones":%d,"ids":%d,"low":`, total, total, total)) {
				t.Errorf("seed %d: %s of %d rows", seed, row, total)
			}
			continue
		}
		seen := map[string]bool{}
		for _, row := range got.Results {
			id, _, _ := strings.Cut(string(row), `,"n":`)
			if seen[id] || strings.HasSuffix(string(row), "null}") {
				t.Errorf("seed %d: %s, twice or without a value", seed, row)
			}
			seen[id] = true
		}
		if len(seen) != total {
			t.Errorf("seed %d: %d rows of %d", seed, len(seen), total)
		}
	}
}

// resultsOf are the results of the query q1 so far.
func resultsOf(t *testing.T, b *fakebus.Bus) []string {
	t.Helper()
	rows, err := querytest.Collect(b, output.Results.Topic("q1"))
	if err != nil {
		t.Error(err)
	}
	return stringsOf(rows)
}
