package sim_test

import (
	"strings"
	"testing"
	"time"

	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

func TestKafkaSinkRefusals(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		p := newKafkaPair(t, seed, 1, 1)
		broker, settings := p.kafka.Nodes()[0], &p.Nodes()[0].Settings
		settings.KafkaClusters += ",bare=kafka://" + broker.Address(sim.KafkaPort) + ",down=kafka://" + broker.Address(1) +
			",half=kafka://" + broker.Address(sim.KafkaPort)
		settings.KafkaRegistries += ",half=http://" + broker.Address(1)
		p.StartAll()
		p.CreateTopic("in", 1)
		p.kafka.CreateTopic("table", 1)
		p.setTopicConfig("table", "cleanup.policy", "compact")
		registerAvro(p.kafka, "taken-value", `{"name":"id","type":"boolean"}`)
		registerAvro(p.kafka, "taken-key", `{"name":"id","type":"boolean"}`)
		const out = `"kafka":"prod","topic":"out",`
		for _, c := range []struct {
			sink   string
			status int
			text   string
		}{
			{`"kafka":"prod"`, 400, `"topic" is missing`},
			{`"kafka":"","topic":"out"`, 400, "name of a connection"},
			{`"kafka":"prod","topic":"leat_sinks"`, 400, "positions of sinks"},
			{`"topic":"out","delivery":"at_least_once"`, 400, `applies only to "kafka"`},
			{out + `"delivery":"twice"`, 400, `"exactly_once" or`},
			{out + `"key":["id","raw"]`, 400, `needs "key_format"`},
			{out + `"key_format":"avro"`, 400, `needs a "key"`},
			{out + `"key":"id","key_format":"json"`, 400, `"avro" or "protobuf"`},
			{out + `"key":"id + 1","key_format":"avro"`, 400, "must consist of output fields"},
			{out + `"key":"key()","key_format":"avro"`, 400, "must consist of output fields"},
			{out + `"key":["id","id"],"key_format":"avro"`, 422, `"id"`},
			{out + `"format":"avro","schema":"none"`, 400, `no subject "none"`},
			{`"kafka":"test","topic":"out"`, 422, "bare, down, half, prod"},
			{`"kafka":"down","topic":"out"`, 422, "cannot connect"},
			{`"kafka":"bare","topic":"out","format":"avro"`, 422, "--kafka-registry bare="},
			{`"kafka":"half","topic":"out","format":"avro"`, 422, "registry"},
			{`"kafka":"prod","topic":"table"`, 422, "compacted"},
			{`"kafka":"prod","topic":"taken","format":"avro"`, 422, "taken-value"},
			{`"kafka":"prod","topic":"taken","key":"id","key_format":"avro"`, 422, "taken-key"},
		} {
			spec := `{"name":"q","source":{"topic":"in"},"select":{"id":"int(id) ?? 0"},"sink":{` + c.sink + `}}`
			expectAnswer(t, p.Admin.Call("POST", "/queries/validate", spec), c.status, c.text)
			expectAnswer(t, p.Admin.Call("POST", "/queries", spec), c.status, c.text)
		}
		for sink, text := range map[string]string{
			`"kafka":"prod","topic":"taken"`: `has the subject "taken-value"`,
			`"kafka":"prod","topic":"out"`:   `"warnings":[]`,
			`"kafka":"half","topic":"taken"`: `"warnings":[]`,
		} {
			spec := `{"name":"q","source":{"topic":"in"},"sink":{` + sink + `}}`
			expectAnswer(t, p.Admin.Call("POST", "/queries/validate", spec), 200, text)
		}
		p.produce(idRows(0, 1)...)
		const address = "kafka://leat:s3cret@b1"
		for status, r := range map[int]sim.Response{
			400: p.Admin.Call("POST", "/queries",
				`{"name":"q","source":{"topic":"in"},"sink":{"kafka":"`+address+`","topic":"out"}}`),
			422: p.Admin.Call("POST", "/sql",
				`CREATE MATERIALIZED VIEW q WITH (sink.kafka = '`+address+`', sink.topic = 'out') AS TABLE "in"`),
		} {
			expectAnswer(t, r, status, "name of a connection")
			if strings.Contains(string(r.Body), "s3cret") {
				t.Errorf("the answer has the password: %s", r)
			}
		}
		p.expectUntouched("out")
	})
}

// expectUntouched checks that Kafka has neither a topic nor its schema.
func (p kafkaPair) expectUntouched(topic string) {
	p.T.Helper()
	expectAnswer(p.T, p.kafka.Admin.Call("GET", "/broker/topics/"+topic, ""), 404, "")
	expectAnswer(p.T, p.kafka.Admin.Call("GET", "/subjects/"+topic+"-value/versions", ""), 404, "")
}

