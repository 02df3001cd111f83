package plan

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"leat/codecs"
	"leat/queries/fakebus"
)

// TestLookupForgets: what is remembered of values has a bound.
func TestLookupForgets(t *testing.T) {
	t.Parallel()
	v := &fakebus.Values{}
	plan, _, problems := Names{Topics: specTopics{}}.Compile(t.Context(), []byte(`{"name":"q","source":{"topic":"flights"},"lookup":{"kv":"ns","key":"o","as":"v"}}`))
	if plan == nil {
		t.Fatal(problems)
	}
	table := newLookupTable(plan.Lookups[0], v, 10_000)
	for i := range 1000 {
		key := fmt.Sprint(i)
		v.Put("ns", key, `"`+strings.Repeat("x", 100)+key+`"`)
		table.End()
		if cells, err := table.Find([]byte(key)); err != nil || !strings.HasSuffix(cells[0].Str, "x"+key) {
			t.Fatalf("key %s: %v, %v", key, cells, err)
		}
		if table.bytes > 11_000 || len(table.known) > 50 {
			t.Fatalf("%d bytes of %d values are remembered", table.bytes, len(table.known))
		}
	}
}

// TestLookupOfFiles: a value may be a file that an editor has saved with a byte-order mark.
func TestLookupOfFiles(t *testing.T) {
	t.Parallel()
	v := &fakebus.Values{}
	plan, _, problems := Names{Topics: specTopics{}}.Compile(t.Context(), []byte(`{"name":"q","source":{"topic":"flights"},"lookup":{"kv":"ns","key":"o","as":"v"}}`))
	if plan == nil {
		t.Fatal(problems)
	}
	table := newLookupTable(plan.Lookups[0], v, 10_000)
	for key, want := range map[string]string{"object": `{"a":1}`, "number": "7"} {
		v.Put("ns", key, "\ufeff"+want+"\r\n")
		table.End()
		cells, err := table.Find([]byte(key))
		if err != nil || string(codecs.AppendJSON(nil, cells[0])) != want {
			t.Errorf("%s: %v, %v", key, cells, err)
		}
	}
}

// TestLookupBound is what Bind makes of lookups: names, columns and problems.
func TestLookupBound(t *testing.T) {
	t.Parallel()
	plan, _, problems := Names{Topics: specTopics{}}.Compile(context.Background(), []byte(`{"name":"q","source":{"topic":"flights","event_time":"t"},"lookup":{"kv":"airports","key":"o","as":"airport"},"filter":"airport.size > x and airport.name in [\"a\", \"b\"] and has(airport.name) and airport.name startsWith y",
		"group_by":["airport.name","z"],"window":{"tumbling":5},"aggregate":[{"fn":"sum","field":"airport.size","filter":[{"field":"airport.b","op":"exists"}]},{"fn":"max_by","field":"w","by":"airport[\"c d\"]"}]}`))
	if plan == nil {
		t.Fatal(problems)
	}
	fields := len(plan.Sources[0].Paths) // t o x y z w
	l := plan.last().layout
	if got := fmt.Sprint(l.all(plan.Lookups[0].columns)); fields != 6 || got != "[6 7 8 9]" {
		t.Errorf("columns %s behind %d fields", got, fields)
	}
	if keys := plan.last().groups.keys; l.at(keys[0].Column) != 7 || l.at(keys[1].Column) != 4 {
		t.Errorf("keys are %+v", keys)
	}
	if got := string(plan.JSON()); !strings.Contains(got, `{"id":"lookup","kind":"lookup","text":"o in kv airports as airport, inner","inputs":["source"],"detail":{"as":"airport","fields":["airport.size","airport.name","airport.b","airport[\"c d\"]"],"key":"o","kv":"airports","type":"inner"}}`) {
		t.Errorf("the plan is %s", got)
	}
}
