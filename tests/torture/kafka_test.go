package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	leat "leat/client"
	"leat/internal/testenv"
	"leat/tests/kafkatest"
)

// kafkaQueries has the members of each query, by its name, which is also that of its topic in Kafka.
var kafkaQueries = map[string]string{
	"forwarded": `"source":{"topic":"prod.orders"},"select":{"id":"id","customer":"customer"},
		"sink":{"kafka":"prod","topic":"forwarded"}`,
	"paid": `"join":{"on":[["id","id"]],"window":{"within":"1s"},
		"left":{"topic":"prod.orders","max_out_of_orderness":"0s"},"right":{"topic":"prod.payments","max_out_of_orderness":"0s"}},
		"select":{"id":"left.id","cents":"right.cents"},"sink":{"kafka":"prod","topic":"paid","key":"id","format":"avro"}`,
	"totals": `"source":{"topic":"prod.orders"},"group_by":["customer"],"aggregate":{"orders":"count()"},"emit":"changes",
		"max_state_bytes":10000000,"sink":{"kafka":"prod","topic":"totals","key":"customer"}`,
}

// TestKafkaFaults runs a source and three sinks on three nodes beside Apache Kafka, and kills and freezes nodes,
// brokers and the registry. In the end, the copies and the results have each committed record exactly once.
//
// LEAT_KAFKA_FAULTS, LEAT_KAFKA_RECORDS and LEAT_KAFKA_BROKERS set the size. The records are a minimum, because the
// producer continues until the last fault is over.
func TestKafkaFaults(t *testing.T) {
	testenv.Slow(t)
	brokers := variable(t, "LEAT_KAFKA_BROKERS", 1)
	if brokers == 1 { // several brokers keep two processors busy, and would starve the tests that have a deadline
		t.Parallel()
	}
	faults, records := variable(t, "LEAT_KAFKA_FAULTS", 6), variable(t, "LEAT_KAFKA_RECORDS", 20_000)
	p := startKafkaPipeline(t, brokers)
	ctx, stop := context.WithCancel(t.Context())
	var producer sync.WaitGroup
	t.Cleanup(producer.Wait)
	defer stop()
	const secondsPerFault = 6 // a low estimate, so that the records are sent during the faults
	producer.Go(func() { p.shop.keepSelling(ctx, t, records/max(faults*secondsPerFault, 1)) })
	p.catchUp(t)
	injected := p.injectFaults(t, faults)
	stop()
	producer.Wait()
	during := 2 * p.shop.committed.Load()
	for 2*p.shop.committed.Load() < int64(records) {
		patiently(t, "Kafka commits", func() error { return p.shop.sell(t.Context(), 2000, kgo.TryCommit) })
	}
	patiently(t, "Kafka commits", func() error { return p.shop.closeWindows(t.Context()) })
	checked := p.verify(t)
	if !t.Failed() {
		t.Logf("summary: Kafka as source and sink: %v; none lost or doubled of %d records (%d sent during the faults), none of %d aborted ones read",
			injected, checked, during, 2*p.shop.aborted.Load())
	}
}

// kafkaPipeline is a cluster that reads from Apache Kafka and writes to it.
type kafkaPipeline struct {
	*freezer
	apache   *kafkatest.Cluster
	registry *fleet // of one node
	shop     *kafkaShop
	random   *rand.Rand
}

func startKafkaPipeline(t *testing.T, brokers int) *kafkaPipeline {
	p := startBesideKafka(t, brokers, "")
	p.post(t, "/sources", `{"name":"prod","kafka":"prod","topics":["orders","payments"]}`)
	for name, members := range kafkaQueries {
		p.post(t, "/queries", fmt.Sprintf(`{"name":%q,%s}`, name, members))
	}
	return p
}

// startBesideKafka returns a pipeline without a source or queries. more has further settings of the brokers.
func startBesideKafka(t *testing.T, brokers int, more string) *kafkaPipeline {
	// With the short session, a broker loses its partitions during the longer faults.
	const settings = "num.partitions=6\nbroker.session.timeout.ms=4000\nbroker.heartbeat.interval.ms=500\n" +
		"leader.imbalance.check.interval.seconds=10\n"
	p := &kafkaPipeline{random: testenv.Rand(t)}
	p.apache = kafkatest.Start(t, kafkatest.Config{Brokers: brokers, Settings: settings + more})
	p.awaitTransactions(t)
	p.registry = startFleet(t, 1)
	p.shop = openKafkaShop(t, p.apache, p.registry.urls[0])
	p.freezer = startFreezer(t, "--kafka", "prod=kafka://"+p.apache.Address(kafkatest.Plaintext),
		"--kafka-registry", "prod="+p.registry.urls[0])
	return p
}

// awaitTransactions waits until Kafka has a transaction coordinator. Kafka creates its transaction log at the first
// request. On a busy machine, that takes longer than the timeout of a new sink.
func (p *kafkaPipeline) awaitTransactions(t *testing.T) {
	patiently(t, "Kafka has a transaction coordinator", func() error {
		client, err := p.apache.Client(kgo.TransactionalID("first"))
		if err != nil {
			return err
		}
		defer client.Close()
		_, _, err = client.ProducerID(t.Context())
		return err
	})
}

