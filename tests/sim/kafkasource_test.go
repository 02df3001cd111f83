package sim_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/queries/source"
	"leat/queries/source/store"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

func TestKafkaSourceCopiesRecords(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		s.kafka.CreateTopic("t", 3)
		s.send(
			&kgo.Record{Topic: "t", Key: []byte("deleted"), Timestamp: time.UnixMilli(1234)},
			&kgo.Record{Topic: "t", Key: []byte{}, Value: []byte{}},
			&kgo.Record{Topic: "t", Value: []byte("v"), Headers: []kgo.RecordHeader{{Key: "a"}, {Key: "a", Value: []byte("b")}}},
		)
		for i := range 12 { // more than one transaction of the source holds
			s.send(&kgo.Record{Topic: "t", Partition: 1, Value: fmt.Appendf(nil, "%400000d", i)})
		}
		s.expect(201, "POST /sources", prodSpec(`"t"`), `"topics":["prod.t"]`)
		s.expect(200, "POST /sources", prodSpec(`"t"`))
		transactor, err := kafkaclient.NewTransactor(s.kafka, s.kafka.Admin, "writer", time.Minute)
		s.Must(err)
		for _, how := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
			s.Must(transactor.Produce("t", 2, fmt.Append(nil, how)))
			s.Must(transactor.End(how))
		}
		s.kafka.Admin.Retry("PATCH", "/broker/topics/t", `{"partitions":5}`)
		s.reconnect()
		s.write("t", 0, 3, 4)
		s.wantCopy("t", 19)
		s.awaitAnswer("/sources/prod", `"records":19,"key":[],"columns":[],"lag":0`)
		testenv.Eventually(t, "Kafka has the group", func() bool {
			return bytes.Contains(s.kafka.Admin.Call("GET", "/broker/topics/t/groups", "").Body, []byte("leat-prod"))
		})

		s.CreateTopic("own", 1)
		for _, refused := range [][2]string{
			{"POST /broker/topics/prod.t/produce", `{}`},
			{"PATCH /broker/topics/prod.t", `{"partitions":9}`},
			{"POST /broker/retention", `{"topic":"prod.t","ttl_ms":1}`},
			{"DELETE /broker/topics/prod.t", ""},
			{"POST /queries", `{"name":"q","source":{"topic":"own"},"sink":{"topic":"prod.t"}}`},
		} {
			s.expect(409, refused[0], refused[1], "belongs to source")
		}
	})
}

func TestKafkaSourceLifeCycle(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		for _, topic := range []string{"a", "b", "c"} {
			s.kafka.CreateTopic(topic, 2)
			s.write(topic, 0)
		}
		time.Sleep(time.Second)
		timed := fmt.Sprintf(`{"topic":"c","as":"d","start":{"timestamp":%d}}`, time.Now().UnixMilli())
		s.write("c", 1)
		s.expect(200, "GET /connections/prod/tables", "", `{"name":"c","rows":2}`)
		s.expect(422, "POST /sources", prodSpec(`"a","missing"`), "has no topic", "/topics/1")
		s.expect(422, "POST /sources", prodSpec(`"a",{"topic":"b","as":"a"}`), "two topics")
		s.expect(422, "POST /sources", `{"name":"x","kafka":"other","topics":["a"]}`, "prod")
		s.expect(200, "POST /sources/validate", prodSpec(`"a"`))
		s.expect(404, "GET /broker/topics/prod.a", "")
		s.expect(201, "POST /sources", prodSpec(`"a",{"topic":"b","start":"latest"},`+timed))
		s.write("b", 0)
		s.wantNumbers("a", "1")
		s.wantNumbers("b", "5")
		s.wantNumbers("d", "4")

		s.expect(200, "POST /sources/prod/pause", "", "expire")
		s.write("a", 0, 1)
		s.awaitAnswer("/sources/prod", `"lag":2`)
		s.expect(200, "POST /sources/prod/resume", "")
		s.wantNumbers("a", "1 6 7")
		s.expect(422, "POST /sources/prod/copy", "")
		s.expect(422, "PUT /sources/prod", prodSpec(`{"topic":"a","registry":false}`), "cannot be changed")

		broker := s.kafka.Nodes()[0]
		sim.Kill(broker)
		s.awaitAnswer("/sources/prod", `"state":"retrying"`)
		s.expect(200, "PUT /sources/prod", prodSpec(`"a"`))
		s.expect(404, "GET /broker/topics/prod.b", "")
		broker.Start()
		s.kafka.AwaitReady()
		s.expect(200, "PUT /sources/prod", prodSpec(`"a","b"`))
		s.wantNumbers("b", "2 5")
		s.expect(200, "DELETE /sources/prod", "", `"deleted":true`)
		s.expect(201, "POST /sources", prodSpec(`"a"`))
		s.wantNumbers("a", "1 6 7")
	})
}

