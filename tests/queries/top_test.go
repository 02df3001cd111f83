package queries

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// bids are the records of the tests of "top". Those with the same id replace each other in a table.
var bids = []string{
	`{"t":1,"id":1,"k":"a","v":5}`, `{"t":2,"id":2,"k":"b","v":7}`, `{"t":3,"id":3,"k":"a","v":6}`,
	`{"t":12,"id":2,"k":"b","v":1}`, `{"t":13,"id":4,"k":"c","v":6}`, `{"t":14,"id":5,"k":"c","v":2}`,
}

const (
	bidStream = `{"name":"q","source":{"topic":"in","event_time":"t","event_time_unit":"ms"}`
	bidTable  = `{"name":"q","source":{"topic":"in","table":{"key":"id"}}`
	bidSums   = `,"group_by":["k"],"aggregate":{"v":"sum(v)"}`
)

// TestTopThatChanges restarts the node after each record. The view and a sink with a key then have the first rows.
func TestTopThatChanges(t *testing.T) {
	t.Parallel()
	const limit, kv = `,"max_disk_bytes":"1GiB"`, `,"select":{"k":"k","v":"v"}`
	for _, c := range []struct{ name, spec, key, want string }{
		{"rows of a table", bidTable + `,"top":{"by":"-v","n":2}`, `"id"`, bids[4] + " " + bids[2]},
		{"rows of a table, per key", bidTable + `,"select":{"n":"id","k":"k","v":"v"},"top":{"by":"v","n":1,"per":"k"}`,
			`"n"`, `{"n":1,"k":"a","v":5} {"n":2,"k":"b","v":1} {"n":5,"k":"c","v":2}`},
		{"a stream", bidStream + `,"top":{"by":"-v","n":2}`, "", bids[1] + " " + bids[2]},
		{"the latest of each key", bidStream + limit + `,"top":{"by":"-t","n":1,"per":"k"}`, `"k"`,
			bids[3] + " " + bids[5] + " " + bids[2]},
		{"keys that end", bidStream + kv + `,"ttl":"5ms","top":{"by":"-v","n":1,"per":"k"}`, `"k"`,
			`{"k":"b","v":1} {"k":"c","v":6}`},
		{"running groups", bidStream + bidSums + limit + `,"top":{"by":["-v","-k"],"n":2}`, `"k"`,
			`{"k":"a","v":11} {"k":"c","v":8}`},
		{"sessions", bidStream + bidSums + kv + `,"window":{"session":"5ms"},"top":{"by":"v","n":2}`, "",
			`{"k":"b","v":1} {"k":"b","v":7}`},
		{"open windows", bidStream + bidSums + kv + `,"window":{"tumbling":"10ms"},"emit":"changes",
			"top":{"by":"-v","n":1}`, "", `{"k":"a","v":11} {"k":"c","v":8}`},
		{"groups without aggregates", bidTable + `,"filter":"v > 5","group_by":["k"]`, `"k"`, `{"k":"a"} {"k":"c"}`},
		{"running groups without aggregates", bidStream + limit + `,"group_by":["k"],"emit":"changes"`, `"k"`,
			`{"k":"a"} {"k":"b"} {"k":"c"}`},
		{"windows without aggregates", bidStream + `,"group_by":["k"],"window":{"tumbling":"10ms"},"select":{"k":"k"}`,
			`"k"`, `{"k":"a"} {"k":"b"}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, spaces := querytest.Bus(t, nil), &fakebus.Spaces{}
			m := kvManager(t, b, spaces, "one")
			if c.key != "" {
				c.spec += `,"sink":{"kv":"first","key":` + c.key + `}`
			}
			m.create(c.spec + "}")
			for _, record := range bids {
				querytest.Append(t, b, 0, record)
				synctest.Wait()
				m.stop()
				m = kvManager(t, b, spaces, "one")
			}
			defer m.stop()
			synctest.Wait()
			rows, _ := m.inOrder("", 100, nil)
			slices.Sort(rows)
			if strings.Join(rows, " ") != c.want {
				t.Errorf("%s: the view has %s, want %s", c.name, rows, c.want)
			}
			if got := slices.Sorted(maps.Values(b.Namespace("first"))); c.key != "" && !slices.Equal(got, rows) {
				t.Errorf("%s: the sink has %s, want %s", c.name, got, rows)
			}
		})
	}
}

// TestTopOfOpenWindows: the rows of a stream that wait for the end of their window can be read. They survive an edit of
// the filter, but not one of their order.
func TestTopOfOpenWindows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const spec = bidStream + `,"window":{"tumbling":"10ms"},"filter":"v > 0","select":{"v":"v"},"top":{"by":"-v","n":2}}`
		b := querytest.Bus(t, bids)
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(spec)
		m.wantResults(`{"v":7}`, `{"v":6}`)
		open, err := m.Previews.OpenWindows(t.Context(), "q", 10)
		querytest.WantRows(t, "open rows", open.Rows, `{"v":6}`, `{"v":2}`)
		if err != nil {
			t.Error(err)
		}
		for _, edit := range [][2]string{{`"-v"`, `"v"`}, {`"v":"v"`, `"v":"-v"`}} {
			_, err := m.edit(strings.Replace(spec, edit[0], edit[1], 1))
			if f := fault.As(err); f == nil || f.Code != codeIncompatible {
				t.Errorf("%s: %v", edit[1], err)
			}
		}
		if _, err := m.edit(strings.Replace(spec, "v > 0", "v < 9", 1)); err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, b, 0, `{"t":15,"v":9}`, `{"t":16,"v":3}`, `{"t":20,"v":0}`)
		m.wantResults(`{"v":7}`, `{"v":6}`, `{"v":6}`, `{"v":3}`)
	})
}

// TestEditedTopOfChanges: all groups are kept in the state, so an edit can rank them again.
func TestEditedTopOfChanges(t *testing.T) {
	t.Parallel()
	for _, rest := range []string{`,"ttl":"1h"`, `,"window":{"tumbling":"1h"}`} {
		synctest.Test(t, func(t *testing.T) {
			spec := bidStream + bidSums + rest + `,"emit":"changes","select":{"k":"k","v":"v"},"top":{"by":"-v","n":1}}`
			m := startManager(t, querytest.Bus(t, bids), "one")
			defer m.stop()
			m.create(spec)
			synctest.Wait()
			if _, err := m.edit(strings.Replace(spec, `"-v"`, `"v"`, 1)); err != nil {
				t.Fatal(err)
			}
			rows, _ := m.inOrder("", 100, nil)
			querytest.WantRows(t, rest, rows, `{"k":"b","v":8}`)
		})
	}
}
