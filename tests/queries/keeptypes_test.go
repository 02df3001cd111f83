package queries

import (
	"fmt"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/queries/spec/sqltable"
)

const typedAvro = `{"type":"record","name":"In","fields":[
	{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}},
	{"name":"ms","type":["null",{"type":"long","logicalType":"timestamp-millis"}]},
	{"name":"day","type":{"type":"int","logicalType":"date"}},
	{"name":"id","type":{"type":"string","logicalType":"uuid"}},
	{"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},
	{"name":"legs","type":{"type":"array","items":{"type":"record","name":"Leg","fields":[{"name":"e","type":"E"},
		{"name":"ns","type":{"type":"long","logicalType":"timestamp-nanos"}}]}}}]}`

// keptTypes abbreviates a type. A time shows the digits of its unit, and "-" stands for a plain type.
func keptTypes(t *codecs.Type) string {
	var fields []string
	for _, f := range t.Fields {
		fields = append(fields, keptTypes(f.Type))
	}
	switch {
	case fields != nil:
		return "{" + strings.Join(fields, " ") + "}"
	case t.Items != nil:
		return "[" + keptTypes(t.Items) + "]"
	case t.Enum != nil:
		return strings.Join(t.Enum.Symbols, "|")
	case t.TimeDigits > 0:
		return fmt.Sprint(t.Logical, t.TimeDigits)
	case t.Logical != codecs.NoLogical:
		return t.Logical.String()
	}
	return "-"
}

func TestKeepTypesThroughSteps(t *testing.T) {
	t.Parallel()
	const in, ms, us, ns = `"source":{"topic":"in"}`, "timestamptz 3", "timestamptz 6", "timestamptz 9"
	const whole = us + " " + ms + " date uuid A|B [{A|B " + ns + "}]"
	source, err := avrocodec.ParseSchema(typedAvro, nil)
	if err != nil {
		t.Fatal(err)
	}
	for query, want := range map[string]string{
		in:                             whole,
		`"sql":"SELECT * FROM \"in\""`: whole,
		in + `,"select":{"a":"ms ?? at","b":"[e, e]","c":"{x: day}","d":"map(legs, #.ns)"}`:                                                                      us + " [A|B] {date} [" + ns + "]",
		in + `,"select":{"a":"lower(e)","b":"legs[0].e ?? \"C\"","c":"string(e)","d":"at - ms","e":"day + 1000","f":"id[0:3]","g":"e + e","h":"e[0:1]"}`:         "- - - - - - - -",
		in + `,"unnest":{"path":"legs","as":"leg"},"select":{"e":"leg.e","ns":"leg.ns"}`:                                                                         "A|B " + ns,
		in + `,"group_by":["e","day"],"window":{"tumbling":"1h"},"aggregate":{"a":"max(at)","b":"collect(e)","c":"sum(day)"}`:                                    "A|B date " + us + " [A|B] - " + ms + " " + ms,
		`"join":{"type":"left","on":[["id","id"]],"window":{"within":"1h"},"left":{"topic":"in"},"right":{"topic":"in"}},"select":{"a":"left.e","b":"right.at"}`: "A|B " + us,
		`"sql":"SELECT at::date AS a, at::time AS b, at::timestamp AS c, lower(e) AS d FROM \"in\""`:                                                             "date time 6 timestamp 6 -",
		`"sql":"SELECT e, max(at) FROM \"in\" GROUP BY e"`:                                                                                                       "A|B " + us,
	} {
		_, registry, names := sinkSchemas(t)
		registry.Put("in-value", "AVRO", typedAvro)
		if strings.HasPrefix(query, `"sql"`) {
			names.SQLTables = sqltable.ResolverFunc(func(sqltable.Request) (*sqltable.Definition, error) {
				d := &sqltable.Definition{Name: "in", Kind: sqltable.Topic, Topic: "in"}
				d.SetColumns(source.Type())
				return d, nil
			})
		}
		spec := `{"name":"q",` + query + `,"sink":{"topic":"out.d","format":"avro"}}`
		text, problems := generatedSchema(t, names, registry, spec)
		schema, err := avrocodec.ParseSchema(text, nil)
		if err != nil {
			t.Errorf("%s: %v, %v", query, problems, err)
			continue
		}
		if got := keptTypes(schema.Type()); got != "{"+want+"}" {
			t.Errorf("%s:\n got %s\nwant {%s}", query, got, want)
		}
		plan, warnings, _ := names.Compile(t.Context(), []byte(spec))
		if plan == nil || strings.Contains(fmt.Sprint(warnings), "schema") {
			t.Errorf("%s, with the registered schema: %q", query, warnings)
		}
	}
}

func TestKeepTypesNeedsGeneratedSchema(t *testing.T) {
	t.Parallel()
	_, _, names := sinkSchemas(t)
	for _, sink := range []string{`"topic":"o"`, `"kv":"o","key":"k"`, `"topic":"o","format":"avro","schema":"in-value"`} {
		_, _, problems := names.Compile(t.Context(), []byte(`{"name":"q","source":{"topic":"in"},"sink":{`+sink+`,"keep_types":true}}`))
		if len(problems) != 1 || problems[0].Pointer != "/sink/keep_types" {
			t.Errorf("%s: %v", sink, problems)
		}
	}
}
