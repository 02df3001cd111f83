package queries

import (
	"encoding/json"
	"slices"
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

// asStoredBy gives a query another spec, and the entry of a release up to 0.4, which has no list of operators.
func asStoredBy(stamp catalogue.Stamp, members string) func(*catalogue.Entry, *catalogue.IDs) {
	return func(e *catalogue.Entry, _ *catalogue.IDs) {
		e.Spec, e.Text, e.Stamp, e.StatefulNodes = []byte(named(e.Name, members)), "", stamp, nil
	}
}

// TestUpgradedQueriesHavePresentRules covers the rules for which package tests/upgrade has no state from the releases
// themselves. Another spec, or a further record, gives the state and the sink what the old rule would have.
func TestUpgradedQueriesHavePresentRules(t *testing.T) {
	t.Parallel()
	const (
		sums    = `"source":{"topic":"in","table":{"key":"id"}},"aggregate":{"n":"sum(v)"},`
		byNull  = sums + `"group_by":[{"g":"v > 50 ? k : nil"}],"sink":{"topic":"out"`
		windows = `"source":{"topic":"in","event_time":"t","max_ahead":"1h"},"filter":"v > 0","window":{"tumbling":10},` +
			`"aggregate":{"n":"sum(v)"},"select":{"n":"n"},"sink":{"topic":"out"}`
	)
	for name, c := range map[string]struct {
		stamp          catalogue.Stamp
		old, members   string
		earlier, later []string // records before and after the upgrade
		want           []string // the records of the sink
		stops          bool     // if its records have been deleted
	}{
		"produce_time is not null": {
			old:     sums + `"group_by":[{"g":"absent >= 0"}],"sink":{"topic":"out","key":"g"}`,
			members: sums + `"group_by":[{"g":"produce_time >= 0"}],"sink":{"topic":"out","key":"g"}`,
			later:   []string{`{"id":1,"v":100}`},
			want:    []string{`false={"g":false,"n":11}`, `true={"g":true,"n":11}`, `false=`, `true={"g":true,"n":110}`},
			stops:   true,
		},
		"a null key is written": {
			stamp: catalogue.Stamp{Sessions: 1}, old: byNull + `}`, members: byNull + `,"key":"g"}`,
			later: []string{`{"id":1,"k":"a","v":100}`, `{"id":2,"k":"a","v":200}`},
			want: []string{
				`-={"g":null,"n":11}`, `__null__={"g":null,"n":10}`, `a={"g":"a","n":100}`, `__null__=`, `a={"g":"a","n":300}`,
			},
		},
		// The old rule let the row from the future move the watermark by an hour, as the filtered row does.
		"a row beyond max_ahead closes no window": {
			stamp: catalogue.Stamp{Sessions: 1}, old: windows, members: windows,
			earlier: []string{`{"t":9000000000000,"v":1000}`, `{"t":3600000,"v":0}`},
			later:   []string{`{"t":9000000000000,"v":1000}`, `{"t":3600001,"v":100}`, `{"t":3600020,"v":0}`},
			want:    []string{`-={"n":11}`, `-={"n":100}`},
		},
	} {
		for _, isTrimmed := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				send := func(m *managed, records []string) {
					for _, record := range records {
						querytest.Append(t, m.bus, 0, record)
						settle()
					}
				}
				r := withOldQueries(t, isTrimmed, func(m *managed) { send(m, c.earlier) }, named("q", c.old))
				r.alter(asStoredBy(c.stamp, c.members))
				r.bus.SetTime(60_000)
				m := r.start()
				defer m.stop()
				settle()
				send(m, c.later)
				want, stops := c.want, c.stops && isTrimmed
				if stops {
					want = want[:1]
				}
				if s := m.status("q"); stops != strings.Contains(s.Error, "cannot continue after the upgrade") {
					t.Errorf("%s: the status is %+v", name, s)
				}
				querytest.WantRows(t, name, querytest.Records(t, r.bus, "out", 0), want...)
			})
		}
	}
}

// TestUpgradeOfUntypedTimes: release 0.4 grouped the intervals of a source's table by their texts, as string() does.
// After the upgrade, PT24H and P1D are one group, from which an old row can be withdrawn. A query that also reads a
// stream cannot get there without its records.
func TestUpgradeOfUntypedTimes(t *testing.T) {
	t.Parallel()
	const (
		counts = `"group_by":[{"g":"SPAN"}],"aggregate":{"n":"count()"},"select":{"n":"n"}` + keepsGroups
		alone  = `"source":` + timesTable + `,`
		joined = `"with":{"ids":{"source":{"topic":"shop.t","table":false},"group_by":["id"],"aggregate":{"c":"count()"}}},` +
			`"join":{"left":` + timesTable + `,"right":{"query":"ids"},"on":[["id","id"]]},`
	)
	for span, members := range map[string]string{"span": alone + counts, "left.span": joined + counts} {
		for _, isCompacted := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				s := newTimesScene(t)
				s.create(named("q", strings.Replace(members, "SPAN", "string("+span+")", 1)))
				s.commit(`4={"id":4,"span":"PT120M"}`)
				old := slices.Repeat([]string{`{"n":1}`}, 4)
				s.wantTable("q", old...)
				s.stop()
				stamp := catalogue.Stamp{Sessions: 1, Release: "0.4"}
				(&upgradeRig{t: t, bus: s.bus}).alter(asStoredBy(stamp, strings.Replace(members, "SPAN", span, 1)))
				if isCompacted {
					s.check(s.bus.Compact("shop.t"))
				}
				s.managed = startManager(t, s.bus, "two")
				settle()
				s.commit(`1={"id":1,"span":"PT1440M"}`, `2={"id":2,"span":"PT2H"}`)
				if !isCompacted || span == "span" {
					s.wantTable("q", `{"n":2}`, `{"n":2}`)
					return
				}
				s.wantTable("q", old...)
				if status := s.status("q"); !strings.Contains(status.Error, "has computed other values for") {
					t.Errorf("the status is %+v", status)
				}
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
