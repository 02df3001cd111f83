package engine

import (
	"encoding/json"
	"fmt"
	"testing"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/log"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

const debeziumAvro = `{"type":"record","name":"Envelope","fields":[
	{"name":"before","type":["null",{"type":"record","name":"Value","fields":[{"name":"id","type":"long"},
		{"name":"city","type":["null","string"]},{"name":"total","type":["null","double"]}]}]},
	{"name":"after","type":["null","Value"]},{"name":"op","type":"string"},{"name":"ts_ms","type":["null","long"]}]}`

// event is a change of a row; without an op, it is a tombstone.
type event struct{ key, op, before, after string }

// envelopes encode an event in all forms, by name.
func envelopes(t *testing.T) map[string]func(e event) []byte {
	wrapped := func(e event) []byte {
		return fmt.Appendf(nil, `{"schema":{"type":"struct"},"payload":{"before":%s,"after":%s,"op":%q,"ts_ms":5}}`, e.before, e.after, e.op)
	}
	plain := func(e event) []byte {
		return fmt.Appendf(nil, `{"before":%s,"after":%s,"op":%q,"ts_ms":5}`, e.before, e.after, e.op)
	}
	schema, err := avrocodec.ParseSchema(debeziumAvro, nil)
	if err != nil {
		t.Fatal(err)
	}
	encoder := avrocodec.NewEncoder(schema)
	return map[string]func(e event) []byte{"plain": plain, "wrapped": wrapped, codecs.FormatAvro: func(e event) []byte {
		record, err := encoder.AppendJSON(nil, plain(e))
		if err != nil {
			t.Fatal(err)
		}
		return record
	}}
}

// TestDebezium: a snapshot that is taken twice, updates, a changed key, deletions with their tombstones, and records
// that are no changes give the rows that the database has, in every form of the envelope.
func TestDebezium(t *testing.T) {
	t.Parallel()
	row := func(id int, city string, total float64) string {
		return fmt.Sprintf(`{"id":%d,"city":%q,"total":%v}`, id, city, total)
	}
	events := []event{
		{"1", "r", "null", row(1, "Rome", 5)}, {"2", "r", "null", row(2, "Oslo", 1)}, {"3", "r", "null", row(3, "Bonn", 2)},
		{"1", "u", row(1, "Rome", 5), row(1, "Rome", 7.5)},
		{"2", "d", row(2, "Oslo", 1), "null"}, {"2", "", "", ""},
		{"4", "c", "null", row(4, "Rome", 1)},
		{"3", "u", row(3, "Bonn", 2), row(5, "Bonn", 3)}, // as if the database named rows by something else
		{"1", "r", "null", row(1, "Rome", 7.5)},
	}
	for name, encode := range envelopes(t) {
		registry := formatstest.New()
		if name == codecs.FormatAvro {
			registry.Put("in-value", "AVRO", debeziumAvro)
		}
		b := fakebus.New()
		if err := b.CreateTopic("in", 1); err != nil {
			t.Fatal(err)
		}
		var block log.Block
		for _, e := range events {
			if e.op == "" {
				block.Add([]byte(e.key), nil)
				continue
			}
			block.Add([]byte(e.key), encode(e))
		}
		if name != codecs.FormatAvro {
			block.Add(nil, []byte(`{"ts_ms":7}`)) // a heartbeat
			block.Add(nil, []byte(`{"status":"BEGIN","id":"5","event_count":null}`))
			block.Add([]byte("9"), []byte(`{"id":9}`))
		}
		if err := b.AppendBlock("in", 0, block); err != nil {
			t.Fatal(err)
		}
		run := func(query string) []json.RawMessage {
			p, _, problems := plan.Names{Topics: b, Formats: formats.New(registry)}.Compile(t.Context(), []byte(query))
			if len(problems) > 0 {
				t.Fatalf("%s: %v", query, problems)
			}
			config := trialConfig(b, p, Options{})
			config.ID = fmt.Sprint("q", len(query))
			got, err := RunTrial(t.Context(), config, nil)
			if err != nil {
				t.Fatal(err)
			}
			if dead := len(got.DeadLetters); dead != 0 && name == codecs.FormatAvro || dead != 1 && name != codecs.FormatAvro {
				t.Errorf("%s: dead letters %q", name, got.DeadLetters)
			}
			return got.Results
		}
		source := `"source":{"topic":"in","until":"end","table":{"envelope":"debezium","key":"id"}}`
		querytest.WantRows(t, name+" in groups", run(`{"name":"q",`+source+`,"group_by":["city"],"aggregate":{"n":"count()","s":"sum(total)"}}`),
			`{"city":"Bonn","n":1,"s":3}`, `{"city":"Rome","n":2,"s":8.5}`)
		querytest.WantRows(t, name, run(`{"name":"q",`+source+`,"filter":"total > 2","select":{"i":"id","t":"total"}}`), `{"i":1,"t":7.5}`, `{"i":5,"t":3}`)
	}
}
