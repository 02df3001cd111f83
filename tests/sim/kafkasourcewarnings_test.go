package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/queries/source/store"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

func TestKafkaSourceReportsLongTransaction(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		s.kafka.CreateTopic("t", 1)
		s.expect(201, "POST /sources", prodSpec(`"t"`))
		begin := func(id string) *kgo.Client {
			producer := kafkaclient.New(s.kafka, s.kafka.Admin, kgo.TransactionalID(id), kgo.TransactionTimeout(5*time.Minute))
			s.Must(producer.BeginTransaction())
			s.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("{}")}).FirstErr())
			return producer
		}
		first := begin("first")
		time.Sleep(40 * time.Second)
		second := begin("second")
		s.Must(first.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(40 * time.Second) // some transaction has been open all the time, but none for a minute
		s.expect(200, "GET /sources/prod", "", `"topic":"prod.t","state":"following"`)
		s.awaitTopic("t", store.Waiting, "a transaction has been open in Kafka at offset 1")
		s.Must(second.EndTransaction(t.Context(), kgo.TryCommit))
		s.awaitTopic("t", store.Following, "")
		s.wantCopy("t", 2)
	})
}

func TestKafkaSourceWarnsOfFramesWithoutRegistry(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		node := s.Nodes()[0]
		node.Stop()
		node.Settings.KafkaRegistries = ""
		node.Start()
		s.AwaitReady()
		for _, topic := range []string{"avro", "raw", "plain"} {
			s.kafka.CreateTopic(topic, 1)
		}
		value := []byte(registerSchema(s.registry, "avro-value", avroOfLongs("n"), "") + "\x02")
		s.write("plain", 0)
		s.send(&kgo.Record{Topic: "raw", Value: value})
		s.expect(201, "POST /sources", prodSpec(`"avro","plain",{"topic":"raw","registry":false}`))
		s.wantCopy("plain", 1)
		s.wantCopy("raw", 1)
		s.send(&kgo.Record{Topic: "avro", Value: value})
		s.awaitAnswer("/sources/prod", "topic avro has values with schema IDs")
		if status := s.expect(200, "GET /sources/prod", ""); strings.Count(status, "--kafka-registry prod=") != 1 {
			t.Errorf("want a warning for one topic: %s", status)
		}
	})
}

func TestKafkaSourceAtPartitionLimit(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1, func(s *server.Settings) { s.Limits.Partitions = 4000 })
		s.kafka.CreateTopic("t", 1)
		s.write("t", 0)
		s.expect(201, "POST /sources", prodSpec(`"t"`))
		s.wantNumbers("t", "1")
		s.expect(200, "POST /sql", "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM prod.t")
		for i := range 5 { // the limit is 20,000
			s.CreateTopic(fmt.Sprint("filler", i), 3996)
		}
		s.kafka.Admin.Retry("PATCH", "/broker/topics/t", `{"partitions":30}`)
		s.reconnect()
		s.write("t", 0, 29)
		s.awaitTopic("t", store.Waiting, "new partitions")
		s.awaitAnswer("/queries/total", `"stale":{`)
		s.expect(200, "GET /sources/prod", "", "exceed the limit", `"records":1,`)
		s.Admin.Retry("DELETE", "/broker/topics/filler0", "")
		s.awaitTopic("t", store.Following, "")
		s.wantNumbers("t", "1 2 3")
	})
}
