package sim_test

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/codecs"
	"leat/internal/testenv"
	"leat/tests/sim/kafkaclient"
	"leat/tests/sim/simquery"
)

func (p kafkaPair) produceRecords(records ...*kgo.Record) {
	producer := kafkaclient.New(p.Cluster, p.Admin, kgo.DefaultProduceTopic("in"), kgo.DisableIdempotentWrite())
	p.Must(producer.ProduceSync(context.Background(), records...).FirstErr())
}

func TestKafkaSinkRecords(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		// The results of Java's Utils.murmur2.
		hashes := map[string]int32{"21": -973932308, "foobar": -790332482, "abc": 479470107}
		headers := []kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "null"}, {Key: "empty", Value: []byte{}}}
		for key := range hashes {
			p.produceRecords(&kgo.Record{Key: []byte(key), Value: []byte(`{}`), Headers: headers, Timestamp: time.Unix(1, 0)})
		}
		p.kafka.CreateTopic("out", 7)
		began := time.Now().Truncate(time.Millisecond)
		simquery.Create(p.Cluster, "q", copyToKafka(`,"key":"key()","keep_headers":true`))
		p.awaitWritten("q", 3)
		for _, r := range p.committed("out") {
			partition := hashes[string(r.Key)] & 0x7fffffff % 7
			if r.Partition != partition || r.Timestamp.Before(began) || !reflect.DeepEqual(r.Headers, headers) {
				t.Errorf("got %+v, want partition %d, the time of writing and the headers %v", r, partition, headers)
			}
			delete(hashes, string(r.Key))
		}
		if len(hashes) > 0 {
			t.Errorf("these keys are missing: %v", hashes)
		}

		p.CreateTopic("wide", 4)
		p.kafka.CreateTopic("narrow", 2)
		p.produceRecords(&kgo.Record{Topic: "wide", Partition: 3, Value: []byte(`{}`)})
		simquery.Create(p.Cluster, "keyless", `"source":{"topic":"wide"},"sink":{"kafka":"prod","topic":"narrow"}`)
		p.awaitWritten("keyless", 1)
		if r := p.committed("narrow")[0]; r.Partition != 1 || r.Key != nil {
			t.Errorf("got %+v, want partition 1 and no key", r)
		}
	})
}

// awaitLiveKeys waits until exactly these keys would survive a compaction of the topic "out".
func (p kafkaPair) awaitLiveKeys(want ...string) {
	p.T.Helper()
	testenv.Succeeds(p.T, "the topic has its keys", func() error {
		live := map[string]bool{}
		for _, r := range p.committed("out") {
			live[string(r.Key)] = r.Value != nil
		}
		maps.DeleteFunc(live, func(_ string, has bool) bool { return !has })
		if got := slices.Sorted(maps.Keys(live)); !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

func (p kafkaPair) latestID(subject string) uint32 {
	var version struct{ ID uint32 }
	p.Must(p.kafka.Admin.Retry("GET", "/subjects/"+subject+"/versions/latest", "").Decode(&version))
	return version.ID
}

func framed(id uint32, body string) string { return string(codecs.AppendConfluent(nil, id)) + body }

// TestKafkaSinkKeySchemas: withdrawals and sweeps delete keys with a schema, whose ID survives a rebuild.
func TestKafkaSinkKeySchemas(t *testing.T) {
	for format, bodies := range map[string][]string{
		"avro":     {"\x02\x02\x02\x02a", "\x02\x04\x02\x02b", "\x02\x06\x02\x02c"}, // the columns are unions with null
		"protobuf": {"\x00\x08\x01\x12\x01a", "\x00\x08\x02\x12\x01b", "\x00\x08\x03\x12\x01c"},
	} {
		t.Run(format, func(t *testing.T) {
			testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
				sql := func(statement string) { p.Admin.Retry("POST", "/sql", statement) }
				sql(`CREATE TABLE lines (id bigint, line text, n bigint, PRIMARY KEY (id, line));
					INSERT INTO lines VALUES (1, 'a', 10), (2, 'b', 20), (3, 'c', 30)`)
				view := fmt.Sprintf(`CREATE OR REPLACE MATERIALIZED VIEW q WITH (sink.kafka = 'prod', sink.topic = 'out',
					sink.key = '["id", "line"]', sink.key_format = '%s', sink.format = '%[1]s') AS `, format)
				sql(view + "SELECT id, line FROM lines")
				if policies := p.cleanupPolicy("out") + " " + p.cleanupPolicy("leat_sinks"); policies != "compact compact" {
					t.Errorf("the cleanup policies are %s", policies)
				}
				id, valueID := p.latestID("out-key"), p.latestID("out-value")
				p.awaitLiveKeys(framed(id, bodies[0]), framed(id, bodies[1]), framed(id, bodies[2]))
				sql("DELETE FROM lines WHERE id = 3")
				p.awaitLiveKeys(framed(id, bodies[0]), framed(id, bodies[1]))

				p.kafka.Admin.Retry("PUT", "/config/out-key", `{"compatibility":"NONE"}`)
				registerAvro(p.kafka, "out-key", `{"name":"line","type":"string"},{"name":"id","type":"long"}`)
				sql(view + "SELECT line, id, n FROM lines WHERE n < 20")
				p.awaitLiveKeys(framed(id, bodies[0]))
				if p.latestID("out-value") == valueID {
					t.Error("the schema of the values lacks the new field")
				}
				p.Admin.Retry("POST", "/queries/q/pause", "")
				sql("UPDATE lines SET n = 30 - n")
				p.Admin.Retry("POST", "/queries/q/restart?allow_loss=1", "")
				p.Admin.Retry("POST", "/queries/q/resume", "")
				p.awaitLiveKeys(framed(id, bodies[1]))
				expectAnswer(t, p.Admin.Call("GET", "/subjects", ""), 200, "[]")
			})
		})
	}
}

// TestKafkaSinkKeptKeys: a kept key gets the schema ID of Kafka's registry, also in a sweep.
func TestKafkaSinkKeptKeys(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		part := registerAvro(p.Cluster, "part", `{"name":"id","type":"long"}`)
		var local struct{ ID uint32 }
		p.Must(p.Admin.Retry("POST", "/subjects/in-key/versions", fmt.Sprintf(
			`{"schema":%q,"references":[{"name":"R","subject":"part","version":1}]}`,
			`{"type":"record","name":"Key","fields":[{"name":"part","type":"R"}]}`)).Decode(&local))
		long := framed(part, "\x00\x00\x07") // it only looks like a frame
		for i, key := range []string{long, framed(local.ID, "\x02"), framed(local.ID, "\x04")} {
			p.produceRecords(&kgo.Record{Key: []byte(key), Value: []byte(idRows(i, i+1)[0])})
		}
		const table = `"source":{"topic":"in","table":{"key":"key()"}},"sink":{"kafka":"prod","topic":"out","key":"key()"}`
		simquery.Create(p.Cluster, "q", table)
		id := p.latestID("out-key")
		p.awaitLiveKeys(long, framed(id, "\x02"), framed(id, "\x04"))
		expectAnswer(t, p.kafka.Admin.Call("GET", "/subjects/out-key/versions/1", ""), 200, `"subject":"out-key.R"`)
		p.Admin.Retry("PUT", "/queries/q?state=rebuild", `{"name":"q","filter":"id < 2",`+table+`}`)
		p.awaitLiveKeys(long, framed(id, "\x02"))
	})
}

