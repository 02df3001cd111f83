package sim_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/client"
	"leat/cmd/server"
	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// TestKafkaSourceLargeBatchesUnderLoad: a broker returns a batch above the limit of a fetch only as the first one of a
// response. Each topic has to get that place, although every response has records of both.
func TestKafkaSourceLargeBatchesUnderLoad(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		const recordBytes = 2 << 20
		s := newSourceScene(t, seed, 1, func(s *server.Settings) { s.Limits.RecordBytes = recordBytes })
		broker, topics := s.kafka.Nodes()[0], []string{"a", "b"}
		broker.Stop()
		broker.Settings.Limits.RecordBytes = recordBytes
		s.kafka.StartAll()
		for _, topic := range topics {
			s.kafka.CreateTopic(topic, 2)
		}
		s.producer = kafkaclient.New(s.kafka, s.kafka.Admin, kgo.ProducerBatchMaxBytes(recordBytes),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		s.expect(201, "POST /sources", prodSpec(`"a","b"`))
		s.Net.SetLinks(s.Nodes()[0].IP, broker.IP, simnet.Link{Delay: 300 * time.Millisecond})
		var done atomic.Bool
		var load sync.WaitGroup
		defer load.Wait()
		defer done.Store(true)
		load.Go(func() {
			for ; !done.Load(); time.Sleep(200 * time.Millisecond) {
				s.send(&kgo.Record{Topic: "a", Value: []byte("{}")}, &kgo.Record{Topic: "b", Value: []byte("{}")})
			}
		})
		for _, topic := range topics {
			testenv.Eventually(t, topic+" is being copied", func() bool { return s.copied(topic, 0) > 0 })
		}
		for _, topic := range topics {
			s.send(&kgo.Record{Topic: topic, Partition: 1, Value: make([]byte, 1<<20+1)})
		}
		for _, topic := range topics {
			testenv.Eventually(t, "the large record of "+topic+" is copied", func() bool { return s.copied(topic, 1) == 1 })
		}
	})
}

// copied returns the number of records in a partition of a mirror.
func (s *sourceScene) copied(topic string, partition int) int64 {
	var described client.Topic
	s.Must(s.Admin.Call("GET", "/broker/topics/prod."+topic, "").Decode(&described))
	return described.Partitions[partition].Next
}
