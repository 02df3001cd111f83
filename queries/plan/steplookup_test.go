package plan

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

// TestLookupColumns checks the columns and the plan node of a lookup.
func TestLookupColumns(t *testing.T) {
	t.Parallel()
	plan, _, problems := Names{Topics: specTopics{}}.Compile(context.Background(), []byte(`{"name":"q","source":{"topic":"flights","event_time":"t"},"lookup":{"kv":"airports","key":"o","as":"airport"},"filter":"airport.size > x and airport.name in [\"a\", \"b\"] and has(airport.name) and airport.name startsWith y",
		"group_by":["airport.name","z"],"window":{"tumbling":5},"aggregate":[{"fn":"sum","field":"airport.size","filter":[{"field":"airport.b","op":"exists"}]},{"fn":"max_by","field":"w","by":"airport[\"c d\"]"}]}`))
	if plan == nil {
		t.Fatal(problems)
	}
	fields := len(plan.Sources[0].Paths) // t o x y z w
	l := plan.last().layout
	if got := fmt.Sprint(l.all(plan.last().lookups[0].columns)); fields != 6 || got != "[6 7 8 9]" {
		t.Errorf("columns %s behind %d fields", got, fields)
	}
	if keys := plan.last().groups.keys; l.at(keys[0].Column) != 7 || l.at(keys[1].Column) != 4 {
		t.Errorf("keys are %+v", keys)
	}
	if got := string(plan.JSON()); !strings.Contains(got, `{"id":"lookup","kind":"lookup","text":"o in kv airports as airport, inner","inputs":["source"],"detail":{"as":"airport","fields":["airport.size","airport.name","airport.b","airport[\"c d\"]"],"key":"o","kv":"airports","type":"inner"}}`) {
		t.Errorf("the plan is %s", got)
	}
}
