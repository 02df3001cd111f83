package sim_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/simnet"
	"leat/tests/sim"
)

// rawWrite is a request that stores the word "paid", and the way to look for it.
type rawWrite struct {
	port    int
	request []byte
	read    string // a path, or a SELECT
}

func httpWrite(path, body, read string) rawWrite {
	const format = "POST %s HTTP/1.1\r\nHost: localhost\r\nLeat-Forward: 1\r\nContent-Length: %d\r\n\r\n%s"
	return rawWrite{sim.HTTPPort, fmt.Appendf(nil, format, path, len(body), body), read}
}

func postgresWrite(statement, read string) rawWrite {
	request, _ := (&pgproto3.Query{String: statement}).Encode(nil)
	return rawWrite{sim.SQLPort, request, read}
}

func kafkaWrite(r kmsg.Request, read string) rawWrite {
	return rawWrite{sim.KafkaPort, kmsg.NewRequestFormatter().AppendRequest(nil, r, 0), read}
}

// forwardedWrites returns the writes that a node passes on to the leader.
func forwardedWrites() map[string]rawWrite {
	const spread = "INSERT INTO orders SELECT i, 'paid' FROM generate_series(100, 120) AS i"
	row := func(id int) string { return fmt.Sprint("SELECT state FROM orders WHERE id = ", id) }
	records := func(partition int) string { return fmt.Sprint("/broker/consume/events/g/", partition) }
	return map[string]rawWrite{
		"record":       httpWrite("/broker/topics/events/produce?partition=0", "paid", records(0)),
		"async record": httpWrite("/broker/topics/events/produce?partition=1&acks=async", "paid", records(1)),
		"keyed record": httpWrite("/broker/topics/events/produce?partition=2&idempotency_key=k", "paid", records(2)),
		"key":          httpWrite("/kv/shop/paid", "1", "/kv/shop"),
		"commit": httpWrite("/broker/commit", `{"topic":"events","group":"paid","partition":0,"offset":0}`,
			"/broker/topics/events/groups"),
		"topic":  httpWrite("/broker/topics", `{"name":"paid_http"}`, "/broker/topics/paid_http"),
		"schema": httpWrite("/subjects/paid/versions", `{"schema":"\"int\""}`, "/subjects"),
		"query":  httpWrite("/queries", `{"name":"paid_query","sql":"SELECT id FROM orders"}`, "/queries"),
		"definitions": httpWrite("/definitions", `{"files":[{"path":"sql/t.sql","text":"CREATE TABLE paid_file (i int)"}]}`,
			"/broker/topics/paid_file"),
		"INSERT":               httpWrite("/sql", "INSERT INTO orders VALUES (1, 'paid')", row(1)),
		"INSERT as CSV":        httpWrite("/sql?format=csv", "INSERT INTO orders VALUES (2, 'paid')", row(2)),
		"INSERT in all shards": httpWrite("/sql", spread, row(100)),
		"INSERT over Postgres": postgresWrite("INSERT INTO orders VALUES (3, 'paid')", row(3)),
		"UPDATE over Postgres": postgresWrite("UPDATE orders SET state = 'paid' WHERE id = 4", row(4)),
		"topic over Kafka": kafkaWrite(&kmsg.CreateTopicsRequest{
			Version: 4, TimeoutMillis: 30000,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "paid_kafka", NumPartitions: 1, ReplicationFactor: -1}},
		}, "/broker/topics/paid_kafka"),
	}
}

// leaderWrites returns Kafka's writes, which go to the leader. A fetch that waits for delay precedes each of them.
func leaderWrites(delay time.Duration) map[string]rawWrite {
	record := kmsg.Record{Value: []byte("paid")}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	batch := kmsg.RecordBatch{
		Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: record.AppendTo(nil),
	}
	const lengthEnd, checksumEnd = 12, 21
	batch.Length = int32(len(batch.AppendTo(nil)) - lengthEnd)
	batch.CRC = int32(crc32.Checksum(batch.AppendTo(nil)[checksumEnd:], crc32.MakeTable(crc32.Castagnoli)))
	behindFetch := func(r kmsg.Request, read string) rawWrite {
		w := kafkaWrite(&kmsg.FetchRequest{
			Version: 4, ReplicaID: -1, MaxWaitMillis: int32(delay.Milliseconds()), MinBytes: 1, MaxBytes: 1,
			Topics: []kmsg.FetchRequestTopic{{Topic: "direct", Partitions: []kmsg.FetchRequestTopicPartition{{Partition: 2}}}},
		}, read)
		w.request = append(w.request, kafkaWrite(r, read).request...)
		return w
	}
	produce := func(acks int16) rawWrite {
		partitions := []kmsg.ProduceRequestTopicPartition{{Partition: int32(acks), Records: batch.AppendTo(nil)}}
		return behindFetch(&kmsg.ProduceRequest{
			Version: 3, Acks: acks, TimeoutMillis: 30000,
			Topics: []kmsg.ProduceRequestTopic{{Topic: "direct", Partitions: partitions}},
		}, fmt.Sprint("/broker/consume/direct/g/", acks))
	}
	offsets := []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}
	return map[string]rawWrite{
		"acks=0": produce(0),
		"acks=1": produce(1),
		"commit": behindFetch(&kmsg.OffsetCommitRequest{
			Version: 5, Group: "paid", Generation: -1,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "direct", Partitions: offsets}},
		}, "/broker/topics/direct/groups"),
	}
}

