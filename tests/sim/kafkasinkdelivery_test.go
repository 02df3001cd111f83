package sim_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
	"leat/tests/sim/simquery"
)

// copyToKafka is the spec of a query that copies the topic "in", with further members of its sink.
func copyToKafka(members string) string {
	return `"source":{"topic":"in"},"sink":{"kafka":"prod","topic":"out"` + members + `}`
}

const withErrorTopic = `,"on_error":{"topic":"errors"}`

// kafkaHop is the time that a message takes between a node and the broker, in tests that interrupt a transaction.
const kafkaHop = 20 * time.Millisecond

func (p kafkaPair) setLinks(n *sim.Node, link simnet.Link) {
	p.Net.SetLinks(n.IP, p.kafka.Nodes()[0].IP, link)
}

func (p kafkaPair) expectDeadLetters(query string, count int, reason string) {
	p.T.Helper()
	r := p.Admin.Retry("GET", "/queries/"+query+"/dead-letters", "")
	if got := strings.Count(string(r.Body), reason); got != count {
		p.T.Errorf("%d dead letters have the reason %q, want %d: %s", got, reason, count, r)
	}
}

// TestKafkaSinkCrashes kills the node after each message of a transaction that also skips a row. Meanwhile, an open
// transaction of another sink hides the newest positions from readers.
func TestKafkaSinkCrashes(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		p.kafka.CreateTopic("out", 1)
		p.setTopicConfig("out", "max.message.bytes", "1000")
		simquery.Create(p.Cluster, "q", copyToKafka("")+withErrorTopic)
		other, err := kafkaclient.NewTransactor(p.kafka, p.kafka.Admin, "other", time.Minute)
		p.Must(err)
		p.setTopicConfig("leat_sinks", "cleanup.policy", "delete") // the records of other have no key
		const rounds = 11
		n, unrecorded := p.Nodes()[0], 0
		for round := range rounds {
			p.produce(idRows(2*round, 2*round+1)...)
			p.awaitWritten("q", 3*round+1)
			p.Must(other.Produce("leat_sinks", 0, []byte("{}")))
			p.setLinks(n, simnet.Link{Delay: kafkaHop})
			p.produce(p.rowOfSize(2000), idRows(2*round+1, 2*round+2)[0])
			time.Sleep(kafkaHop/2 + time.Duration(round)*kafkaHop)
			p.setLinks(n, simnet.Link{Cut: true})
			if len(p.committed("out")) == 2*round+2 && p.awaitSink("q", "exists", anyStatus).Written == 2*round+1 {
				unrecorded++
			}
			sim.CutPower(n)
			p.Net.Heal()
			p.StartAll()
			time.Sleep(2 * time.Second)
			p.Must(other.End(kgo.TransactionEndTry(round%2 == 0)))
			p.awaitWritten("q", 3*round+3)
		}
		if unrecorded == 0 {
			t.Error("no crash came between a commit and its acknowledgement")
		}
		p.expectValues("out", idRows(0, 2*rounds))
		p.expectDeadLetters("q", rounds, "too large")
		if s := p.awaitWritten("q", 3*rounds); s.Skipped != rounds || s.Kafka != "prod.out" {
			t.Errorf("the status is %+v, want %d skipped rows", s, rounds)
		}
	})
}

func anyStatus(sinkStatus) bool { return true }

// queryNode returns the node that runs the query "q".
func (p kafkaPair) queryNode() *sim.Node {
	return p.Node(simquery.Await(p.Cluster, "q", "runs", func(s simquery.Status) bool { return s.Node != "" }).Node)
}

// TestKafkaSinkFreezes: a node that wakes in the middle of a transaction adds nothing to what its successor has written.
func TestKafkaSinkFreezes(t *testing.T) {
	testenv.Slow(t)
	testKafkaPair(t, 3, func(_ *testing.T, p kafkaPair) {
		simquery.Create(p.Cluster, "q", copyToKafka(""))
		const rounds = 7
		for round := range rounds {
			awaitSpreadLeaders(p.Cluster)
			p.produce(idRows(2*round, 2*round+1)...)
			p.awaitWritten("q", 2*round+1)
			n := p.queryNode()
			p.setLinks(n, simnet.Link{Delay: kafkaHop})
			p.produce(idRows(2*round+1, 2*round+2)...)
			time.Sleep(kafkaHop/2 + time.Duration(round)*kafkaHop)
			thaw := n.Freeze()
			p.awaitWritten("q", 2*round+2)
			thaw()
			p.Net.Heal()
			p.AwaitReady()
		}
		p.expectValues("out", idRows(0, 2*rounds))
	})
}

