package sim_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
	"leat/tests/sim/simquery"
)

// mirrorScene is a cluster whose source "prod" copies the topic "t" from a lone node, which plays Kafka.
type mirrorScene struct {
	*sim.Cluster
	kafka    *sim.Cluster
	broker   *sim.Node
	producer *kgo.Client
	epoch    time.Time // a whole hour, a day before the start
}

func newMirrorScene(t *testing.T, seed uint64, nodes, partitions int) *mirrorScene {
	c := sim.New(t, seed, nodes)
	s := &mirrorScene{Cluster: c, kafka: c.Neighbor(1), epoch: time.Now().Add(-24 * time.Hour).Truncate(time.Hour)}
	s.broker = s.kafka.Nodes()[0]
	for _, n := range c.Nodes() {
		n.Settings.KafkaClusters = "prod=kafka://" + s.broker.Address(sim.KafkaPort)
	}
	s.kafka.StartAll()
	s.kafka.CreateTopic("t", partitions)
	c.StartAll()
	s.connect()
	return s
}

func (s *mirrorScene) connect() {
	s.producer = kafkaclient.New(s.kafka, s.kafka.NewClient("producer"))
}

func (s *mirrorScene) createSource() {
	s.Admin.Retry("POST", "/sources", `{"name":"prod","kafka":"prod","topics":["t"]}`)
}

// produce writes records whose timestamps are some seconds after the epoch.
func (s *mirrorScene) produce(partition int32, seconds ...int) {
	var records []*kgo.Record
	for _, second := range seconds {
		records = append(records, &kgo.Record{
			Topic: "t", Partition: partition, Timestamp: s.epoch.Add(time.Duration(second) * time.Second),
			Value: fmt.Appendf(nil, `{"id":1,"s":%d}%200s`, second, ""),
		})
	}
	s.Must(s.producer.ProduceSync(s.T.Context(), records...).FirstErr())
}

func (s *mirrorScene) linkBroker(link simnet.Link, nodes ...*sim.Node) {
	for _, n := range nodes {
		s.Net.SetLinks(n.IP, s.broker.IP, link)
	}
}

func (s *mirrorScene) wantAnswer(path, body, want string) {
	if r := s.Admin.Call("POST", path, body); !bytes.Contains(r.Body, []byte(want)) {
		s.Fatalf("%s %s: %s %s, want %s", path, body, r, r.Body, want)
	}
}

func (s *mirrorScene) wantCounts(query string, counts ...int) {
	var want []string
	for _, n := range counts {
		want = append(want, fmt.Sprintf(`{"n":%d}`, n))
	}
	if err := simquery.Diff(simquery.Results(query).ReadAll(s.Cluster, s.Admin.Node(), len(want)), want); err != nil {
		s.Fatalf("%s: %v", query, err)
	}
}

func (s *mirrorScene) awaitStale(query string, stale bool) {
	for _, n := range s.Nodes() {
		testenv.Succeeds(s.T, fmt.Sprint("stale is ", stale), func() error {
			r := s.Admin.CallAt(n, "GET", "/queries/"+query, "")
			if r.Failure() != nil || bytes.Contains(r.Body, []byte(`"stale":{`)) != stale {
				return fmt.Errorf("%s", r.Body)
			}
			return nil
		})
	}
}

func mirrorCounts(options string) string {
	return `"source":{"topic":"prod.t","max_out_of_orderness":"0s"` + options + `},"window":{"tumbling":"1m"},"aggregate":{"n":"count()"},` +
		`"select":{"n":"n"}`
}

// TestKafkaTimeWithSkewedBacklog: the copy of the large partitions takes much longer than the idle timeout.
func TestKafkaTimeWithSkewedBacklog(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		s, perMinute := newMirrorScene(t, seed, 3, 64), 0
		for p := range 60 {
			count := 1 + 8000/(1+p*p)
			seconds := make([]int, 2*count)
			for i := range seconds {
				seconds[i] = i * 60 / count
			}
			s.produce(int32(p), seconds...)
			perMinute += count
		}
		s.linkBroker(simnet.Link{BytesPerSecond: 30_000}, s.Nodes()...)
		s.createSource()
		simquery.Create(s.Cluster, "live", mirrorCounts(`,"idle_timeout":"500ms","idle_advance":true`))
		simquery.Create(s.Cluster, "all", mirrorCounts(`,"until":"end"`))
		simquery.Create(s.Cluster, "last", mirrorCounts(
			fmt.Sprintf(`,"until":"end","start":{"timestamp":%q}`, s.epoch.Add(time.Minute).Format(time.RFC3339))))
		simquery.Await(s.Cluster, "live", "has a backlog", func(q simquery.Status) bool { return q.Rows.In < perMinute })
		s.wantCounts("all", perMinute, perMinute)
		s.wantCounts("last", perMinute)
		s.wantCounts("live", perMinute, perMinute)
	})
}

