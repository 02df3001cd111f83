package queries

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/stored/checkpoint"
)

// interruptible is a query whose results do not depend on the order of its filter conditions or of its selected fields.
type interruptible struct {
	spec            string // without these two
	filter, members []string
	ordered         bool // the rows of all partitions are in one order
}

func randomInterruptible(r *rand.Rand) (q interruptible) {
	const side = `{"topic":"in","event_time":"t","max_out_of_orderness":20}`
	key, value := "k", "v"
	switch r.IntN(3) {
	case 0:
		q.spec = `"source":` + side
	case 1:
		q.spec, value = `"source":`+side+`,"unnest":{"path":"l","as":"e"}`, "e.x"
	default:
		window := []string{`{"tumbling":20}`, `{"within":7}`}[r.IntN(2)]
		q.spec = `"join":{"type":"full","on":[["k","k"]],"window":` + window + `,"left":` + side + `,"right":` + side + `}`
		key, value, q.ordered = "left.k", "right.v", true
	}
	if r.IntN(3) == 0 {
		q.spec += fmt.Sprintf(`,"distinct":{"by":[%q],"within":%d}`, value, 1+r.IntN(40))
	}
	q.filter = []string{value + " != 5", key + " != 'd'"}
	q.members = []string{`"a":"` + key + `"`, `"b":"` + value + `"`}
	tail := []string{
		"", `,"window":{"tumbling":20},"top":{"by":"-b","n":2}`, `,"window":{"hopping":30,"every":10},"having":"n > 1"`,
		`,"window":{"session":12}`, `,"ttl":25`,
	}[r.IntN(5)]
	if tail != "" {
		q.spec += `,"group_by":[{"k":"` + key + `"}],"aggregate":{"n":"count()","all":"collect(` + value + `)"}` + tail
		q.members, q.ordered = []string{`"a":"k"`, `"b":"n"`, `"c":"all"`}, true
	}
	return q
}

// text returns the spec with its filter and select in a random order.
func (q *interruptible) text(r *rand.Rand) string {
	for _, list := range [][]string{q.filter, q.members} {
		r.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	return `{"name":"q",` + q.spec + `,"filter":"` + strings.Join(q.filter, " and ") + `","select":{` + strings.Join(q.members, ",") + `}}`
}

// run returns the results, and the counters of the rows. If interrupted, the query is edited, paused and moved to other
// nodes between the steps, and transactions fail.
func (q *interruptible) run(
	t *testing.T, r *rand.Rand, steps [][2][]string, interrupted bool,
) (rows []string, counts checkpoint.RowCounts) {
	b := querytest.Bus(t, nil, nil)
	start := func() *managed {
		return startManager(t, b, fmt.Sprint(r.Uint64()), func(c *manage.ManagerConfig) {
			if interrupted {
				c.Options = engine.Options{BatchRows: 1 + r.IntN(20), EpochBytes: 1 + r.IntN(2000), Workers: 1 + r.IntN(2)}
			}
		})
	}
	m := start()
	defer func() { m.stop() }()
	m.create(q.text(r))
	if interrupted {
		b.Interfere(func(call int, txn bus.Txn) fakebus.Outcome {
			if txn.Shard == bus.MetaShard || call%4 > 0 {
				return fakebus.Pass
			}
			return []fakebus.Outcome{fakebus.Refused, fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown}[call/4%4]
		})
	}
	for _, step := range steps {
		for p, records := range step {
			querytest.Append(t, b, int32(p), records...)
		}
		switch way := r.IntN(4); {
		case !interrupted:
		case way == 0:
			m.stop()
			m = start()
		case way == 1:
			m.must(m.Changes.Pause)
			time.Sleep(time.Minute)
			m.must(m.Changes.Resume)
		default:
			if _, err := m.edit(q.text(r)); err != nil {
				t.Fatal(err)
			}
		}
	}
	b.Interfere(nil)
	time.Sleep(time.Minute)
	counts = m.status("q").Rows
	results, err := fetchtest.Results(m.Logs, "q", 0, 1000)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range results.Rows {
		var members map[string]any
		if err := json.Unmarshal(row, &members); err != nil {
			t.Fatal(err)
		}
		rows = append(rows, fmt.Sprint(members)) // sorted by name
	}
	if !q.ordered {
		slices.Sort(rows)
	}
	return rows, counts
}

// TestSemantics13Interruptions: after any interruptions, a query has the results and counters of an uninterrupted one.
func TestSemantics13Interruptions(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	for range 15 {
		q := randomInterruptible(r)
		steps := make([][2][]string, 8)
		for i := range steps {
			for p := range steps[i] {
				for range r.IntN(12) {
					steps[i][p] = append(steps[i][p], fmt.Sprintf(`{"t":%d,"k":"%c","v":%d,"l":[{"x":%d},{"x":%d}]}`,
						20*i+r.IntN(35), 'a'+r.IntN(4), r.IntN(8), r.IntN(8), r.IntN(8)))
				}
			}
		}
		last := []string{`{"t":5000,"k":"z","v":1,"l":[{"x":1}]}`, `{"t":9000,"k":"z","v":1,"l":[{"x":1}]}`}
		steps = append(steps, [2][]string{last, last})
		var rows [2][]string
		var counts [2]checkpoint.RowCounts
		for i := range rows {
			synctest.Test(t, func(t *testing.T) { rows[i], counts[i] = q.run(t, r, steps, i == 1) })
		}
		if !slices.Equal(rows[0], rows[1]) || counts[0] != counts[1] || len(rows[0]) == 0 {
			t.Fatalf("%s\n%+v:\n%s\nwith interruptions %+v:\n%s", q.text(r), counts[0], strings.Join(rows[0], "\n"), counts[1], strings.Join(rows[1], "\n"))
		}
	}
}