// TestKafkaSinkPause: a pause in the middle of a transaction does not leave it open, which would block consumers.
func TestKafkaSinkPause(t *testing.T) {
	testKafkaPair(t, 1, func(_ *testing.T, p kafkaPair) {
		simquery.Create(p.Cluster, "q", copyToKafka(""))
		p.produce(idRows(0, 1)...)
		p.awaitWritten("q", 1)
		p.setLinks(p.Nodes()[0], simnet.Link{Delay: kafkaHop})
		p.produce(idRows(1, 2)...)
		time.Sleep(3 * kafkaHop)
		p.Admin.Retry("POST", "/queries/q/pause", "")
		p.produce(idRows(2, 3)...)
		p.expectValues("out", idRows(0, 2))
		p.Admin.Retry("POST", "/queries/q/resume", "")
		p.awaitWritten("q", 3)
		p.Admin.Retry("DELETE", "/queries/q", "")
		p.expectValues("out", idRows(0, 3))
	})
}

func TestKafkaSinkLargeRows(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		simquery.Create(p.Cluster, "q", copyToKafka("")+withErrorTopic)
		want := []string{p.rowOfSize(3000)}
		p.produce(want...)
		p.awaitWritten("q", 1)

		// The broker refuses the batch. A row of 935 bytes is too large only with the framing of its record.
		p.setTopicConfig("out", "max.message.bytes", "1000")
		var rows []string
		for _, size := range []int{400, 400, 3000, 400, 400, 935, 400, 900} {
			rows = append(rows, p.rowOfSize(size))
			if size <= 900 {
				want = append(want, rows[len(rows)-1])
			}
		}
		p.produce(rows...)
		p.awaitWritten("q", 9)

		p.setTopicConfig("out", "max.message.bytes", "5000")
		p.produce(want[0])
		if s := p.awaitWritten("q", 10); s.Skipped != 2 {
			t.Errorf("%d rows were skipped, want 2", s.Skipped)
		}
		p.expectValues("out", append(want, want[0]))
		p.expectDeadLetters("q", 2, "too large")
	})
}

func TestKafkaSinkStopsOnError(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		p.kafka.CreateTopic("out", 1)
		p.setTopicConfig("out", "cleanup.policy", "compact")
		p.produce(`{"id":0}`, `{"id":null}`, `{"id":1}`)
		simquery.Create(p.Cluster, "q", copyToKafka(`,"key":"id"`)+`,"on_error":"stop"`)
		p.awaitWritten("q", 1)
		p.expectValues("out", idRows(0, 1))
		expectAnswer(t, p.Admin.Call("GET", "/queries/q", ""), 200, "stopped at row 1 of the results: the key is null")
	})
}

// TestKafkaSinkRetry cuts the power after a retry has been asked for. The refused row still arrives, and only once.
func TestKafkaSinkRetry(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		p.kafka.CreateTopic("out", 1)
		p.setTopicConfig("out", "max.message.bytes", "1000")
		simquery.Create(p.Cluster, "q", copyToKafka("")+withErrorTopic)
		want := []string{`{"id":0}`}
		p.produce(want...)
		for round := range 6 {
			p.setTopicConfig("out", "max.message.bytes", "1000")
			sim.Kill(p.Nodes()...) // the sink reads the limit again
			p.StartAll()
			large := p.rowOfSize(2000)
			p.produce(large)
			p.awaitSink("q", "skips", func(s sinkStatus) bool { return s.Skipped == round+1 })
			p.setTopicConfig("out", "max.message.bytes", "10000")
			n := p.Nodes()[0]
			p.setLinks(n, simnet.Link{Delay: kafkaHop})
			expectAnswer(t, p.Admin.Retry("POST", "/queries/q/retry", ""), 200, `{"ok":true,"retried":1,"unprocessed":0}`)
			time.Sleep(time.Duration(6*round) * kafkaHop)
			sim.CutPower(n)
			p.setLinks(n, simnet.Link{})
			p.StartAll()
			want = append(want, large)
			testenv.Eventually(t, "the row has arrived", func() bool { return len(p.committed("out")) >= len(want) })
		}
		p.produce(`{"id":1}`)
		p.awaitWritten("q", len(want)+1)
		p.expectValues("out", append(want, `{"id":1}`))
	})
}