// TestKafkaSinkDefinitions: checks change nothing in Kafka, an export applies without changes, and a rename keeps the
// position.
func TestKafkaSinkDefinitions(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		p.produce(idRows(0, 2)...)
		spec := `{"name":"first","select":{"id":"int(id)"},` + copyToKafka(`,"format":"avro","key":"id"`) + `}`
		topics := exportFiles(p.Cluster)
		files := append(topics, definitionFile{"queries/first.json", spec})
		p.Admin.Retry("POST", "/queries/validate", spec)
		p.Admin.Retry("POST", "/queries/preview", spec)
		applyFiles(p.Cluster, files, "&dry_run=1")
		p.expectUntouched("out")

		applyFiles(p.Cluster, files, "")
		if policy := p.cleanupPolicy("out"); policy != "delete" {
			t.Errorf("a topic of events has the cleanup policy %s", policy)
		}
		p.awaitWritten("first", 2)
		if changes := applyFiles(p.Cluster, exportFiles(p.Cluster), "&prune=1"); changes != 0 {
			t.Errorf("the export makes %d changes", changes)
		}
		renamed := definitionFile{"queries/second.json", strings.Replace(spec, "first", "second", 1)}
		applyFiles(p.Cluster, append(topics, renamed), "&prune=1")
		p.produce(idRows(2, 3)...)
		p.awaitWritten("second", 3)
		if records := p.committed("out"); len(records) != 3 {
			t.Errorf("the topic has %d records, want 3", len(records))
		}
		renamed = definitionFile{"queries/second.json", strings.NewReplacer("first", "second", "(id)", "(id) + 1").Replace(spec)}
		applyFiles(p.Cluster, append(topics, renamed), "")
		p.produce(idRows(3, 4)...)
		p.awaitWritten("second", 4)
		if records := p.committed("out"); len(records) != 4 {
			t.Errorf("after the query was replaced, the topic has %d records, want 4", len(records))
		}
	})
}

func TestKafkaSinkTokens(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		const admin, team = "admin-0123456789abcdef", "team-0123456789abcdef"
		p := newKafkaPair(t, seed, 1, 1)
		p.Nodes()[0].Env = map[string]string{"LEAT_TOKENS": admin + "@admin:" + team + "@query=in+query=prod.out"}
		p.Admin.Header.Set("Authorization", "Bearer "+admin)
		p.StartAll()
		p.CreateTopic("in", 1)
		p.produce(idRows(0, 1)...)
		registerAvro(p.kafka, "internal-value", `{"name":"id","type":"long"}`)
		simquery.Create(p.Cluster, "foreign", `"source":{"topic":"in"},"sink":{"kafka":"prod","topic":"other"}`)

		p.Admin.Header.Set("Authorization", "Bearer "+team)
		const typed = `{"name":"q","select":{"id":"int(id)"},`
		expectAnswer(t, p.Admin.Call("GET", "/queries/foreign", ""), 403, "")
		expectAnswer(t, p.Admin.Call("POST", "/queries",
			typed+`"source":{"topic":"in"},"sink":{"kafka":"prod","topic":"inbox"}}`), 403, "prod.inbox")
		expectAnswer(t, p.Admin.Call("POST", "/sql",
			`CREATE MATERIALIZED VIEW inview WITH (sink.kafka = 'prod', sink.topic = 'inbox') AS TABLE "in"`), 403, "prod.inbox")
		expectAnswer(t, p.Admin.Call("POST", "/queries",
			typed+copyToKafka(`,"format":"avro","schema":"internal-value"`)+`}`), 400, "no subject")
		p.expectUntouched("inbox")
		p.Admin.Retry("POST", "/queries", typed+copyToKafka(`,"format":"avro","key":"id","key_format":"avro"`)+`}`)
		p.awaitWritten("q", 1)
		p.Admin.Retry("POST", "/queries/q/restart?allow_loss=1", "")
		time.Sleep(time.Second)
		if records := p.committed("out"); len(records) != 2 {
			t.Errorf("the topic has %d records after a restart, want 2", len(records))
		}
	})
}

// TestKafkaSinkIncompatibleRestart: a query that no longer fits its subject fails, instead of skipping all rows.
func TestKafkaSinkIncompatibleRestart(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		spec := `{"name":"q","select":{"id":"int(id) ?? 0"},` + copyToKafka(`,"format":"avro"`) + `}`
		p.Admin.Retry("POST", "/queries", spec)
		p.kafka.Admin.Retry("DELETE", "/subjects/out-value", "")
		registerAvro(p.kafka, "out-value", `{"name":"id","type":"boolean"}`)
		p.Admin.Retry("POST", "/queries/q/restart?allow_loss=1", "")
		time.Sleep(time.Second)
		expectAnswer(t, p.Admin.Call("GET", "/queries/q", ""), 200, "the sink has no schema")
		expectAnswer(t, p.Admin.Call("PUT", "/queries/q?state=rebuild", spec), 200, "not compatible")
	})
}

// TestKafkaSinkIntoItsInput: a query cannot write to the topic that a source copies for it, or for a query that it reads.
func TestKafkaSinkIntoItsInput(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		p.kafka.CreateTopic("out", 1)
		p.Admin.Retry("POST", "/sources", `{"name":"copy","kafka":"prod","topics":[{"topic":"out","as":"back"}]}`)
		simquery.Create(p.Cluster, "first", `"source":{"topic":"copy.back"}`)
		for _, source := range []string{`{"topic":"copy.back"}`, `{"query":"first"}`} {
			spec := `{"name":"q","source":` + source + `,"sink":{"kafka":"prod","topic":"out"}}`
			expectAnswer(t, p.Admin.Call("POST", "/queries", spec), 422, "its own results")
		}
		simquery.Create(p.Cluster, "q", copyToKafka(""))
	})
}
