package sim_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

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
