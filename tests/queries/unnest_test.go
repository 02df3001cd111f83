package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/querytest"
)

const (
	threeLevels = `"unnest":[{"path":"a","as":"x"},{"path":"x.b","as":"y"},{"path":"y.c","as":"z"}]`
	nestedSpans = `{"id":1,"a":[{"k":"p","b":[{"c":[{"n":1,"t":1700000001000000001},{"n":2,"t":1700000002000000002}]},` +
		`{"c":[]}]},{"k":"q","b":[{"c":[{"n":3,"t":1700000061000000003}]}]}]}`
	timedSpans = `{"topic":"in",` + threeLevels + `,"event_time":"z.t","event_time_unit":"ns"`
)

func TestUnnestList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{nestedSpans}), "one")
		defer m.stop()
		const in, spans = `"source":{"topic":"in","until":"end"},`, timedSpans + `,"until":"end"}`
		m.wantRowsWithoutWarnings(in+threeLevels+`,"select":{"v":"[id, x.k, z.n]"}`, `{"v":[1,"p",1]}`, `{"v":[1,"p",2]}`, `{"v":[1,"q",3]}`)
		m.wantRowsWithoutWarnings(in+`"unnest":[{"path":"a","as":"x","filter":"x.k == 'p'"},{"path":"x.b","as":"y","index":"i"},`+
			`{"path":"y.c","as":"z","index":"j","keep_empty":true}],"select":{"v":"[i, j, z.n]"}`,
			`{"v":[0,0,1]}`, `{"v":[0,1,2]}`, `{"v":[1,null,null]}`)
		m.wantRowsWithoutWarnings(`"source":`+spans+`,"window":{"tumbling":"1m"},"aggregate":{"v":"collect(z.n)"},"select":{"v":"v"}`,
			`{"v":[1,2]}`, `{"v":[3]}`)
		m.wantRowsWithoutWarnings(`"join":{"left":`+spans+`,"right":`+spans+`,"on":[["z.n + 1","z.n"]],"window":{"within":"5s"}},`+
			`"select":{"v":"[left.z.n, right.z.n, right.x.k]"}`, `{"v":[1,2,"p"]}`)
		m.wantRowsWithoutWarnings(`"source":{"topic":"in","table":{"key":"id"}},`+threeLevels+`,"select":{"v":"z.n"}`,
			`{"v":1}`, `{"v":2}`, `{"v":3}`)
		m.fill("small", `{"a":[[1]]}`)
		m.wantRowsWithoutWarnings(`"source":{"topic":"small"},"unnest":[{"path":"a","as":"x"},{"path":"x","as":"y"}]`,
			`{"a":[[1]],"x":[1],"y":1}`)
		remedyIn(t, m.diagnostics(named("q", in+`"unnest":[]`)), "1 to 32")
		remedyIn(t, m.diagnostics(named("q", in+`"unnest":[{"path":"a","as":"x"},{"path":"x.b","as":"x"}]`)), `add a field "x"`)

		m.bus.SetTime(1_800_000_000_000)
		m.fill("old", nestedSpans)
		warnings, err := m.Changes.Validate(t.Context(), []byte(named("q", `"source":`+strings.Replace(timedSpans, "in", "old", 1)+
			`,"max_delay":"5s"},"window":{"tumbling":"1m"},"group_by":["id"]`)))
		remedyIn(t, fmt.Sprint(warnings, err), "more than 5s after their events")
	})
}

// TestDeepUnnestKeepsOrder checks that rows with equal event times stay distinct, and in the order of their elements.
func TestDeepUnnestKeepsOrder(t *testing.T) {
	t.Parallel()
	const depth = 6
	var want []string
	var tree func(levels int) string
	tree = func(levels int) string {
		if levels == 0 {
			want = append(want, fmt.Sprintf(`{"v":%d}`, len(want)))
			return fmt.Sprint(len(want) - 1)
		}
		return "[" + tree(levels-1) + "," + tree(levels-1) + "]"
	}
	records := []string{`{"e0":` + tree(depth) + `}`, `{"e0":` + tree(depth) + `}`}
	const in = `"source":{"topic":"in","until":"end"}`
	var levels []string
	staged := `"s0":{` + in + `}`
	for i := range depth {
		levels = append(levels, fmt.Sprintf(`{"path":"e%d","as":"e%d"}`, i, i+1))
		staged += fmt.Sprintf(`,"s%d":{"source":{"query":"s%d"},"unnest":%s}`, i+1, i, levels[i])
	}
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, records), "one")
		defer m.stop()
		for _, stages := range []string{staged, `"s6":{` + in + `,"unnest":[` + strings.Join(levels, ",") + `]}`} {
			// A union with an ordered stream stores each row under its position.
			m.wantRowsWithoutWarnings(`"with":{`+stages+`,"none":{`+in+`,"filter":"offset() < 0","distinct":{"by":["e0"],"within":"1s"},`+
				`"select":{"e6":"0"}}},"source":[{"query":"s6"},{"query":"none"}],"select":{"v":"e6"}`, want...)
		}
	})
}

func TestUnnestLimitCoversAllLevels(t *testing.T) {
	t.Parallel()
	inner := "[" + strings.Repeat("0,", 7000) + "0]"
	records := []string{`{"id":1,"a":[` + inner + `,` + inner + `,` + inner + `]}`, `{"id":2,"a":[[7]]}`}
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, records), "one")
		defer m.stop()
		const steps = `,"unnest":[{"path":"a","as":"x"},{"path":"x","as":"y"}],"select":{"v":"y"}`
		m.create(named("q", `"source":{"topic":"in"}`+steps))
		m.create(named("table", `"source":{"topic":"in","table":{"key":"id"}}`+steps))
		settle()
		m.wantResults(`{"v":7}`)
		remedyIn(t, m.firstFailure(), "more than 10000 rows")
		remedyIn(t, m.status("table").Error, "the rows of one change")
	})
}