// TestKafkaSinkOutage: the query starts and runs while Kafka and its registry are down, and the sink says why it waits.
func TestKafkaSinkOutage(t *testing.T) {
	for _, delivery := range []string{"exactly_once", "at_least_once"} {
		t.Run(delivery, func(t *testing.T) {
			testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
				p.kafka.CreateTopic("out", 1)
				simquery.Create(p.Cluster, "q", `"select":{"id":"int(id)"},`+
					copyToKafka(`,"key":"id","format":"avro","delivery":"`+delivery+`"`))
				p.produce(idRows(0, 1)...)
				p.awaitWritten("q", 1)
				sim.Kill(p.kafka.Nodes()...)
				p.produce(idRows(1, 2)...)
				p.awaitSink("q", "waits", func(s sinkStatus) bool { return strings.Contains(s.Error, `Kafka "prod"`) })
				sim.Kill(p.Nodes()...)
				p.StartAll()
				p.produce(idRows(2, 3)...)
				simquery.Await(p.Cluster, "q", "runs", func(s simquery.Status) bool { return s.Rows.Out == 3 })
				p.kafka.StartAll()
				p.awaitSink("q", "recovers", func(s sinkStatus) bool { return s.Written == 3 && s.Error == "" })
				p.awaitDecoded("out", `"0"={"id":0}`, `"1"={"id":1}`, `"2"={"id":2}`)
				if r := p.kafka.Admin.Call("GET", "/broker/topics/leat_sinks", ""); (r.Status == 404) != (delivery == "at_least_once") {
					t.Errorf("the topic of positions: %s", r)
				}
			})
		})
	}
}

// TestKafkaSinkDeletedTopics: the sink creates its topics again, and repeats no row.
func TestKafkaSinkDeletedTopics(t *testing.T) {
	testKafkaPair(t, 1, func(_ *testing.T, p kafkaPair) {
		simquery.Create(p.Cluster, "q", copyToKafka(""))
		for i, topic := range []string{"out", "leat_sinks"} {
			p.produce(idRows(i, i+1)...)
			p.awaitWritten("q", i+1)
			p.kafka.Admin.Retry("DELETE", "/broker/topics/"+topic, "")
		}
		p.produce(idRows(2, 3)...)
		p.awaitWritten("q", 3)
		p.expectValues("out", idRows(1, 3))
	})
}

// TestKafkaSinkRestore: the position in Kafka counts rows that the restored cluster does not have.
func TestKafkaSinkRestore(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		simquery.Create(p.Cluster, "q", copyToKafka(""))
		p.produce(idRows(0, 2)...)
		p.awaitWritten("q", 2)
		backup := p.Admin.Retry("GET", "/cluster/backup", "").Body
		p.produce(idRows(2, 5)...)
		p.awaitWritten("q", 5)
		sim.Kill(p.Nodes()...)
		p.Restore(backup)
		p.produce(idRows(5, 9)...)
		p.awaitWritten("q", 6)
		p.expectValues("out", idRows(0, 9))
		var ids []string
		for _, r := range p.committed("leat_sinks") {
			ids = append(ids, string(r.Key))
		}
		if ids = slices.Compact(ids); len(ids) != 2 || !strings.HasPrefix(ids[1], "leat-q-") {
			t.Errorf("the transactional IDs are %s, want two", ids)
		}
	})
}

