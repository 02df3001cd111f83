package plan

import (
	"strings"
	"testing"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors"
	"leat/internal/fault"
)

// TestBindFormats: specs are checked against the schema when they are posted.
func TestBindFormats(t *testing.T) {
	t.Parallel()
	registry := formatstest.New()
	registry.Put("flights-value", "AVRO", `{"type":"record","name":"Flight","fields":[{"name":"origin","type":"string"},
		{"name":"dep","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"delay","type":["null","int"]},{"name":"late","type":"boolean"},
		{"name":"legs","type":{"type":"array","items":{"type":"record","name":"Leg","fields":[{"name":"miles","type":"double"}]}}}]}`)
	names := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds(), Formats: formats.New(registry)}
	const group = `"group_by":["origin"],"window":{"tumbling":"1h"},"aggregate":`
	for _, c := range []struct {
		source, rest string
		pointer      string // of the problem, "" for none
		kind         fault.Kind
		says         string
	}{
		{``, `,"filter":"delay > 15 and legs[0].miles < 100.5 and not late"`, "", 0, ""},
		{``, `,"select":{"o":"origin","m":"legs[1].miles * 2"}`, "", 0, ""},
		{`,"event_time":"dep"`, `,` + group + `{"n":"count()","s":"sum(delay)"}`, "", 0, ""},
		{``, `,"filter":"dealy > 15"`, "/filter", fault.Invalid, `no field "dealy" in the schema; did you mean "delay"?`},
		{``, `,"filter":"legs[0].mile > 1"`, "/filter", fault.Invalid, `did you mean "miles"?`},
		{``, `,"filter":"origin > 15"`, "/filter", fault.Invalid, "cannot compare string with int"},
		{``, `,"filter":"delay"`, "/filter", fault.Invalid, "a filter must be a condition, not int"},
		{``, `,"filter":[{"field":"orign","op":"eq","value":"JFK"}]`, "/filter/0", fault.Invalid, `did you mean "origin"?`},
		{`,"event_time":"departure"`, ``, "/source/event_time", fault.Invalid, `no field "departure"`},
		{`,"event_time":"late"`, ``, "/source/event_time", fault.Invalid, `"late" is bool`},
		{`,"event_time":"dep"`, `,"group_by":["orgin"],"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}`, "/group_by/0", fault.Invalid, `did you mean "origin"?`},
		{`,"event_time":"dep"`, `,` + group + `{"s":"sum(origin)"}`, "/aggregate/s", fault.Invalid, "sum() takes numbers, not string"},
		{`,"event_time":"dep"`, `,` + group + `{"n":"count()"},"having":"origin > 1"`, "/having", fault.Invalid, "cannot compare string with int"},
		{`,"format":"json"`, `,"filter":"dealy > 15"`, "", 0, ""},
		{`,"format":"avro","schema":"flights-value:1"`, ``, "", 0, ""},
		{`,"schema":{"type":"record","name":"R","fields":[{"name":"x","type":"long"}]}`, `,"filter":"x > 15"`, "", 0, ""},
		{`,"schema":{"type":"record","name":"R","fields":[{"name":"x","type":"long"}]}`, `,"filter":"delay > 15"`, "/filter", fault.Invalid, `no field "delay"`},
		{`,"schema":"{\"type\":\"recrd\"}"`, ``, "/source/schema", fault.Invalid, `unknown type "recrd"; did you mean`},
		{`,"schema":"flights-value:9"`, ``, "/source/schema", fault.Invalid, `there is no version 9 of the subject "flights-value"`},
		{`,"format":"xml"`, ``, "/source/format", fault.Invalid, `"format" must be "json", "avro", "protobuf", "csv" or "text"`},
		{`,"format":"json","schema":"flights-value"`, ``, "/source/schema", fault.Invalid, `remove it for JSON`},
		{`,"format":"protobuf"`, ``, "/source/format", fault.Invalid, `the format is "protobuf"`},
	} {
		spec := `{"name":"q","source":{"topic":"flights"` + c.source + "}" + c.rest + "}"
		plan, _, problems := names.Compile(t.Context(), []byte(spec))
		switch {
		case c.pointer == "" && len(problems) > 0:
			t.Errorf("%s: %v", spec, problems)
		case c.pointer == "" && !strings.Contains(plan.String(), "format: "):
			t.Errorf("%s: the plan does not say the format:\n%s", spec, plan)
		case c.pointer != "" && (len(problems) == 0 || problems[0].Pointer != c.pointer || problems[0].Kind != c.kind || !strings.Contains(problems[0].Message, c.says)):
			t.Errorf("%s: %v, want %s: %s", spec, problems, c.pointer, c.says)
		}
	}
}

// TestKeysThatNeverMatch: if the schemas show that the keys of a join can never be equal, the query is refused.
func TestKeysThatNeverMatch(t *testing.T) {
	t.Parallel()
	side := func(topic, kind string) string {
		schema := `,"schema":{"type":"record","name":"R","fields":[{"name":"k","type":` + kind + `}]}`
		if kind == "" {
			schema = ""
		}
		return `{"topic":"` + topic + `"` + schema + `,"until":"end"}`
	}
	for _, c := range []struct{ left, right, problem string }{
		{`"string"`, `"int"`, "left.k is string and right.k is number: they are never equal, so no row matches another" +
			`; to compare them as texts, write string(k) on the right in "on"`},
		{`["null","boolean"]`, `["null","string"]`, "left.k is bool and right.k is string: they are never equal, so no row matches another" +
			`; to compare them as texts, write string(k) on the left in "on"`},
		{`"double"`, `"bytes"`, "left.k is number and right.k is bytes: they are never equal, so no row matches another"},
		{`"int"`, `"double"`, ""}, {`["string","int"]`, `"long"`, ""}, {`["null","string"]`, `"string"`, ""}, {`"int"`, ``, ""}, {``, ``, ""},
	} {
		_, warnings, problems := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds(), Formats: formats.New(formatstest.New())}.Compile(t.Context(), []byte(
			`{"name":"q","join":{"on":[["k","k"]],"window":{"within":"1ms"},"left":`+side("flights", c.left)+`,"right":`+side("weather", c.right)+`}}`))
		got := ""
		if problems != nil {
			got = problems[0].Message
		}
		if got != c.problem || len(warnings) > 0 {
			t.Errorf("%s and %s: %q, %q; want %q", c.left, c.right, got, warnings, c.problem)
		}
	}
}