func TestKafkaSourceFollowsRetention(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		s.kafka.CreateTopic("plain", 1)
		s.kafka.CreateTopic("keyed", 1)
		s.send(&kgo.Record{Topic: "keyed", Value: []byte("from before the compaction")})
		s.kafka.Admin.Retry("POST", "/broker/retention", `{"topic":"keyed","cleanup":"compact"}`)
		s.expect(201, "POST /sources", prodSpec(`"plain","keyed"`))
		s.expect(200, "GET /broker/topics/prod.keyed", "", `"cleanup":"compact","ttl_ms":0`)
		s.wantCopy("keyed", 1)
		s.kafka.Admin.Retry("POST", "/broker/retention", `{"topic":"plain","ttl_ms":7000000}`)
		s.awaitAnswer("/broker/topics/prod.plain", `"ttl_ms":7000000`)
		s.expect(200, "PUT /sources/prod", prodSpec(`{"topic":"plain","ttl_ms":-1},{"topic":"keyed","max_bytes":5000000}`))
		s.expect(200, "GET /broker/topics/prod.plain", "", `"ttl_ms":0`)
		s.expect(200, "GET /broker/topics/prod.keyed", "", `"cleanup":"compact,delete","ttl_ms":0,"max_bytes":5000000`)
		lower := fmt.Sprintf(`{"files":[{"path":"sources/prod.json","text":%q}]}`, prodSpec(`"plain","keyed"`))
		s.expect(422, "POST /definitions", lower, "shorter time")
		s.expect(200, "POST /definitions?allow_loss=1", lower)
		s.expect(200, "GET /broker/topics/prod.plain", "", `"ttl_ms":7000000`)
	})
}

func TestKafkaSourceStopsBeforeLoss(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1, func(s *server.Settings) { s.Limits.RecordBytes = 4096 })
		large := func(n int) { s.send(&kgo.Record{Topic: "large", Value: fmt.Appendf(nil, `{"n":%5000d}`, n)}) }
		for _, topic := range []string{"expired", "replaced", "large", "healthy"} {
			s.kafka.CreateTopic(topic, 2)
			s.write(topic, 0)
		}
		s.expect(201, "POST /sources", prodSpec(`"expired","replaced","large","healthy"`))
		s.wantNumbers("expired", "1")
		s.wantNumbers("replaced", "2")
		s.expect(200, "POST /sources/prod/pause", "")
		s.write("expired", 0, 0, 1, 1)
		s.kafka.Admin.Retry("POST", "/broker/delete-before", `{"topic":"expired","partition":0,"before_offset":2}`)
		s.kafka.Admin.Retry("POST", "/broker/delete-before", `{"topic":"expired","partition":1,"before_offset":1}`)
		s.kafka.Admin.Retry("DELETE", "/broker/topics/replaced", "")
		s.kafka.CreateTopic("replaced", 1)
		s.reconnect()
		s.write("replaced", 0, 0)
		s.write("large", 0)
		large(100)
		s.write("large", 0)
		for range 2 { // a plain resume skips nothing
			s.expect(200, "POST /sources/prod/resume", "")
			s.awaitTopic("expired", store.Stopped, "have expired")
			s.awaitTopic("replaced", store.Stopped, "topic ID")
			s.awaitTopic("large", store.Stopped, "--max-record-bytes")
			s.write("healthy", 1)
		}
		s.wantNumbers("healthy", "4 13 14")
		if answer := s.expect(200, "POST /sources/prod/resume?allow_loss=1", ""); strings.Count(answer, "continues") != 3 {
			t.Errorf("want a warning for each topic: %s", answer)
		}
		s.wantNumbers("expired", "1 6 8")
		s.wantNumbers("replaced", "2 9 10")
		s.wantNumbers("large", "3 11 12")

		large(101)
		s.awaitTopic("large", store.Stopped, "--max-record-bytes")
		s.expect(200, "GET /sources/prod", "", "Raise that limit on all nodes")
		node := s.Nodes()[0]
		node.Stop()
		node.Settings.Limits.RecordBytes = 8192
		node.Start()
		s.AwaitReady()
		s.expect(200, "POST /sources/prod/resume", "", `"warnings":[]`)
		s.wantNumbers("large", "3 11 12 101")

		backup := s.kafka.Admin.Retry("GET", "/cluster/backup", "").Body
		sim.Kill(s.kafka.Nodes()...)
		s.kafka.Restore(backup)
		s.awaitTopic("healthy", store.Stopped, "cluster ID")
	})
}

