package queries

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/feature"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/output"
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

// TestUpgradeOfDaysInAZone: open days in UTC are computed again as local days, or the query stops.
func TestUpgradeOfDaysInAZone(t *testing.T) {
	t.Parallel()
	const columns = `"columns":{"id":"int","t":"bigint","v":"int"},"time_zone":"ZONE"`
	for name, members := range map[string]string{
		"spec": `"source":{"topic":"in","event_time":"t","time_zone":"ZONE"},"window":{"tumbling":"1d"},"emit":"changes",` +
			`"aggregate":{"n":"sum(v)"},"select":{"s":"window_start","n":"n"}`,
		"SQL over a table": `"tables":{"t":{"topic":"in","key":"id",` + columns + `}},` +
			`"sql":"SELECT window_start AS s, sum(v) AS n FROM tumble(t, t, '1 day') GROUP BY 1"`,
	} {
		for _, isTrimmed := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				r := withOldQueries(t, isTrimmed, nil, named("q", strings.Replace(members, "ZONE", "Etc/UCT", 1)))
				r.alter(func(e *catalogue.Entry, _ *catalogue.IDs) {
					entry := strings.ReplaceAll(string(bus.EncodeDoc(e)), "Etc/UCT", "America/Chicago")
					*e = catalogue.Entry{}
					if err := json.Unmarshal([]byte(entry), e); err != nil {
						t.Fatal(err)
					}
					e.Stamp, e.Zones = catalogue.Stamp{PlanRevision: 1}, nil
				})
				m := r.start()
				defer m.stop()
				settle()
				querytest.Append(t, r.bus, 0, `{"id":3,"t":3,"v":100}`)
				if isTrimmed && name == "spec" {
					if s := m.status("q"); !strings.Contains(s.Error, "its windows were days in UTC") {
						t.Errorf("the status is %+v", s)
					}
					return
				}
				m.wantTable("q", `{"s":-64800000,"n":111}`)
			})
		}
	}
}

// TestTimesInStateBesideOlderNodes: an older node would emit the rank that max stores before a time.
func TestTimesInStateBesideOlderNodes(t *testing.T) {
	t.Parallel()
	for version, hasRanks := range map[feature.Version]bool{feature.Oldest: false, feature.Latest: true} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"t":1,"at":"2026-03-05T09:00:00Z"}`})
			m := startManager(t, b, "one", func(c *manage.ManagerConfig) {
				c.Version = func() feature.Version { return version }
			})
			defer m.stop()
			m.create(named("q", timedIn+`,"window":{"tumbling":10},"aggregate":{"last":"max(at)"}`))
			settle()
			q, err := m.catalogue.Find("q")
			if err != nil {
				t.Fatal(err)
			}
			state := strings.Join(querytest.Records(t, b, output.State.Topic(q.ID), 0), "")
			if !strings.Contains(state, "2026-03-05T09:00:00Z") || strings.Contains(state, "@@") != hasRanks {
				t.Errorf("at version %s, the state is %q", version, state)
			}
		})
	}
}
