package sim_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// zoneTrip is the time of a round trip between two nodes. Clients have no delay.
const zoneTrip = 100 * time.Millisecond

const zoneTables = `
	CREATE TABLE sales (id int PRIMARY KEY, amount int) WITH (partitions = 3);
	CREATE TABLE stock (id int PRIMARY KEY, n int) WITH (partitions = 3);
	INSERT INTO sales SELECT i, 1 FROM generate_series(1, 12) i;
	INSERT INTO stock SELECT i, 0 FROM generate_series(1, 120) i;
	CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM sales;
	CREATE MATERIALIZED VIEW twice AS SELECT sum(sum * 2) FROM total;
	TABLE twice`

// zoneClient calls one node.
type zoneClient struct {
	c    *sim.Cluster
	node *sim.Node
	conn *pgx.Conn
}

// startZones starts three nodes with some data, and returns a client for each.
func startZones(t *testing.T, seed uint64) (c *sim.Cluster, clients []zoneClient) {
	c = sim.Start(t, seed, 3)
	c.AwaitSettled()
	c.CreateTopic("events", 3)
	c.Admin.Retry("POST", "/broker/topics/events/produce?partition=0", `{"n":1}`)
	c.Admin.Retry("POST", "/kv/config/a", "1")
	c.Admin.Retry("POST", "/sql", zoneTables)
	setExactRoundTrip(c, zoneTrip)
	for _, n := range c.Nodes() {
		clients = append(clients, connectZone(c, n))
	}
	return c, clients
}

func connectZone(c *sim.Cluster, n *sim.Node) zoneClient {
	config, err := pgx.ParseConfig("postgres://leat@" + n.Address(sim.SQLPort) + "/leat?sslmode=disable")
	c.Must(err)
	config.DialFunc = c.Admin.Host.DialContext
	conn, err := pgx.ConnectConfig(context.Background(), config)
	c.Must(err)
	return zoneClient{c, n, conn}
}

func (z zoneClient) overHTTP(text string) error {
	return z.c.Admin.CallAt(z.node, "POST", "/sql", text).Failure()
}

func (z zoneClient) simple(text string) error {
	return z.conn.PgConn().Exec(context.Background(), text).Close()
}

func (z zoneClient) extended(text string) error {
	return z.conn.PgConn().ExecParams(context.Background(), text, nil, nil, nil, nil).Read().Err
}

// wantTrips fails unless an operation takes at most some round trips. It gets four attempts, because it may have to
// open connections between nodes, or meet their work in the background.
func wantTrips(c *sim.Cluster, what string, most float64, operation func() error) {
	var counts []float64
	for range 4 {
		began := time.Now()
		if err := operation(); err != nil {
			c.Fatalf("%s: %v", what, err)
		}
		counts = append(counts, float64(time.Since(began))/float64(zoneTrip))
		if slices.Min(counts) < most+0.5 { // disks take time too
			c.Debugf("%s: %.1f round trips", what, counts)
			return
		}
		c.Sleep(time.Second, 2*time.Second)
	}
	c.T.Errorf("%s: %.1f round trips, want %v", what, counts, most)
}

// TestRoundTrips checks the table in docs/operations/zones.md.
func TestRoundTrips(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c, clients := startZones(t, seed)
		for _, z := range clients {
			countRequestTrips(z)
			countStatementTrips(z)
		}
		countKafkaTrips(c)
	})
}

// TestRoundTripsWithoutReplicas reads views in a cluster of five, where two nodes have no replica of each shard.
func TestRoundTripsWithoutReplicas(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 5)
		c.Balance()
		c.Admin.Retry("POST", "/sql", zoneTables)
		setExactRoundTrip(c, zoneTrip)
		for _, n := range c.Nodes() {
			z := connectZone(c, n)
			for range 3 { // the node measures the distance
				c.Must(z.simple("TABLE twice"))
			}
			wantTrips(c, "a view over a view at "+n.ID, 2, func() error { return z.simple("TABLE twice") })
		}
	})
}

var lastKey atomic.Int32

// withNewKey replaces NEW in a statement by a key that no row has.
func withNewKey(text string) string {
	return strings.ReplaceAll(text, "NEW", fmt.Sprint(lastKey.Add(-1)))
}