// TestKafkaTimeThroughOutage: the nodes lose the broker while its partitions are idle, and regain it one by one.
func TestKafkaTimeThroughOutage(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newMirrorScene(t, seed, 3, 6)
		s.produce(0, 1, 60)
		s.createSource()
		simquery.Create(s.Cluster, "q", mirrorCounts(`,"idle_timeout":"2s","idle_advance":true`))
		s.wantCounts("q", 1)
		s.linkBroker(simnet.Link{Cut: true}, s.Nodes()...)
		for p := range int32(6) {
			s.produce(p, 110, 170)
		}
		s.awaitStale("q", true)
		s.wantAnswer("/queries/run?timeout_ms=2000", `{`+mirrorCounts("")+`}`, "may lack records that Kafka has")
		s.wantAnswer("/sql", `SELECT count(*) FROM prod.t`, "is stale")
		victim := s.Shuffled()[0]
		sim.Kill(victim)
		time.Sleep(10 * time.Second)
		victim.Start()
		time.Sleep(time.Minute)
		for _, n := range s.Shuffled() {
			s.linkBroker(simnet.Link{}, n)
			time.Sleep(10 * time.Second)
		}
		s.wantCounts("q", 1, 7, 6)
		s.awaitStale("q", false)
	})
}

// TestKafkaTimeWithOpenTransaction: a transaction begins in an idle partition, and the other one passes its window.
func TestKafkaTimeWithOpenTransaction(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newMirrorScene(t, seed, 1, 2)
		s.produce(0, 1)
		s.createSource()
		simquery.Create(s.Cluster, "q", mirrorCounts(`,"idle_timeout":"1s"`))
		simquery.Await(s.Cluster, "q", "has an idle partition", func(q simquery.Status) bool {
			return len(q.Partitions) == 2 && q.Partitions[1].Idle
		})
		open := kafkaclient.New(s.kafka, s.kafka.Admin, kgo.TransactionalID("open"), kgo.TransactionTimeout(5*time.Minute))
		s.Must(open.BeginTransaction())
		s.producer = open
		s.produce(1, 2)
		s.connect()
		s.produce(0, 70)
		simquery.Await(s.Cluster, "q", "waits for the partition with the transaction", func(q simquery.Status) bool {
			return q.Rows.In == 2 && !q.Partitions[0].Holds && q.Partitions[1].Holds
		})
		s.Must(open.EndTransaction(t.Context(), kgo.TryCommit))
		s.wantCounts("q", 2)
	})
}

// TestKafkaTimeWithNewPartitions: right after the first record of a new partition, the others pass its window.
func TestKafkaTimeWithNewPartitions(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newMirrorScene(t, seed, 3, 1)
		s.createSource()
		simquery.Create(s.Cluster, "q", mirrorCounts(""))
		var want []int
		for added := 1; added <= 4; added++ {
			time.Sleep(5 * time.Second)
			s.produce(0, added*60)
			s.Must(s.Admin.CallAt(s.broker, "PATCH", "/broker/topics/t", fmt.Sprintf(`{"partitions":%d}`, added+1)).Failure())
			s.connect()
			s.produce(int32(added), added*60)
			for p := range int32(added + 1) {
				s.produce(p, added*60+60)
			}
			want = append(want, 2+added)
		}
		want[0] = 2 // no earlier round has written to its window
		s.wantCounts("q", want...)
	})
}

func TestKafkaTimeInStatements(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newMirrorScene(t, seed, 1, 2)
		s.produce(0, 2, 1)
		s.createSource()
		s.wantAnswer("/sql?await_sources=true", `SELECT * FROM prod.t ORDER BY record_time() LIMIT 1`, `{"id":1,"s":1}`)
		s.wantAnswer("/sql", `SELECT sum(b.s) AS n FROM prod.t a JOIN as_of(prod.t, record_time(a)) b ON a.id = b.id`, `{"n":3}`)
		s.wantAnswer("/sql", `SELECT * FROM prod.t WHERE record_type() IS NULL ORDER BY record_time() DESC LIMIT 1`, `{"id":1,"s":2}`)
		s.wantAnswer("/sql", `CREATE TABLE prod.t () WITH (max_delay = '5s')`, "copied from Kafka")
		const byMinute = `SELECT count(*) AS n FROM tumble(%s, INTERVAL '1 minute') GROUP BY window_start;`
		const options = `max_out_of_orderness = '5s', idle_timeout = '1s', idle_advance = true`
		s.Admin.Retry("POST", "/sql", `CREATE TABLE prod.t () WITH (`+options+`);
			CREATE TABLE timed (s int, at timestamptz GENERATED ALWAYS AS (record_time())) WITH (topic = 'prod.t', `+options+`);
			CREATE MATERIALIZED VIEW passed AS SELECT record_time() AS at FROM prod.t;`)
		views := []string{"prod.t, record_time()", "timed, at", "timed, record_time()", "passed, at"}
		for i, from := range views {
			s.Admin.Retry("POST", "/sql", fmt.Sprintf(`CREATE MATERIALIZED VIEW v%d WITH (emit = 'final') AS `+byMinute, i, from))
		}
		s.linkBroker(simnet.Link{Delay: 100 * time.Millisecond}, s.Nodes()...)
		s.produce(1, 58)
		s.wantAnswer("/queries/run", `{`+mirrorCounts("")+`}`, `{"n":3}`)
		s.produce(1, 59)
		s.wantAnswer("/sql?await_sources=true", `SELECT count(*) AS n FROM passed`, `{"n":4}`)
		for i := range views {
			s.wantCounts(fmt.Sprint("v", i), 4)
		}
	})
}