// injectFaults causes n faults, and returns their numbers by kind. The first six are one of each kind.
func (p *kafkaPipeline) injectFaults(t *testing.T, n int) map[string]int {
	type fault struct {
		kind   string
		inject func(*testing.T)
	}
	kill, freeze := fault{"node kills", p.killNode}, fault{"node freezes", p.freezeNode}
	killBroker := fault{"broker kills", p.killBroker}
	cycle := []fault{
		kill, {"registry kills", p.killRegistry}, {"broker freezes", p.freezeBroker},
		freeze, killBroker, {"registry freezes", p.freezeRegistry},
		kill, freeze, killBroker, {"kills of all nodes", p.killNodes},
	}
	counts := map[string]int{}
	for i := range n {
		f, began := cycle[i%len(cycle)], time.Now()
		counts[f.kind]++
		t.Logf("%s: fault %d, of the %s", began.Format(time.StampMilli), i+1, f.kind)
		f.inject(t)
		if p.random.IntN(4) > 0 { // otherwise the next fault hits the recovery
			over := time.Now()
			p.catchUp(t)
			t.Logf("it lasted %.1f s, and the sinks caught up %.1f s later", over.Sub(began).Seconds(), time.Since(over).Seconds())
		}
		p.pause(0, time.Second)
	}
	return counts
}

func (p *kafkaPipeline) pause(shortest, longest time.Duration) {
	<-time.After(shortest + time.Duration(p.random.Int64N(int64(longest-shortest))))
}

// busyNode returns the node that runs the source, or one that runs a sink.
func (p *kafkaPipeline) busyNode(t *testing.T) (node int) {
	query := []string{"", "forwarded", "paid"}[p.random.IntN(3)]
	if query == "" {
		var source sourceStatus
		patiently(t, "the source has a status", func() error { return p.get(t, "/sources/prod", &source) })
		return p.leads(t, source.Shard)
	}
	patiently(t, query+" has a node", func() error {
		var q leat.Query
		err := p.get(t, "/queries/"+query, &q)
		if err == nil {
			_, err = fmt.Sscanf(q.Node, "n%d", &node)
		}
		return err
	})
	return node
}

func (p *kafkaPipeline) killNode(t *testing.T) {
	p.kill(p.busyNode(t))
	p.pause(0, 3*time.Second)
	p.start(t)
}

func (p *kafkaPipeline) killNodes(t *testing.T) {
	killAll(p.fleet)
	p.start(t)
}

// freezeNode wakes the node only after its successors have written, so it continues with outdated positions.
func (p *kafkaPipeline) freezeNode(t *testing.T) {
	victim := p.busyNode(t)
	p.freeze(t, victim, func() { p.catchUpAt(t, (victim+1)%len(p.nodes)) })
}

func (p *kafkaPipeline) anyBroker() *kafkatest.Broker {
	return p.apache.Brokers[p.random.IntN(len(p.apache.Brokers))]
}

func (p *kafkaPipeline) killBroker(t *testing.T) {
	p.anyBroker().Kill()
	if err := p.apache.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func (p *kafkaPipeline) freezeBroker(t *testing.T) {
	b := p.anyBroker()
	err := b.Freeze()
	p.pause(3*time.Second, 15*time.Second)
	if err = errors.Join(err, b.Thaw()); err != nil {
		t.Fatal(err)
	}
}

func (p *kafkaPipeline) killRegistry(t *testing.T) {
	p.evolveDuring(t, func() { p.registry.kill(0) })
	p.registry.start(t)
}

func (p *kafkaPipeline) freezeRegistry(t *testing.T) {
	p.evolveDuring(t, func() { p.registry.nodes[0].Signal(t, syscall.SIGSTOP) })
	p.registry.nodes[0].Signal(t, syscall.SIGCONT)
}

// evolveDuring makes a new schema ID appear in the records while the registry cannot resolve it.
func (p *kafkaPipeline) evolveDuring(t *testing.T, stopRegistry func()) {
	next := p.shop.registerOrders(t, p.shop.orderSchema.Load().padding+1)
	stopRegistry()
	p.shop.orderSchema.Store(next)
	p.pause(2*time.Second, 7*time.Second)
}

func (p *kafkaPipeline) catchUp(t *testing.T) { p.catchUpAt(t, 0) }

// catchUpAt waits until a node reports that the sinks have written an order that was committed after the call.
func (p *kafkaPipeline) catchUpAt(t *testing.T, node int) {
	t.Helper()
	before := p.shop.committed.Load()
	for _, query := range []string{"forwarded", "paid"} {
		p.awaitQuery(t, node, query, func(q *leat.Query) bool { return q.Sinks[0].Written > before })
	}
}

// awaitQuery waits until done accepts the status that a node has for a query. Any dropped row fails the test.
func (p *kafkaPipeline) awaitQuery(t *testing.T, node int, name string, done func(*leat.Query) bool) {
	t.Helper()
	c := dial(t, p.urls[node])
	patiently(t, "the sink of "+name+" catches up", func() error {
		var q leat.Query
		a := c.call(t.Context(), http.MethodGet, "/queries/"+name, nil, "")
		if a.read(&q) != nil || len(q.Sinks) == 0 {
			return fmt.Errorf("%d %s, %v", a.status, a.body, a.err)
		}
		if q.Rows.Late+q.Rows.Dead+q.Sinks[0].Skipped > 0 {
			t.Fatalf("%s has dropped rows: %s", name, a.body)
		}
		if done(&q) {
			return nil
		}
		return fmt.Errorf("%s\nthe source: %s", a.body, c.call(t.Context(), http.MethodGet, "/sources/prod", nil, "").body)
	})
}

func (p *kafkaPipeline) get(t *testing.T, path string, into any) error {
	a := p.dial(t).call(t.Context(), http.MethodGet, path, nil, "")
	if a.status != http.StatusOK {
		return fmt.Errorf("%d %.300s, %v", a.status, a.body, a.err)
	}
	return a.read(into)
}