// TestKafkaSinkChangesDelivery: an edit of "delivery" keeps the position.
func TestKafkaSinkChangesDelivery(t *testing.T) {
	testKafkaPair(t, 1, func(_ *testing.T, p kafkaPair) {
		simquery.Create(p.Cluster, "q", copyToKafka(""))
		for i, delivery := range []string{"exactly_once", "at_least_once", "exactly_once"} {
			p.Admin.Retry("PUT", "/queries/q?state=keep", `{"name":"q",`+copyToKafka(fmt.Sprintf(`,"delivery":%q`, delivery))+`}`)
			time.Sleep(time.Second) // the sink starts again
			p.produce(idRows(i, i+1)...)
			p.awaitWritten("q", i+1)
		}
		p.expectValues("out", idRows(0, 3))
	})
}

// TestKafkaSinkSeals: after a restart of the query, the producer of the old run cannot commit a stale row.
func TestKafkaSinkSeals(t *testing.T) {
	testKafkaPair(t, 1, func(t *testing.T, p kafkaPair) {
		p.produce(idRows(0, 1)...)
		simquery.Create(p.Cluster, "q",
			`"source":{"topic":"in","table":{"key":"id"}},"sink":{"kafka":"prod","topic":"out","key":"id"}`)
		p.awaitWritten("q", 1)
		old, err := kafkaclient.NewTransactor(p.kafka, p.kafka.Admin, string(p.committed("leat_sinks")[0].Key), time.Minute)
		p.Must(err)
		p.setTopicConfig("out", "cleanup.policy", "delete") // the records of old have no key
		p.Must(old.Produce("out", 0, []byte("stale")))
		p.Admin.Retry("POST", "/queries/q/restart?allow_loss=1", "")
		p.awaitWritten("q", 1)
		if old.End(kgo.TryCommit) == nil {
			t.Error("the old run has committed")
		}
		p.expectValues("out", slices.Repeat(idRows(0, 1), 2))
	})
}

// TestKafkaSinkMoves: queries move to the shard of a new node while their sinks are in transactions.
func TestKafkaSinkMoves(t *testing.T) {
	testenv.Slow(t)
	testKafkaPair(t, 3, func(t *testing.T, p kafkaPair) {
		names := strings.Fields("a b c d e f g h i j k l")
		for _, name := range names {
			simquery.Create(p.Cluster, name, `"source":{"topic":"in"},"sink":{"kafka":"prod","topic":"`+name+`"}`)
		}
		for _, n := range p.Nodes() {
			p.setLinks(n, simnet.Link{Delay: 3 * kafkaHop})
		}
		var producer simquery.Producer
		rows := 0
		p.Go("producer", 200*time.Millisecond, producer.Step(func() {
			producer.Add(simquery.Batch{Topic: "in", Lines: []byte(idRows(rows, rows+1)[0])})
			rows++
		}))
		for _, name := range names {
			p.awaitSink(name, "writes", func(s sinkStatus) bool { return s.Written > 0 })
		}
		added := p.AddMember()
		added.Start()
		testenv.Eventually(t, "a query moves", func() bool {
			return slices.ContainsFunc(names, func(name string) bool {
				status := simquery.Await(p.Cluster, name, "runs", func(s simquery.Status) bool { return s.Node != "" })
				return p.Node(status.Node) == added
			})
		})
		time.Sleep(2 * time.Second)
		p.StopClients()
		producer.Flush(p.Cluster)
		for _, name := range names {
			p.awaitWritten(name, rows)
			p.expectValues(name, idRows(0, rows))
		}
	})
}

// TestKafkaSinkWithLowBandwidth: a full batch would take longer than its time limit, as it does under a low quota.
func TestKafkaSinkWithLowBandwidth(t *testing.T) {
	testKafkaPair(t, 1, func(_ *testing.T, p kafkaPair) {
		rows := make([]string, 2000)
		for i := range rows {
			rows[i] = p.rowOfSize(1000)
		}
		p.produce(rows...)
		p.setLinks(p.Nodes()[0], simnet.Link{BytesPerSecond: 50_000})
		simquery.Create(p.Cluster, "q", copyToKafka(""))
		time.Sleep(time.Minute)
		p.awaitWritten("q", len(rows))
		p.expectValues("out", rows)
	})
}
