package spec

import (
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"

	"leat/codecs"
	"leat/log"
)

// parse parses a query that may have a filter, as package plan describes it.
func parse(text string) (*Query, Problems) {
	return Parse([]byte(text), Environment{Steps: []Step{{
		Member: Member{Name: "filter"}, Read: func(r *Reader, _ *Query, n *Node) any { return r.Filter(n) },
	}}})
}

func filterOf(q *Query) *Filter {
	f, _ := q.Steps["filter"].(*Filter)
	return f
}

// TestParse reads a spec with everything in it.
func TestParse(t *testing.T) {
	t.Parallel()
	spec, problems := parse(`{"name":"q","source":{"topic":"flights","start":{"offset":{"3":17,"0":2}},"until":"end",
		"event_time":"a.b[0]","max_out_of_orderness":"1.5s"},
		"filter":[{"field":"x","op":"in","value":[1,1.0,"\u00e9",null]},{"not":{"or":[{"field":"y","op":"exists"}]}}],
		"group_by":["o.p","q"],"window":{"tumbling":"1h"},"allowed_lateness":250,
		"aggregate":[{"fn":"count"},{"fn":"max","field":"x"},{"fn":"sum","field":"x","as":"total"}],
		"select":{"z":"q","a":"count","m":"total"},"emit":"final"}`)
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	source := spec.Sources[0]
	if source.Topic != "flights" || !source.UntilEnd || source.MaxOutOfOrderness != 1500 || source.EventTime.Path.String() != "a.b[0]" ||
		source.Start.Kind != StartOffset || !maps.Equal(source.Start.Offsets, map[int32]log.Offset{3: 17, 0: 2}) {
		t.Errorf("source is %+v", source)
	}
	in := filterOf(spec).Conditions[0]
	want := []codecs.Value{codecs.IntValue(1), codecs.FloatValue(1), codecs.StringValue("é"), codecs.NullValue()}
	if in.Op != "in" || !reflect.DeepEqual(in.Values, want) {
		t.Errorf("the first condition is %+v", in)
	}
	if not := filterOf(spec).Conditions[1]; not.Op != "not" || not.Nested[0].Op != "or" || not.Nested[0].Nested[0].Op != "exists" {
		t.Errorf("the second condition is %+v", not)
	}
	if len(spec.GroupBy) != 2 || spec.GroupBy[0].Text != "o.p" || spec.Window.TumblingMs != 3_600_000 || spec.AllowedLateness != 250 {
		t.Errorf("grouping is %+v %+v %d", spec.GroupBy, spec.Window, spec.AllowedLateness)
	}
	var names []string
	for _, a := range spec.Aggregate {
		names = append(names, a.Name)
	}
	for _, s := range spec.Select {
		names = append(names, s.Name)
	}
	if got := strings.Join(names, " "); got != "count max_x total z a m" {
		t.Errorf("aggregates and members are %s", got)
	}
}

// TestProblemsBounded holds that a spec of nothing but mistakes is answered quickly
// and shortly.
func TestProblemsBounded(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	b.WriteString(`{"name":"x"`)
	for i := range 60_000 {
		fmt.Fprintf(&b, `,"mistake%d":1`, i)
	}
	b.WriteByte('}')
	_, problems := parse(b.String())
	if len(problems) != maxProblems {
		t.Errorf("%d problems", len(problems))
	}
}

// TestNullIsLeftOut: programs write the members that they do not set as null.
func TestNullIsLeftOut(t *testing.T) {
	t.Parallel()
	for with, without := range map[string]string{
		`{"name":"q","source":{"topic":"in","start":null,"until":null,"filter":null,"event_time":null,"event_time_unit":null,
			"time_zone":null,"max_ahead":null,"idle_timeout":null,"format":null,"schema":null},"join":null,"filter":null,"group_by":null,
			"window":null,"aggregate":null,"having":null,"select":null,"emit":null,"sink":null,"late":null,"on_error":null,"results":null}`: `{"name":"q","source":{"topic":"in"}}`,
		`{"name":"q","source":{"topic":"in","start":{"offset":null,"timestamp":5}},"window":{"tumbling":"1h","hopping":null,"session":null},
			"aggregate":[{"fn":"sum","field":"x","as":null,"by":null,"filter":null}],"sink":{"topic":"out","kv":null,"key":null,"webhook":null}}`: `{"name":"q",
			"source":{"topic":"in","start":{"timestamp":5}},"window":{"tumbling":"1h"},"aggregate":[{"fn":"sum","field":"x"}],"sink":{"topic":"out"}}`,
		`{"name":"q","source":{"topic":"in"},"filter":[{"field":null,"op":null,"value":null,"and":null,"or":[{"field":"x","op":"eq","value":null}],"not":null},
			{"field":"y","op":"exists","value":null}]}`: `{"name":"q","source":{"topic":"in"},"filter":[{"or":[{"field":"x","op":"eq","value":null}]},{"field":"y","op":"exists"}]}`,
		`{"name":"q","source":null,"join":{"type":null,"on":[["a","b"]],"window":{"within":"1h","before":null},"left":{"topic":"l"},"right":{"topic":"r"}}}`: `{"name":"q",
			"join":{"on":[["a","b"]],"window":{"within":"1h"},"left":{"topic":"l"},"right":{"topic":"r"}}}`,
	} {
		got, problems := parse(with)
		want, _ := parse(without)
		if len(problems) > 0 {
			t.Errorf("%s: %v", with, problems)
			continue
		}
		if d := append(Differences([]byte(with), []byte(without)), Differences([]byte(without), []byte(with))...); d != nil {
			t.Errorf("%s differs at %v", with, d)
		}
		if c := filterOf(got); c != nil && (len(c.Conditions[0].Nested) != 1 || len(c.Conditions[0].Nested[0].Values) != 1) {
			t.Errorf("the filter is %+v", c)
		}
		if (got.Join == nil) != (want.Join == nil) || (got.Sink == nil) != (want.Sink == nil) || !reflect.DeepEqual(got.Window, want.Window) ||
			!reflect.DeepEqual(got.Sources[0].Start, want.Sources[0].Start) {
			t.Errorf("%s is %+v", with, got)
		}
	}
	for _, text := range []string{
		`{"name":"q","source":{"topic":null}}`, `{"name":null,"source":{"topic":"in"}}`, `{"name":"q","source":{"topic":"in"},"select":{"a":null}}`,
		`{"name":"q","source":{"topic":"in"},"window":{"tumbling":null},"aggregate":{"n":"count()"}}`,
	} {
		if _, problems := parse(text); len(problems) != 1 {
			t.Errorf("%s: %v", text, problems)
		}
	}
}
