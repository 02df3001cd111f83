package plan

import (
	"encoding/json"
	"reflect"
	"testing"

	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqltype"
)

// TestPinsOfEarlierPlanners has pins in the form that release 0.5 stored.
func TestPinsOfEarlierPlanners(t *testing.T) {
	t.Parallel()
	const (
		windows = `{"name":"q","sql":"SELECT window_start, count(*) FROM tumble(t, ts, interval '1 minute') GROUP BY 1"`
		seconds = `{"event_time":"ts","event_time_unit":"s"}`
	)
	for _, c := range []struct {
		options, given string
		hasUnits       bool
	}{
		{options: seconds, hasUnits: true},
		{options: `{}`, given: `,"tables":{"t":` + seconds + `}`, hasUnits: true},
		{options: `{"event_time":"ts"}`},
	} {
		var pins sqltable.Pins
		stored := `{"planner":1,"tables":{"t":{"name":"t","kind":"table","topic":"t","columns":` +
			`[{"name":"ts","type":"bigint"}],"options":` + c.options + `,"made_topic":1,"rows":2}}}`
		if err := json.Unmarshal([]byte(stored), &pins); err != nil {
			t.Fatal(err)
		}
		names := Names{Topics: everyTopic{}, SQLTables: &pins, Existing: true}
		p, _, problems := names.Compile(t.Context(), []byte(windows+c.given+"}"))
		if p == nil {
			t.Fatal(problems)
		}
		if now := p.SQLPins(); now.Planner != 5 || now.HasTimeUnits() != c.hasUnits || !p.AsWriter().Windowed {
			t.Errorf("%+v has the pins %+v, and the plan\n%s", c, now, p)
		}
	}
}

func TestRenewedPinsLearnUserTypesAndUnits(t *testing.T) {
	t.Parallel()
	old := sqltable.Definition{Name: "w", Kind: sqltable.Query, Columns: []sqltable.Column{
		{Name: "ts", Type: sqltype.Of(sqltype.Int8)}, {Name: "level", Type: sqltype.Of(sqltype.Text)},
	}}
	present := old
	present.TimeUnits, present.CountedTime = map[string]string{"ts": "s"}, "ts"
	present.UserTypes = map[string]*sqltype.UserType{"level": {ID: "7"}}
	resolver := sqltable.ResolverFunc(func(sqltable.Request) (*sqltable.Definition, error) { return &present, nil })
	pins := &sqltable.Pins{Planner: 1, Tables: map[string]*sqltable.Definition{"w": &old}}
	got, err := pins.Renewed(resolver).Resolve(sqltable.Request{Name: "w"})
	if err != nil || got.TimeUnits["ts"] != "s" || got.CountedTime != "ts" ||
		!reflect.DeepEqual(got.UserTypes, present.UserTypes) {
		t.Errorf("the renewed table is %+v, %v", got, err)
	}
}
