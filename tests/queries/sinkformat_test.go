package queries

import (
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors"
	"leat/internal/fault"
	"leat/queries/manage"
	"leat/queries/plan"
	"leat/queries/querytest"
)

const (
	outAvro = `{"type":"record","name":"Out","fields":[{"name":"k","type":"string"},{"name":"w","type":"int"},{"name":"note","type":["null","string"],"default":null}]}`
)

// TestSinkFormatSpecs covers the options for the format of a sink.
func TestSinkFormatSpecs(t *testing.T) {
	t.Parallel()
	registry := formatstest.New()
	registry.Put("out-value", "AVRO", outAvro)
	b := querytest.Bus(t, nil)
	names := plan.Names{Topics: b, Formats: formats.New(registry), SinkKinds: connectors.SinkKinds()}
	for _, c := range []struct {
		sink, pointer string
		kind          fault.Kind
		says          string
	}{
		{`{"topic":"out","format":"avro"}`, "", 0, ""},
		{`{"topic":"o","format":"avro","schema":"out-value:1"}`, "", 0, ""},
		{`{"topic":"o","format":"avro","schema":{"type":"record","name":"R","fields":[{"name":"k","type":"string"},{"name":"w","type":"int"}]}}`, "", 0, ""},
		{`{"topic":"o","format":"protobuf","schema":"syntax = \"proto3\"; message R { string k = 1; int64 w = 2; }"}`, "", 0, ""},
		{`{"topic":"o","format":"avro"}`, "/select/k", fault.Unprocessable, `field "k": its type is not known; the schema of the sink is made`},
		{`{"topic":"out","format":"protobuf"}`, "/sink/format", fault.Invalid, `the format is "protobuf"`},
		{`{"topic":"o","format":"avro","schema":"none"}`, "/sink/schema", fault.Invalid, `there is no subject "none"`},
		{`{"topic":"o","format":"avro","schema":"{\"type\":\"string\"}"}`, "/sink/schema", fault.Unprocessable, "object where the schema has string"},
		{`{"topic":"o","format":"avro","schema":"{\"type\":\"text\"}"}`, "/sink/schema", fault.Invalid, "unknown type"},
		{`{"topic":"o","format":"avro","schema":{"type":"record","name":"R","fields":[{"name":"k","type":"string"}]}}`, "/select/w", fault.Invalid,
			"the schema R has no such field"},
		{`{"topic":"o","format":"avro","schema":{"type":"record","name":"R","fields":[{"name":"k","type":"string"},{"name":"w","type":"int"},{"name":"x","type":"int"}]}}`,
			"/sink/schema", fault.Unprocessable, `the schema R has the field "x" without a default`},
		{`{"topic":"o","schema":"out-value"}`, "/sink/schema", fault.Invalid, "applies only to the formats"},
		{`{"kv":"ns","key":"k","format":"avro"}`, "/sink/format", fault.Invalid, "a namespace always stores JSON"},
	} {
		_, _, problems := names.Compile(t.Context(), []byte(`{"name":"q","source":{"topic":"in"},"select":{"k":"k","w":"w"},"sink":`+c.sink+`}`))
		if c.pointer == "" && len(problems) > 0 || c.pointer != "" && (len(problems) == 0 || problems[0].Pointer != c.pointer || problems[0].Kind != c.kind || !strings.Contains(problems[0].Message, c.says)) {
			t.Errorf("%s: %v, want %s %s", c.sink, problems, c.pointer, c.says)
		}
	}
	if versions, _ := registry.Every("o-value"); len(versions) > 0 {
		t.Errorf("to look at a spec has registered %v", versions)
	}
	_, _, problems := names.Compile(t.Context(), []byte(`{"name":"q","source":{"topic":"in"},"select":{"k":"k","w":"w","nota":"1"},"sink":{"topic":"out","format":"avro","schema":"out-value"}}`))
	if len(problems) != 1 || problems[0].Pointer != "/select/nota" || problems[0].Kind != fault.Invalid ||
		!strings.Contains(problems[0].Message, `field "nota": the schema Out has no such field; did you mean "note"?`) {
		t.Errorf("a member without a field: %v", problems)
	}
}

// TestSinkFormatManaged: a sink keeps the schema version that it started with, also across a restart, and its status
// reports skipped rows.
func TestSinkFormatManaged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		registry := formatstest.New()
		first := registry.Put("out-value", "AVRO", outAvro)
		b := querytest.Bus(t, []string{`{"k":"a","w":1}`, `{"k":"b","w":"x"}`})
		sinks := b.Sinks()
		options := func(c *manage.ManagerConfig) { c.Formats, c.Sinks = formats.New(registry), sinks }
		m := startManager(t, b, "one", options)
		m.create(`{"name":"q","source":{"topic":"in"},"select":{"k":"k","w":"w"},"sink":{"topic":"out","format":"avro"}` + withErrorTopic + `}`)
		registry.Put("out-value", "AVRO", strings.Replace(outAvro, `"int"`, `"long"`, 1))
		m.status("q")
		m.stop()
		m = startManager(t, b, "two", options)
		querytest.Append(t, b, 0, `{"k":"c","w":3}`)
		s := m.status("q")
		m.stop()
		if len(s.Sinks) != 2 || s.Sinks[0].Written != 2 || s.Sinks[0].Skipped != 1 || s.Sinks[0].LastSkip == nil || s.Sinks[0].LastSkip.Offset != 1 {
			t.Errorf("sinks %+v", s.Sinks)
		}
		got := querytest.Records(t, b, "out", 0)
		for _, record := range got {
			if id, _, ok := codecs.CutConfluent([]byte(strings.TrimPrefix(record, "-="))); !ok || id != uint32(first) {
				t.Errorf("record %q is not framed with the first version", record)
			}
		}
		if len(got) != 2 {
			t.Errorf("%d records: %q", len(got), got)
		}
	})
}
