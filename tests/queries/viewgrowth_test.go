package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/querytest"
)

// TestViewsWithEverNewKeys: for each kind of view whose groups end, an edit with "keep_latest" bounds the view, and
// removes the rows that it has kept so far.
func TestViewsWithEverNewKeys(t *testing.T) {
	t.Parallel()
	const from = `"source":{"topic":"in","event_time":"t"},"group_by":["k"],"aggregate":{"n":"count()"},`
	inSQL := func(window string) string {
		return `"tables":{"in":{"event_time":"t"}},"sql":"SELECT k, window_start, count(*) AS n FROM ` + window +
			` GROUP BY k, window_start"`
	}
	for _, members := range []string{
		from + `"window":{"session":500}`,
		from + `"window":{"session":500},"emit":"changes"`,
		from + `"window":{"tumbling":500}`,
		from + `"ttl":500`,
		from + `"ttl":500,"emit":"changes"`,
		inSQL(`session(\"in\", t, interval '500 ms')`),
		inSQL(`tumble(\"in\", t, interval '500 ms')`),
	} {
		synctest.Test(t, func(t *testing.T) {
			record := func(i int) string { return fmt.Sprintf(`{"t":%d,"k":%d}`, i*1000, i) }
			b := querytest.Bus(t, []string{record(0)})
			m := startManager(t, b, "one", withRetention(b, bus.Retention{}))
			defer m.stop()
			m.create(named("q", members+`,"results":{"ttl":"10s"}`))
			feed(t, b, 1, 40, record)
			sizes := []int{len(m.tableOf("q"))}
			if _, err := m.edit(named("q", members+`,"results":{"ttl":"10s","keep_latest":false}`)); err != nil {
				t.Fatal(members, err)
			}
			sizes = append(sizes, len(m.tableOf("q")))
			feed(t, b, 40, 80, record)
			sizes = append(sizes, len(m.tableOf("q")))
			kept, _ := b.Partition(output.View.Topic("1"), 0)
			if sizes[0] < 39 || min(sizes[1], sizes[2]) < 9 || max(sizes[1], sizes[2]) > 14 || kept.Next > kept.First {
				t.Errorf("%s: the view has %v rows, and %d are kept", members, sizes, kept.Next-kept.First)
			}
		})
	}
}

// TestKeepLatestIsRefused: the option is refused if it would hide current rows.
func TestKeepLatestIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"id":1,"k":1,"v":1}`}), "one")
		defer m.stop()
		const sums = `"source":{"topic":"in"},"group_by":["k"],"aggregate":{"v":"sum(v)"},"max_state_bytes":1000000`
		for _, members := range []string{tableIn, sums, `"sql":"SELECT k, sum(v) FROM \"in\" GROUP BY k"`} {
			_, _, _, err := m.Changes.Create(t.Context(), []byte(named("q", members+`,"results":{"keep_latest":false}`)))
			if fault.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), "keep_latest") {
				t.Errorf("%s: %v", members, err)
			}
		}
	})
}
