package sim_test

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/cmd/server"
	"leat/codecs"
	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/kafkaclient"
	"leat/tests/sim/simquery"
)

// TestKafkaConnectors copies numbered records from Kafka through a source, queries and sinks back to Kafka, under faults
// of the nodes, of the brokers and of the network between them. It is no workload of TestRandom, because the second
// cluster doubles the cost of a run.
func TestKafkaConnectors(t *testing.T) {
	for name, run := range map[string]struct {
		brokers          int
		ofNodes, ofKafka []string
	}{
		"crashes":  {1, []string{"kill", "power-all"}, []string{"power-all"}},
		"machines": {1, []string{"freeze", "isolate", "hanging-disk", "clock", "transfer", "replace-member"}, nil},
		"brokers":  {3, []string{"power"}, []string{"kill", "power", "freeze", "isolate", "transfer"}},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "crashes" {
				testenv.Slow(t)
			}
			sim.Test(t, func(t *testing.T, seed uint64) {
				all := faults.Named(run.ofNodes...)
				var configure []func(*server.Settings)
				for _, f := range all {
					if f.Configure != nil {
						configure = append(configure, f.Configure)
					}
				}
				p := newKafkaPair(t, seed, 3, run.brokers, configure...)
				p.StartAll()
				for _, f := range faults.Named(run.ofKafka...) {
					inject := func(*sim.Cluster) func() { return f.Inject(p.kafka) }
					all = append(all, sim.Fault{Name: f.Name + " in Kafka", Inject: inject, Outage: f.Outage})
				}
				all = append(all, sim.Fault{Name: "lost answers", Inject: p.loseAnswers, Outage: true})
				trip := startRoundTrip(p)
				for _, i := range p.Rand.Perm(len(all)) {
					trip.survive(all[i])
				}
				trip.check()
			})
		})
	}
}

// eachLink calls f for the addresses of each node and each broker.
func (p kafkaPair) eachLink(f func(node, broker string)) {
	for _, n := range p.Nodes() {
		for _, broker := range p.kafka.Nodes() {
			f(n.IP, broker.IP)
		}
	}
}

// loseAnswers lets requests reach Kafka, and then breaks their connections.
func (p kafkaPair) loseAnswers(*sim.Cluster) (heal func()) {
	p.eachLink(func(node, broker string) { p.Net.SetLink(broker, node, simnet.Link{Cut: true}) })
	return func() {
		p.eachLink(p.Net.Reset)
		p.Net.Heal()
	}
}

const (
	tripPartitions = 3
	// tripLimit allows for a failover, and for a request of the source and then of a sink that times out.
	tripLimit = 90 * time.Second
)

// roundTrip has the clients of TestKafkaConnectors. Record n is in partition n % tripPartitions.
type roundTrip struct {
	kafkaPair
	producer simquery.Producer
	produced atomic.Int64
	consumer *kafkaclient.Consumer
	schemaID uint32 // of the topic "exact"
	// arrived counts the distinct records of each input partition that each output topic has.
	arrived map[string]*[tripPartitions]int64
}