// sendAndLeave sends each write on a connection of its own, and closes the sending side after patience. So the node
// cannot tell from a failed response that the client has left.
func sendAndLeave(c *sim.Cluster, n *sim.Node, writes map[string]rawWrite, patience time.Duration) {
	for _, w := range writes {
		var conn net.Conn
		var err error
		if w.port == sim.SQLPort {
			conn = connectSQL(c, n, nil).Conn()
		} else {
			conn, err = c.Admin.Host.DialContext(context.Background(), "tcp", n.Address(w.port))
			c.Must(err)
		}
		_, err = conn.Write(w.request)
		c.Must(err)
		time.AfterFunc(patience, func() { simnet.CloseWrite(conn) })
	}
	time.Sleep(patience)
}

func connectSQL(c *sim.Cluster, n *sim.Node, onNotice pgconn.NoticeHandler) *pgconn.PgConn {
	config, err := pgconn.ParseConfig("postgres://leat@" + n.Address(sim.SQLPort) + "/leat?sslmode=disable")
	c.Must(err)
	config.DialFunc, config.OnNotice = c.Admin.Host.DialContext, onNotice
	conn, err := pgconn.ConnectConfig(context.Background(), config)
	c.Must(err)
	return conn
}

func (w rawWrite) isStored(c *sim.Cluster) bool {
	var r sim.Response
	c.Within(sim.ProgressLimit, w.read, func() error {
		if strings.HasPrefix(w.read, "/") {
			r = c.Admin.Call("GET", w.read, "")
		} else {
			r = c.Admin.Call("POST", "/sql", w.read)
		}
		if r.Code() == "unknown_topic" {
			return nil
		}
		return r.Failure()
	})
	return r.Failure() == nil && strings.Contains(string(r.Body), "paid")
}

// cutFrom cuts the links between n and others in both directions.
func cutFrom(c *sim.Cluster, n *sim.Node, others ...*sim.Node) {
	for _, other := range others {
		c.Net.SetLinks(n.IP, other.IP, simnet.Link{Cut: true})
	}
}

// TestAbandonedWrites: a write that has to wait is dropped if its client leaves. One that need not wait is stored.
func TestAbandonedWrites(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		nodes := c.Shuffled()
		follower, leader := nodes[0], nodes[1]
		c.CreateTopic("events", 3)
		c.CreateTopic("direct", 3)
		c.Admin.Retry("POST", "/sql", "CREATE TABLE orders (id int PRIMARY KEY, state text) WITH (partitions = 6);"+
			"INSERT INTO orders VALUES (4, 'new')")
		prepare := func() {
			for _, s := range c.AwaitSettled().Shards {
				c.Transfer(s.Shard, leader)
			}
			c.AwaitSettled()
			c.AwaitReady()
		}
		expect := func(when string, writes map[string]rawWrite, stored bool) {
			time.Sleep(12 * time.Second) // longer than any write waits
			for name, w := range writes {
				if got := w.isStored(c); got != (stored || name == "acks=0") {
					t.Errorf("%s, %s: stored is %t", when, name, got)
				}
			}
		}
		for when, before := range map[string]time.Duration{"stuck in a link": 0, "without a leader": 2 * time.Second} {
			prepare()
			cutFrom(c, follower, nodes[1:]...)
			time.Sleep(before)
			sendAndLeave(c, follower, forwardedWrites(), 1100*time.Millisecond)
			time.Sleep(50 * time.Millisecond)
			c.Net.Heal()
			expect(when, forwardedWrites(), false)
		}
		prepare()
		sendAndLeave(c, leader, leaderWrites(2*time.Second), time.Second)
		expect("behind a slow request", leaderWrites(0), false)
		sendAndLeave(c, leader, leaderWrites(0), 0)
		expect("at once", leaderWrites(0), true)
		for name, w := range forwardedWrites() {
			sendAndLeave(c, follower, map[string]rawWrite{name: w}, 0)
			time.Sleep(time.Second) // so that it does not wait for another one
		}
		expect("at once", forwardedWrites(), true)
	})
}