func countStatementTrips(z zoneClient) {
	for _, s := range []struct {
		most float64
		text string
	}{
		{2, "TABLE total"},
		{2, "TABLE twice"},
		{2, "TABLE events"},
		{2, "TABLE kv.config"},
		{2, "SELECT * FROM sales, twice"},
		{2, "SELECT * FROM sales WHERE id = 1"},
		{4, "INSERT INTO stock VALUES (NEW, 1)"},
		{4, "INSERT INTO stock VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = excluded.n"},
		{4, "INSERT INTO stock VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = 2"},
		{4, "UPDATE stock SET n = n + 1 WHERE id = 1"},
		{4, "UPDATE stock SET n = n + 1 WHERE id = 1 RETURNING n"},
		{10, "INSERT INTO stock SELECT * FROM sales ON CONFLICT (id) DO UPDATE SET n = excluded.n"},
		{10, "UPDATE stock SET n = n + 1"},
		{10, "DELETE FROM stock WHERE id > (SELECT max(id) - 3 FROM stock)"},
	} {
		what := fmt.Sprintf("%s at %s", s.text, z.node)
		wantTrips(z.c, what+" over HTTP", s.most, func() error { return z.overHTTP(withNewKey(s.text)) })
		wantTrips(z.c, what+" as a simple query", s.most, func() error { return z.simple(withNewKey(s.text)) })
		wantTrips(z.c, what+" as an extended query", s.most, func() error { return z.extended(withNewKey(s.text)) })
	}
	for range 3 { // the plan is kept from the second run on
		wantTrips(z.c, "a prepared lookup at "+z.node.ID, 2, func() error {
			return z.conn.QueryRow(context.Background(), "SELECT amount FROM sales WHERE id = $1", 1).Scan(new(int))
		})
	}
	for _, table := range []string{"twice", "stock", "events"} {
		wantTrips(z.c, fmt.Sprintf("REPEATABLE READ of %s at %s", table, z.node), 5, func() error {
			return z.simple("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE " + table + "; COMMIT")
		})
	}
}

func countRequestTrips(z zoneClient) {
	for _, r := range []struct {
		most       float64
		call, body string
	}{
		{0, "GET /queries/total/view", ""},
		{2, "GET /kv/config/a", ""},
		{1, "POST /kv/config/a", "2"},
		{2, "GET /kv", ""},
		{2, "GET /transactions", ""},
		{2, "GET /broker/consume/events/readers/0", ""},
		{1, "POST /broker/commit", `{"topic":"events","group":"others","partition":0,"offset":0}`},
		{2, "GET /broker/topics/events", ""},
		{2, "GET /broker/topics/events/groups", ""},
		{2, "GET /broker/topics", ""},
		{2, "GET /broker/groups", ""},
		{2, "GET /queries", ""},
	} {
		method, path, _ := strings.Cut(r.call, " ")
		wantTrips(z.c, r.call+" at "+z.node.ID, r.most, func() error {
			return z.c.Admin.CallAt(z.node, method, path, r.body).Failure()
		})
	}
}

func countKafkaTrips(c *sim.Cluster) {
	ctx, at := context.Background(), c.NewClient("kafka")
	caller := kafkaclient.NewCaller(c, at)
	wantTrips(c, "OffsetCommit", 3, func() error {
		topic := kmsg.OffsetCommitRequestTopic{Topic: "events"}
		for p := range int32(3) {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
		}
		_, err := caller.Request(ctx, &kmsg.OffsetCommitRequest{
			Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic},
		})
		return err
	})
	wantTrips(c, "OffsetFetch", 3, func() error {
		topics := []kmsg.OffsetFetchRequestGroupTopic{{Topic: "events", Partitions: []int32{0, 1, 2}}}
		_, err := caller.Request(ctx, &kmsg.OffsetFetchRequest{
			Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberEpoch: -1, Topics: topics}},
		})
		return err
	})
	producer := kafkaclient.New(c, at, kgo.TransactionalID("t"))
	defer producer.Close()
	id, epoch, err := producer.ProducerID(ctx)
	c.Must(err)
	wantTrips(c, "AddPartitionsToTxn and EndTxn", 8, func() error {
		added, err := (&kmsg.AddPartitionsToTxnRequest{
			TransactionalID: "t", ProducerID: id, ProducerEpoch: epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "events", Partitions: []int32{0, 1, 2}}},
		}).RequestWith(ctx, producer)
		c.Must(err)
		end := kmsg.EndTxnRequest{TransactionalID: "t", ProducerID: id, ProducerEpoch: epoch, Commit: true}
		ended, err := end.RequestWith(ctx, producer)
		c.Must(err)
		return kerr.ErrorForCode(cmp.Or(added.Topics[0].Partitions[0].ErrorCode, ended.ErrorCode))
	})
}
