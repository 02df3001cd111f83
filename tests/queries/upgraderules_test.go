package queries

import (
	"testing"
	"testing/synctest"

	"leat/queries/querytest"
	"leat/queries/stored/catalogue"
)

// TestUpgradedQueriesHavePresentRules covers the rules that leave no trace in the state of a table. Package
// tests/upgrade has the others, with state from the releases themselves.
func TestUpgradedQueriesHavePresentRules(t *testing.T) {
	t.Parallel()
	const table = `"source":{"topic":"in","table":{"key":"id"}}`
	for name, c := range map[string]struct {
		stamp   catalogue.Stamp
		members string
		later   []string
		want    []string // the last records of the sink
		stops   bool     // if its records have been deleted
	}{
		"produce_time is not null": {
			members: table + `,"group_by":[{"g":"produce_time >= 0"}],"aggregate":{"n":"sum(v)"},"sink":{"topic":"out"}`,
			later:   []string{`{"id":1,"v":100}`},
			want:    []string{`-={"g":true,"n":110}`},
			stops:   true,
		},
		"a null key is written": {
			stamp:   catalogue.Stamp{Sessions: 1},
			members: table + `,"group_by":["k"],"aggregate":{"n":"sum(v)"},"sink":{"topic":"out","key":"k"}`,
			later:   []string{`{"id":1,"v":100}`},
			want:    []string{`a=`, `__null__={"k":null,"n":100}`},
		},
		"a row beyond max_ahead closes no window": {
			stamp: catalogue.Stamp{Sessions: 1},
			members: `"source":{"topic":"in","event_time":"t","max_ahead":"1h"},"window":{"tumbling":10},` +
				`"aggregate":{"n":"sum(v)"},"select":{"n":"n"},"sink":{"topic":"out"}`,
			later: []string{`{"t":9000000000000,"v":1000}`, `{"t":3,"v":100}`, `{"t":20,"v":0}`},
			want:  []string{`-={"n":111}`},
		},
	} {
		for _, isTrimmed := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				r := withOldQueries(t, isTrimmed, nil, named("q", c.members))
				r.alter(func(e *catalogue.Entry, _ *catalogue.IDs) { e.Stamp = c.stamp })
				m := r.start()
				defer m.stop()
				settle()
				querytest.Append(t, r.bus, 0, c.later...)
				settle()
				if stops := c.stops && isTrimmed; stops != (m.status("q").State == "failed") {
					t.Fatalf("%s: the status is %+v", name, m.status("q"))
				} else if stops {
					return
				}
				got := querytest.Records(t, r.bus, "out", 0)
				querytest.WantRows(t, name, got[max(0, len(got)-len(c.want)):], c.want...)
			})
		}
	}
}
