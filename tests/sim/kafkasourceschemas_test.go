package sim_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/log/bus"
	"leat/queries/source/store"
	"leat/tests/sim"
)

func TestKafkaSourceTranslatesAvro(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		send := func(topic, key, value string) {
			s.send(&kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)})
		}
		for _, name := range []string{"a", "b", "c"} { // the IDs of Kafka's registry mean other schemas here
			registerSchema(s.Cluster, name+"-value", avroOfLongs(name), "")
		}
		s.kafka.CreateTopic("t", 1)
		s.kafka.CreateTopic("raw", 1)
		s.registry.Admin.Retry("PUT", "/config", `{"compatibility":"NONE"}`)
		first := registerSchema(s.registry, "t-value", `"string"`, "")
		second := registerSchema(s.registry, "t-value", avroOfLongs("n"), "")
		key := registerSchema(s.registry, "t-key", avroOfLongs("k"), "")
		other := registerSchema(s.registry, "com.shop.R", avroOfLongs("x", "n"), "")
		s.expect(201, "POST /sources", prodSpec(`"t",{"topic":"raw","registry":false}`))
		s.expect(200, "GET /subjects/prod.t-value/versions/1", "", "string")
		long, future := first+"\x00\x00\x07", "\x00\x00\x00\x00\x05"
		send("t", key+"\x02", second+"\x02")
		send("t", long, other+"\x10\x04")
		s.wantNumbers("t", "1 2")
		s.expect(200, "GET /subjects/prod.t-value/versions", "", "[1,2]")
		s.expect(201, "POST /queries", `{"name":"q","source":{"topic":"prod.t","start":"earliest"},"select":{"n":"n"}}`)
		send("t", "", future+"\x06\x06")
		s.awaitTopic("t", store.Waiting, "stands for another schema")

		if registerSchema(s.registry, "later", avroOfLongs("n", "y"), "") != future {
			t.Fatal("the new schema does not have the ID that was unknown")
		}
		s.awaitAnswer("/queries/q", `"used":3`)
		last := registerSchema(s.registry, "last", avroOfLongs("n", "w"), "")
		sim.Kill(s.registry.Nodes()...)
		send("t", "", last+"\x08\x08")
		send("t", "", second+"\x0a")
		send("raw", key, second)
		s.awaitTopic("t", store.Waiting, "registry")
		s.wantCopy("raw", 1)
		s.expect(200, "GET /sources/prod", "", `"records":3`)
		s.registry.Nodes()[0].Start()
		s.awaitAnswer("/queries/q", `"used":5`)
		got := committedRecords(s.Cluster, "prod.t", 5)
		localKey := registerSchema(s.Cluster, "prod.t-key", avroOfLongs("k"), "")
		if string(got[0].Key) != localKey+"\x02" || localKey == key || string(got[1].Key) != long {
			t.Errorf("the keys are %q and %q", got[0].Key, got[1].Key)
		}
		registerSchema(s.registry, "t-value", avroOfLongs("n", "z"), "")
		s.awaitAnswer("/subjects/prod.t-value/versions", "[1,2,3]")
	})
}

func TestKafkaSourceWithRecordNameStrategy(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		s.kafka.CreateTopic("t", 1)
		send := func(name, value string) {
			schema := strings.Replace(avroOfLongs("n"), "R", name, 1)
			s.send(&kgo.Record{Topic: "t", Value: []byte(registerSchema(s.registry, name, schema, "") + value)})
		}
		send("shop.Placed", "\x02")
		send("shop.Paid", "\x04")
		s.expect(201, "POST /sources", prodSpec(`"t"`))
		s.wantNumbers("t", "1 2")
		s.expect(200, "POST /queries/run", `{"source":{"topic":"prod.t","message":"Paid"}}`, `"rows":[{"n":2}]`)
		s.expect(201, "POST /queries", `{"name":"q","source":{"topic":"prod.t","message":"shop.Placed"}}`)
		send("shop.Shipped", "\x06")
		send("shop.Placed", "\x08")
		s.awaitAnswer("/queries/q", `"in":4,"used":2,"filtered":2`)
	})
}

// TestKafkaSourceInDefinitions exports a source of Protobuf with nested imports, deletes it, and applies the export.
func TestKafkaSourceInDefinitions(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		proto := func(subject, text, imported string) string {
			more := `,"schemaType":"PROTOBUF"`
			if imported != "" {
				text = fmt.Sprintf(`import "shop/%s.proto"; %s`, imported, text)
				more += fmt.Sprintf(`,"references":[{"name":"shop/%s.proto","subject":%[1]q,"version":1}]`, imported)
			}
			return registerSchema(s.registry, subject, `syntax = "proto3"; `+text, more)
		}
		registerSchema(s.Cluster, "prod.own-value", `"string"`, "")
		proto("unit", "message Unit { int32 id = 1; }", "")
		proto("money", "message Money { Unit unit = 1; }", "unit")
		frame := proto("t-value", "message Unused {} message Order { int32 n = 1; Money price = 2; }", "money")
		s.kafka.CreateTopic("t", 1)
		s.send(&kgo.Record{Topic: "t", Value: []byte(frame + "\x02\x02" + "\x08\x07")})
		s.expect(201, "POST /sources", prodSpec(`"t"`))
		s.wantNumbers("t", "7")
		s.expect(200, "POST /sql", "CREATE MATERIALIZED VIEW total AS SELECT sum(n) * 111 AS n FROM prod.t")

		var export struct {
			Files []map[string]string `json:"files"`
		}
		s.Must(s.Admin.Call("GET", "/definitions", "").Decode(&export))
		var paths []string
		for _, f := range export.Files {
			paths = append(paths, f["path"])
		}
		if got := strings.Join(paths, " "); got != "sources/prod.json sql/total.sql subjects/prod.own-value.json" {
			t.Errorf("the export has %s", got)
		}
		s.expect(409, "DELETE /sources/prod", "", "source_has_readers")
		s.expect(200, "POST /sql", "DROP MATERIALIZED VIEW total")
		s.expect(200, "DELETE /sources/prod", "")
		s.expect(200, "GET /subjects?deleted=true", "", `["prod.own-value"]`)
		files := string(bus.EncodeDoc(export))
		s.expect(200, "POST /definitions", files)
		s.expect(200, "POST /sql?await_sources=1", "SELECT n FROM total", "777")
		sim.Kill(s.kafka.Nodes()...)
		if answer := s.expect(200, "POST /definitions?prune=1", files, `"changes":[]`); strings.Contains(answer, "migrations") {
			t.Errorf("apply has waited for Kafka: %s", answer)
		}
	})
}

