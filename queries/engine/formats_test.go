package engine

import (
	"strings"
	"testing"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/queries/plan"
	"leat/queries/querytest"
)

// The versions of a schema; v1 to v2 adds a field and widens another, v3 drops one.
const (
	eventV1 = `{"type":"record","name":"Event","fields":[{"name":"t","type":{"type":"long","logicalType":"timestamp-millis"}},` +
		`{"name":"k","type":"string"},{"name":"v","type":"int"},{"name":"old","type":"string"}]}`
	eventV2 = `{"type":"record","name":"Event","fields":[{"name":"t","type":{"type":"long","logicalType":"timestamp-millis"}},` +
		`{"name":"extra","type":["null","string"],"default":null},{"name":"k","type":"string"},{"name":"v","type":"long"},{"name":"old","type":"string"}]}`
	eventV3 = `{"type":"record","name":"Event","fields":[{"name":"v","type":"long"},{"name":"k","type":"string"},{"name":"t","type":"long"}]}`
)

// TestMixedVersions: records of all versions, with every kind of frame, are one stream.
func TestMixedVersions(t *testing.T) {
	t.Parallel()
	registry := formatstest.New()
	v1 := registry.Put("in-value", "AVRO", eventV1)
	names := plan.Names{Formats: formats.New(registry)}
	v2, v3 := registry.Put("in-value", "AVRO", eventV2), registry.Put("in-value", "AVRO", eventV3)
	b := querytest.Bus(t,
		[]string{
			querytest.Avro(t, v1, eventV1, `{"t":1,"k":"a","v":1,"old":"x"}`), querytest.Avro(t, v3, eventV3, `{"t":2,"k":"b","v":20}`),
			"\x00\x00\x00\x00\x01\x02", querytest.Avro(t, v2, eventV2, `{"t":12,"k":"a","v":300,"old":"y"}`),
		},
		[]string{
			querytest.Avro(t, 0, eventV3, `{"t":3,"k":"a","v":4000}`), `{"t":4]`, querytest.Avro(t, v2, eventV2, `{"t":13,"k":"a","v":50000,"old":"y","extra":"z"}`),
		})
	names.Topics = b
	plan, _, problems := names.Compile(t.Context(), []byte(countSpec))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	got, err := RunTrial(t.Context(), trialConfig(b, plan, Options{}), nil)
	if err != nil {
		t.Fatal(err)
	}
	querytest.WantRows(t, "results", got.Results,
		`{"k":"a","n":2,"s":4001,"window_start":0,"window_end":10}`, `{"k":"b","n":1,"s":20,"window_start":0,"window_end":10}`,
		`{"k":"a","n":2,"s":50300,"window_start":10,"window_end":20}`)
	querytest.WantRows(t, "dead letters", got.DeadLetters,
		`{"topic":"in","partition":0,"offset":2,"operator":"decode","reason":"not valid Avro at offset 1, field \"k\": the record ends inside a number","value_b64":"AAAAAAEC"}`,
		`{"topic":"in","partition":1,"offset":1,"operator":"decode","reason":"not valid Avro at offset 1, field \"k\": a length of 17 where 5 bytes are left","value_b64":"eyJ0Ijo0XQ=="}`)
	checkConservation(t, got)
}

// TestWholeRecords: a record that is passed on is JSON, whatever it was.
func TestWholeRecords(t *testing.T) {
	t.Parallel()
	registry := formatstest.New()
	id := registry.Put("other", "AVRO", eventV3)
	b := querytest.Bus(t, []string{` {"k": "json", "v":1.0} `, querytest.Avro(t, id, eventV3, `{"t":2,"k":"avro","v":20}`), "\x00\x00\x00\x00\x09\x02"})
	plan, _, problems := plan.Names{Topics: b, Formats: formats.New(registry)}.Compile(t.Context(), []byte(`{"name":"q","source":{"topic":"in","until":"end"},"filter":"v > 0"}`))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	got, err := RunTrial(t.Context(), trialConfig(b, plan, Options{}), nil)
	if err != nil {
		t.Fatal(err)
	}
	querytest.WantRows(t, "results", got.Results, `{"k":"json","v":1.0}`, `{"v":20,"k":"avro","t":2}`)
	if len(got.DeadLetters) != 1 || !strings.Contains(string(got.DeadLetters[0]), "the schema id 9, which is not registered") {
		t.Errorf("dead letters %s", got.DeadLetters)
	}
}