// TestKafkaSinkKeepsTypes: a new symbol changes the schema of the values, and not that of the keys.
func TestKafkaSinkKeepsTypes(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		const fields = `{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
			{"name":"state","type":{"type":"enum","name":"State","symbols":[%s]}}`
		const produce = "/broker/topics/in/produce-ndjson?subject=in-value"
		p.kafka.CreateTopic("out", 1)
		registerAvro(p.Cluster, "in-value", fmt.Sprintf(fields, `"NEW"`))
		simquery.Create(p.Cluster, "q", copyToKafka(`,"format":"avro","key":"state","key_format":"avro"`))
		expectAnswer(t, p.kafka.Admin.Call("GET", "/subjects/out-value/versions/1", ""), 200, "timestamp-millis")
		p.Admin.Retry("POST", produce, `{"at":1,"state":"NEW"}`)
		registerAvro(p.Cluster, "in-value", fmt.Sprintf(fields, `"NEW","PAID"`))
		p.Admin.Retry("POST", produce, `{"at":2,"state":"PAID"}`)
		p.awaitDecoded("out", `{"state":"NEW"}={"at":1,"state":"NEW"}`, `{"state":"PAID"}={"at":2,"state":"PAID"}`)
		expectAnswer(t, p.kafka.Admin.Call("GET", "/subjects/out-value/versions", ""), 200, "[1,2]")
		expectAnswer(t, p.kafka.Admin.Call("GET", "/subjects/out-key/versions", ""), 200, "[1]")
	})
}

// TestKafkaSinkMessage writes the second message of a registered file. A row that does not fit is a dead letter.
func TestKafkaSinkMessage(t *testing.T) {
	testKafkaPair(t, 1, func(_ *testing.T, p kafkaPair) {
		p.kafka.CreateTopic("out", 1)
		p.kafka.Admin.Retry("POST", "/subjects/out-value/versions", fmt.Sprintf(`{"schemaType":"PROTOBUF","schema":%q}`,
			`syntax = "proto3"; message First { string a = 1; } message Second { int32 id = 1; }`))
		simquery.Create(p.Cluster, "q", copyToKafka(`,"format":"protobuf","message":"Second"`)+withErrorTopic)
		p.produce(`{"id":"seven"}`, `{"id":7}`)
		p.awaitWritten("q", 2)
		p.expectValues("out", []string{framed(p.latestID("out-value"), "\x02\x02\x08\x07")})
		p.expectDeadLetters("q", 1, `"kafka`)
	})
}

// TestKafkaSinkFollowsNewFields: a new field gets a schema version, for which the sink waits.
func TestKafkaSinkFollowsNewFields(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		const produce = "/broker/topics/in/produce-ndjson?subject=in-value"
		register := func(fields string) {
			p.Admin.Retry("POST", "/subjects/in-value/versions", fmt.Sprintf(`{"schemaType":"PROTOBUF","schema":%q}`,
				`syntax = "proto3"; message M { int64 id = 1; `+fields+` }`))
		}
		p.kafka.CreateTopic("out", 1)
		register("")
		simquery.Create(p.Cluster, "q", copyToKafka(`,"format":"protobuf","key":"id","key_format":"avro"`))
		register("string note = 2;")
		p.Admin.Retry("POST", produce, `{"id":1,"note":"a"}`)
		p.awaitWritten("q", 1)
		p.kafka.Admin.Retry("PUT", "/mode/out-value", `{"mode":"READONLY"}`)
		register("string note = 2; string more = 3;")
		p.Admin.Retry("POST", produce, `{"id":2,"note":"b","more":"c"}`)
		p.awaitSink("q", "waits", func(s sinkStatus) bool { return strings.Contains(s.Error, `"more"`) })
		p.kafka.Admin.Retry("PUT", "/mode/out-value", `{"mode":"READWRITE"}`)
		p.awaitWritten("q", 2)
		p.awaitDecoded("out", `{"id":1}={"id":1,"note":"a"}`, `{"id":2}={"id":2,"note":"b","more":"c"}`)
	})
}