func startRoundTrip(p kafkaPair) *roundTrip {
	r := &roundTrip{kafkaPair: p, arrived: map[string]*[tripPartitions]int64{"exact": {}, "repeated": {}, "counts": {}}}
	for _, topic := range []string{"numbers", "exact", "repeated"} {
		p.kafka.CreateTopic(topic, tripPartitions)
	}
	inputID := registerAvro(p.kafka, "numbers-value", `{"name":"n","type":"long"}`)
	p.Admin.Retry("POST", "/sources", `{"name":"prod","kafka":"prod","topics":["numbers"]}`)
	const from, to = `"source":{"topic":"prod.numbers"},`, `"sink":{"kafka":"prod","topic":`
	simquery.Create(p.Cluster, "exact", from+to+`"exact","format":"avro"}`)
	simquery.Create(p.Cluster, "repeated", from+to+`"repeated","delivery":"at_least_once"}`)
	p.Admin.Retry("POST", "/sql", fmt.Sprintf(`CREATE MATERIALIZED VIEW counts
		WITH (sink.kafka = 'prod', sink.topic = 'counts', sink.key = 'part')
		AS SELECT n %% %d AS part, count(*) AS n FROM prod.numbers GROUP BY 1`, tripPartitions))
	r.schemaID = p.latestID("exact-value")
	r.consumer = kafkaclient.NewConsumer(p.kafka, "consumer", kgo.ReadCommitted(), r.visit, "exact", "repeated", "counts")
	p.kafka.Go("producer", 200*time.Millisecond, r.producer.Step(func() {
		n := r.produced.Add(1) - 1
		r.producer.Add(simquery.Batch{
			Topic: "numbers", Partition: int(n % tripPartitions), Subject: "numbers-value", Lines: fmt.Appendf(nil, `{"n":%d}`, n),
		})
	}))
	p.kafka.Go("aborter", 2*time.Second, func(at *sim.Client) error {
		t, err := kafkaclient.NewTransactor(p.kafka, at, "aborter", sim.RequestTimeout)
		if err != nil {
			return err
		}
		defer t.Close()
		if err := t.Produce("numbers", at.Rand.Int32N(tripPartitions), []byte(framed(inputID, "\x00"))); err != nil {
			return err
		}
		return t.End(kgo.TryAbort)
	})
	r.catchUp()
	return r
}

// visit checks that a record is the next one of its partition.
func (r *roundTrip) visit(record *kgo.Record) {
	var row struct{ N, Part int64 }
	if id, body, _ := codecs.CutConfluent(record.Value); id == r.schemaID {
		row.N, _ = binary.Varint(body)
	} else {
		r.Must(json.Unmarshal(record.Value, &row))
	}
	arrived := r.arrived[record.Topic]
	if record.Topic == "counts" {
		if row.N <= arrived[row.Part] || string(record.Key) != strconv.FormatInt(row.Part, 10) {
			r.Fatalf("counts has %s=%s after %d", record.Key, record.Value, arrived[row.Part])
		}
		arrived[row.Part] = row.N
		return
	}
	switch want := arrived[record.Partition]*tripPartitions + int64(record.Partition); {
	case row.N == want:
		arrived[record.Partition]++
	case row.N > want || record.Topic == "exact":
		r.Fatalf("%s/%d has %d at offset %d, want %d", record.Topic, record.Partition, row.N, record.Offset, want)
	}
}

// await reads until each output topic has the first records.
func (r *roundTrip) await(records int64) {
	r.Within(tripLimit, "the records are back in Kafka", func() error {
		return r.consumer.Poll(func() error {
			for topic, arrived := range r.arrived {
				for partition, count := range arrived {
					if next := count*tripPartitions + int64(partition); next < records {
						return fmt.Errorf("%s lacks record %d of %d", topic, next, records)
					}
				}
			}
			return nil
		})
	})
}

// catchUp waits for a new record of each partition.
func (r *roundTrip) catchUp() {
	began := time.Now()
	r.await(r.produced.Load() + tripPartitions)
	r.Logf("progress after %s", time.Since(began))
}

// survive checks that records pass after a fault, and also during it unless it is an outage.
func (r *roundTrip) survive(f sim.Fault) {
	// With this delay a sink is in a transaction most of the time.
	r.eachLink(func(node, broker string) { r.Net.SetLinks(node, broker, simnet.Link{Delay: 2 * kafkaHop}) })
	r.Sleep(time.Second, 2*time.Second)
	r.Logf("fault: %s", f.Name)
	heal := f.Inject(r.Cluster)
	r.Sleep(0, 3*time.Second)
	if !f.Outage {
		r.catchUp()
	}
	heal()
	r.Logf("healed")
	r.catchUp()
	r.AwaitReady()
	r.kafka.AwaitReady()
}

func (r *roundTrip) check() {
	r.kafka.StopClients()
	r.producer.Flush(r.kafka)
	r.await(r.produced.Load())
	if got := len(r.committed("exact")); int64(got) != r.produced.Load() || *r.arrived["counts"] != *r.arrived["exact"] {
		r.Fatalf("%d records were produced, %d have arrived, and the counts are %v", r.produced.Load(), got, r.arrived["counts"])
	}
}