func TestKafkaSourceWithWrongCluster(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1)
		connectTo := func(c *sim.Cluster) {
			node := s.Nodes()[0]
			node.Stop()
			node.Settings.KafkaClusters = "prod=kafka://" + c.Nodes()[0].Address(sim.KafkaPort)
			s.StartAll()
		}
		s.kafka.CreateTopic("t", 1)
		s.write("t", 0)
		s.expect(201, "POST /sources", prodSpec(`"t"`))
		s.wantNumbers("t", "1")
		connectTo(s.registry)
		s.awaitAnswer("/sources/prod", "Correct --kafka")
		s.write("t", 0)
		connectTo(s.kafka)
		s.expect(200, "POST /sources/prod/resume", "", `"warnings":[]`)
		s.wantNumbers("t", "1 2")
	})
}

// TestKafkaSourceThroughFaults copies a topic while nodes are killed and frozen, partitions move to a new node, and the
// cluster is replaced by its backup.
func TestKafkaSourceThroughFaults(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 3)
		s.kafka.CreateTopic("t", 8)
		s.expect(201, "POST /sources", prodSpec(`"t"`))
		var done atomic.Bool
		var writer sync.WaitGroup
		writer.Go(func() {
			for ; !done.Load(); time.Sleep(100 * time.Millisecond) {
				s.write("t", 0, 1, 2, 3, 4, 5, 6, 7)
			}
		})
		for _, n := range s.Shuffled() {
			s.Sleep(time.Second, 2*time.Second)
			thaw := n.Freeze()
			s.Sleep(2*time.Second, 5*time.Second)
			thaw()
			s.Sleep(time.Second, 2*time.Second)
			sim.CutPower(n)
			n.Start()
			s.AwaitReady()
		}
		added := s.AddMember()
		added.Start()
		testenv.Eventually(t, "a partition moves", func() bool { return len(added.Glob("shards/5*/p/1-*/*")) > 0 })
		s.AwaitSettled()
		backup := s.Admin.Retry("GET", "/cluster/backup", "").Body
		time.Sleep(time.Second)
		done.Store(true)
		writer.Wait()
		s.wantCopy("t", s.written)
		sim.Kill(s.Nodes()...)
		s.Restore(backup)
		s.wantCopy("t", s.written)
	})
}

// TestKafkaSourceWithoutItsShard: the other shards go on copying while that of the source has no majority.
func TestKafkaSourceWithoutItsShard(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 5)
		s.Balance()
		s.kafka.CreateTopic("t", 5)
		s.expect(201, "POST /sources", prodSpec(`"t"`))
		var status source.Status
		s.Must(s.Admin.Call("GET", "/sources/prod", "").Decode(&status))
		leader, followers := s.Replicas(status.Shard)
		sim.Kill(leader, followers[0])
		s.write("t", 0, 1, 2, 3, 4)
		if got := committedRecords(s.Cluster, "prod.t", 1); len(got) == 5 {
			t.Error("no partition was in a shard that is down")
		}
		leader.Start()
		followers[0].Start()
		s.wantCopy("t", 5)
	})
}

func TestKafkaSourceStopMakesResultsStale(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newSourceScene(t, seed, 1, func(s *server.Settings) { s.Limits.RecordBytes = 4096 })
		s.kafka.CreateTopic("t", 1)
		s.write("t", 0)
		s.expect(201, "POST /sources", prodSpec(`"t"`))
		s.wantNumbers("t", "1")
		s.expect(200, "POST /sql", "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM prod.t")
		s.send(&kgo.Record{Topic: "t", Value: bytes.Repeat([]byte("x"), 5000)})
		s.awaitTopic("t", store.Stopped, "--max-record-bytes")
		s.expect(200, "GET /queries/total", "", `"reason":"table_stopped"`, `"reason":"source"`, "--max-record-bytes")
		s.expect(200, "POST /sql", "SELECT n FROM prod.t", "has stopped")
		s.expect(200, "POST /sources/prod/resume?allow_loss=1", "")
		if status := s.expect(200, "GET /queries/total", ""); strings.Contains(status, "table_stopped") {
			t.Errorf("after the resume: %s", status)
		}
	})
}