func TestKafkaSourceWithPrefixTokens(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		s.kafka.CreateTopic("t", 1)
		registerSchema(s.registry, "t-value", avroOfLongs("n"), "")
		prod, team, node := strings.Repeat("p", 32), strings.Repeat("t", 32), s.Nodes()[0]
		node.Stop()
		node.Env = map[string]string{"LEAT_TOKENS": prod + "@admin=prod.:" + team + "@admin=team."}
		node.Start()
		s.AwaitReady()
		forTeam := `{"name":"team","kafka":"prod","topics":["t"]}`
		s.Admin.Header.Set("Authorization", "Bearer "+prod)
		s.expect(403, "POST /sources", forTeam)
		s.expect(201, "POST /sources", prodSpec(`"t"`))
		s.expect(200, "GET /subjects/prod.t-value/versions", "")
		s.Admin.Header.Set("Authorization", "Bearer "+team)
		s.expect(403, "POST /sources", forTeam)
		s.expect(403, "GET /connections/prod/tables", "")
		s.expect(403, "POST /sources/prod/resume?allow_loss=1", "")
		s.expect(200, "GET /sources", "", `"sources":[]`)
	})
}

// TestKafkaSourceUnknownID: a frame with the ID 0 is also the Avro of five zeros. It is a dead letter only in a topic
// whose IDs are translated.
func TestKafkaSourceUnknownID(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		schema := avroOfLongs("a", "b", "c", "d", "e", "n")
		frame := registerSchema(s.registry, "t-value", schema, "")
		registerSchema(s.Cluster, "prod.raw-value", schema, "")
		s.kafka.CreateTopic("t", 1)
		s.kafka.CreateTopic("raw", 1)
		const zeros = "\x00\x00\x00\x00\x00"
		s.send(
			&kgo.Record{Topic: "t", Value: []byte(zeros + "\x02")},
			&kgo.Record{Topic: "t", Value: []byte(frame + zeros + "\x04")},
			&kgo.Record{Topic: "raw", Value: []byte(zeros + "\x06")},
		)
		s.expect(201, "POST /sources", prodSpec(`"t",{"topic":"raw","registry":false}`))
		s.wantNumbers("raw", "3")
		s.expect(201, "POST /queries", `{"name":"q","source":{"topic":"prod.t"},"select":{"n":"n"}}`)
		s.awaitAnswer("/queries/q/dead-letters", "no usable schema")
		s.awaitAnswer("/queries/q", `"used":1`)
	})
}

func TestKafkaSourceWithForbiddenSubject(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		token := strings.Repeat("t", 32)
		s := newSourceScene(t, seed, 1)
		node, registry := s.Nodes()[0], s.registry.Nodes()[0]
		sim.Kill(node, registry)
		registry.Env = map[string]string{"LEAT_TOKENS": token + "@admin=mine"}
		node.Settings.KafkaRegistries = "prod=http://leat:" + token + "@" + registry.Address(sim.HTTPPort)
		s.registry.StartAll()
		s.StartAll()
		s.kafka.CreateTopic("mine", 1)
		s.kafka.CreateTopic("theirs", 1)
		for _, request := range []string{"POST /sources/validate", "POST /sources"} {
			s.expect(422, request, prodSpec(`"mine","theirs"`), "lacks the permission", "theirs-key", "/topics/1")
		}
		s.expect(201, "POST /sources", prodSpec(`"mine",{"topic":"theirs","registry":false}`))
	})
}

// A creation that fails is undone like a deletion, so it could otherwise take the user's schemas with it.
func TestKafkaSourceKeepsEarlierSubjects(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		for _, topic := range []string{"t", "u"} {
			s.kafka.CreateTopic(topic, 1)
			registerSchema(s.registry, topic+"-value", avroOfLongs("n"), "")
		}
		registerSchema(s.Cluster, "prod.t-value", avroOfLongs("mine"), "")
		s.expect(201, "POST /sources", prodSpec(`"t","u"`), "will not delete it")
		s.expect(200, "DELETE /sources/prod", "", `"deleted":true`)
		s.expect(200, "GET /subjects/prod.t-value/versions/1", "", "mine")
		s.expect(404, "GET /subjects/prod.u-value/versions", "")
	})
}
