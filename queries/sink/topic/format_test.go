package topic_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/sinktest"
	. "leat/queries/sink"
	"leat/queries/sink/topic"
)

const (
	outAvro  = `{"type":"record","name":"Out","fields":[{"name":"k","type":"string"},{"name":"w","type":"int"},{"name":"note","type":["null","string"],"default":null}]}`
	outProto = `syntax = "proto3"; message Out { string k = 1; int32 w = 2; optional string note = 3; }`
)

// decoded are the rows of a partition, by the key of each, read back with the format.
func decoded(t *testing.T, names plan.Names, b *fakebus.Bus, topic string, p int32) []string {
	t.Helper()
	f, err := names.Formats.Source(t.Context(), codecs.FormatSpec{Topic: topic})
	if err != nil {
		t.Fatal(err)
	}
	var values [][]byte
	var keys []string
	for _, r := range querytest.Records(t, b, topic, p) {
		key, value, _ := strings.Cut(r, "=")
		keys, values = append(keys, key), append(values, []byte(value))
	}
	d := f.Decoder(codecstest.Paths(t, "k", "w"))
	var into codecs.Columns
	if bad := d.Decode(values, &into); len(bad) > 0 {
		t.Fatalf("record %d of %s: %s: %q", bad[0].Row, topic, bad[0].Reason, values[bad[0].Row])
	}
	rows := make([]string, len(values))
	for i := range rows {
		rows[i] = fmt.Sprintf("%s=%s %s", keys[i], codecs.AppendJSON(nil, into.Cols[0].Value(i)), codecs.AppendJSON(nil, into.Cols[1].Value(i)))
	}
	return rows
}

// TestSinkFormats: whatever fails at whatever write, each row that has a place in the
// schema is in the topic once, behind the schema's id, and each of the others is one dead letter.
func TestSinkFormats(t *testing.T) {
	t.Parallel()
	for name, schema := range map[string][2]string{"avro": {"AVRO", outAvro}, "protobuf": {"PROTOBUF", outProto}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testenv.Rand(t)
			registry := formatstest.New()
			id := registry.Put("out-value", schema[0], schema[1])
			var rows, want []string
			for i := range 12_000 {
				value, good := fmt.Sprint(i), true
				if r.IntN(50) == 0 {
					value, good = pickOne(r, `"text"`, "1.5", "4294967296", "[]"), false
				}
				rows = append(rows, fmt.Sprintf(`{"k":"%d","w":%s}`, i%11, value))
				if good {
					want = append(want, fmt.Sprintf(`%d="%d" %d`, i%11, i%11, i))
				}
			}
			b := querytest.Bus(t, rows)
			names := plan.Names{Topics: b, Formats: formats.New(registry), SinkKinds: Kinds{topic.Kind}}
			plan, _, problems := names.Compile(t.Context(), []byte(`{"name":"q","source":{"topic":"in","until":"end"},"select":{"k":"k","w":"w"},"sink":{"topic":"out","key":"k","format":"`+name+`"}}`))
			if len(problems) > 0 {
				t.Fatal(problems)
			}
			sinktest.RunQuery(t, b, plan, engine.Options{})
			sink := plan.Sinks[0]
			sink.Format.Pin = pinOf(t, plan)
			registry.Put("out-value", schema[0], strings.Replace(schema[1], "note", "remark", 1)) // not for this query
			outcomes := []fakebus.Outcome{fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.Refused, fakebus.KillBefore, fakebus.KillAfter}
			b.Interfere(func(int, bus.Txn) fakebus.Outcome {
				if r.IntN(3) == 0 {
					return outcomes[r.IntN(len(outcomes))]
				}
				return fakebus.Pass
			})
			sinktest.PumpAll(t, b, sink, topic.Driver{Topics: b.Sinks(), Formats: names.Formats}, sinktest.Nothing)
			if got := decoded(t, names, b, "out", 0); !slices.Equal(got, want) {
				t.Errorf("%d records, want %d", len(got), len(want))
			}
			for _, record := range querytest.Records(t, b, "out", 0)[:5] {
				_, value, _ := strings.Cut(record, "=")
				if got, _, ok := codecs.CutConfluent([]byte(value)); !ok || got != uint32(id) {
					t.Fatalf("record %q is not framed with %d", value, id)
				}
			}
			if dead := querytest.Records(t, b, output.Dead.Topic("q1"), 0); len(dead) != len(rows)-len(want) {
				t.Errorf("%d dead letters, want %d", len(dead), len(rows)-len(want))
			}
			doc, _ := b.Doc(fakebus.DataShard, "sink/q1/results")
			var s struct {
				Skipped, Skips int64
				LastSkip       *Skip `json:"last_skip"`
			}
			if err := json.Unmarshal(doc.Value, &s); err != nil {
				t.Fatal(err)
			}
			if skipped := len(rows) - len(want); s.Skipped != int64(skipped) || s.Skips != 0 || s.LastSkip == nil || !strings.Contains(s.LastSkip.Reason, `"w"`) {
				t.Errorf("%d rows are skipped, want %d; the last: %+v", s.Skipped, skipped, s.LastSkip)
			}
		})
	}
}

func pickOne(r *rand.Rand, list ...string) string { return list[r.IntN(len(list))] }

// pinOf is the pin of a plan's sink.
func pinOf(t *testing.T, plan *plan.Plan) string {
	t.Helper()
	pins, err := plan.Pins(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return pins[len(pins)-1]
}
