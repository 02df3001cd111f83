package queries

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/manage"
	"leat/queries/querytest/entrytest"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqltype"
	"leat/queries/stored/catalogue"
)

// These entries were written by release 0.5, apart from "id" and "shard". Only the plan of w depends on the unit.
const (
	windowsOf05 = `{"name":"w","spec":{"name":"w","sql":"select window_start, count(*) as n from tumble(t, ts, interval ` +
		`'1 minute') group by 1"},"stateful_nodes":[{"id":"window","number":4,"columns":["window_start_2","count"]}],` +
		tablesOf05
	countOf05 = `{"name":"c","spec":{"name":"c","sql":"select count(*) as n from t"},"stateful_nodes":[{"id":"(1).window",` +
		`"number":0,"columns":["count"]},{"id":"(1).rows","number":1,"columns":["count"]},{"id":"left","number":2},` +
		`{"id":"join","number":3,"columns":["right.count"]}],` + tablesOf05
	tablesOf05 = `"formats":["json"],"sql":{"planner":1,"tables":{"t":{"name":"t","kind":"table","topic":"t","columns":` +
		`[{"name":"ts","type":"bigint"}],"options":{"event_time":"ts","event_time_unit":"s"},"made_topic":1,"rows":2}}},` +
		`"sessions":1,"release":"0.4","exact_keys":true}`

	outdatedPlan = `keeps the plan of release 0.5`
)

// declareSeconds declares the table t, with two rows that are a minute apart.
func (s *sourceScene) declareSeconds() {
	s.fill("t", `{"ts":946000810}`, `{"ts":946000870}`)
	s.check(s.declare(sqltable.Definition{
		Name: "t", Kind: sqltable.Declared, Columns: []sqltable.Column{{Name: "ts", Type: sqltype.Of(sqltype.Int8)}},
		Options: map[string]json.RawMessage{"event_time": []byte(`"ts"`), "event_time_unit": []byte(`"s"`)},
	}, false))
}

func (s *sourceScene) stored(name string) *catalogue.Query {
	q, err := s.catalogue.Find(name)
	s.check(err)
	return q
}

func TestViewOf05KeepsItsPlanUntilItIsRebuilt(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.declareSeconds()
		for _, text := range []string{windowsOf05, countOf05} {
			var e catalogue.Entry
			s.check(json.Unmarshal([]byte(text), &e))
			s.check(s.catalogue.Change(t.Context(), func(t *bus.Txn, ids *catalogue.IDs) (bool, error) {
				e.ID, e.Shard = ids.Next(), s.bus.NewShard("")
				return false, catalogue.Put(t, e)
			}))
		}
		s.wantWarnings("w", outdatedPlan, "never close")
		s.wantWarnings("c")
		s.wantTable("w", `{"window_start":945960000,"n":2}`)
		if diagnostics := monitor.Messages(s.Snapshots.Caveats("w")); len(diagnostics) != 1 || !strings.Contains(diagnostics[0], outdatedPlan) {
			t.Errorf("readers are told %q", diagnostics)
		}

		// Neither an edit nor another node changes the plan.
		old := s.stored("w")
		edited := strings.Replace(string(old.Spec), "select", "SELECT", 1)
		s.check(s.send(s.Changes.Edit, edited))
		s.stop()
		s.managed = startManager(t, s.bus, "two", func(c *manage.ManagerConfig) { c.Sinks = s.bus.Sinks() })
		s.produce("t", `{"ts":946000930}`)
		s.wantWarnings("w", outdatedPlan, "never close")
		s.wantTable("w", `{"window_start":945960000,"n":3}`)
		if now := s.stored("w"); now.ID != old.ID || now.SQL.Planner != entrytest.Planner05 || s.status("w").Rows.In != 3 {
			t.Errorf("version %s of planner %d has read %+v", now.ID, now.SQL.Planner, s.status("w").Rows)
		}

		s.check(s.send(s.Changes.Rebuild, edited))
		s.wantWarnings("w")
		s.wantTable("w", `{"window_start":946000860,"n":1}`) // the latest window that has closed
	})
}

// forgetUnits removes the time units from a query's descriptions of its writers, because release 0.5 did not store
// them.
func (s *sourceScene) forgetUnits(name string) {
	text := regexp.MustCompile(`,"time_units":{[^}]*}|,"counted_time":"[^"]*"`).ReplaceAll(bus.EncodeDoc(s.stored(name).Entry), nil)
	var e catalogue.Entry
	s.check(json.Unmarshal(text, &e))
	s.check(s.catalogue.Change(s.t.Context(), func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		return false, catalogue.Put(t, e)
	}))
}

// TestReadersOf05KnowTheUnitsOfTheirWriters: the unit is found through any number of views of release 0.5, both for the
// warning and for the plan of a rebuild.
func TestReadersOf05KnowTheUnitsOfTheirWriters(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.declareSeconds()
		windows := func(from string) string {
			return sqlSpec("over_"+from, "SELECT window_start, count(*) AS n FROM tumble("+from+", ts, '1 minute') GROUP BY 1")
		}
		s.createWithPlanner(sqlSpec("a", "SELECT ts FROM t"), entrytest.Planner05)
		s.createWithPlanner(sqlSpec("b", "SELECT ts FROM a"), entrytest.Planner05)
		s.createWithPlanner(named("c", `"source":{"query":"b"}`), entrytest.Planner05)
		writers := []string{"a", "b", "c"}
		for _, from := range writers {
			s.createWithPlanner(windows(from), entrytest.Planner05)
		}
		for _, from := range writers {
			s.forgetUnits(from)
			s.forgetUnits("over_" + from)
		}
		for _, from := range writers {
			name := "over_" + from
			s.wantWarnings(from)
			s.wantWarnings(name, outdatedPlan, "never close")
			if diagnostics := monitor.Messages(s.Snapshots.Caveats(name)); len(diagnostics) != 1 || !strings.Contains(diagnostics[0], outdatedPlan) {
				t.Errorf("readers of %s are told %q", name, diagnostics)
			}
			s.check(s.send(s.Changes.Rebuild, windows(from)))
			s.wantWarnings(name)
			s.wantTable(name, `{"window_start":946000800,"n":1}`)
		}
	})
}
