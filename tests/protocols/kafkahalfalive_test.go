package protocols

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/simnet"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// cutFirstNode cuts the links from the first node to the others, those in the opposite direction, or both.
func cutFirstNode(cluster *sim.Cluster, outgoing, incoming bool) {
	nodes := cluster.Nodes()
	for _, other := range nodes[1:] {
		cluster.Net.SetLink(nodes[0].IP, other.IP, simnet.Link{Cut: outgoing})
		cluster.Net.SetLink(other.IP, nodes[0].IP, simnet.Link{Cut: incoming})
	}
}

// awaitFirstNodeLeads waits until the first node leads all shards, and has the addresses of all brokers.
func awaitFirstNodeLeads(cluster *sim.Cluster) {
	first := cluster.Nodes()[0]
	cluster.Within(2*sim.SettleLimit, "the first node leads", func() error {
		for _, s := range cluster.AwaitSettled().Shards {
			if *s.LeaderID != first.ID {
				return fmt.Errorf("%s leads shard %d", *s.LeaderID, s.Shard)
			}
		}
		return nil
	})
}

// TestKafkaAtHalfAliveNode disables the leader of all shards, which clients can still reach.
func TestKafkaAtHalfAliveNode(t *testing.T) {
	for name, fault := range map[string]struct {
		inject  func(*sim.Cluster)
		noticed time.Duration
	}{
		"isolate": {func(c *sim.Cluster) { cutFirstNode(c, true, true) }, 8 * time.Second},
		"mute":    {func(c *sim.Cluster) { cutFirstNode(c, true, false) }, 8 * time.Second},
		"deaf":    {func(c *sim.Cluster) { cutFirstNode(c, false, true) }, 8 * time.Second},
		"disk":    {func(c *sim.Cluster) { c.Nodes()[0].Disk.Hang() }, 13 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				cluster := simulateKafkaCluster(t, seed)
				cluster.CreateTopic("t", 1)
				awaitFirstNodeLeads(cluster)
				c := converseSimulated(cluster, cluster.Nodes()[0])
				fault.inject(cluster)
				checkWaitsEnd(c, fault.noticed)
				checkRedirects(c)
				checkReferral(c.another())
				checkBootstrap(cluster, c.address)

				cluster.Net.Heal()
				cluster.Nodes()[0].Disk.Heal()
				awaitFirstNodeLeads(cluster)
				if got := errorNames(c.another().send(produceRequest("t", 0, batchOf("a").encode()))); got != "" {
					t.Errorf("Produce after the fault: %s", got)
				}
			})
		})
	}
}

// errorNames returns the distinct errors at all levels of a response.
func errorNames(response kmsg.Response) string {
	var names []string
	for _, rest := range strings.Split(fmt.Sprintf("%+v", response), "ErrorCode:")[1:] {
		var code int16
		if _, err := fmt.Sscanf(rest, "%d", &code); err == nil && code != 0 {
			names = append(names, errorName(code))
		}
	}
	return strings.Join(slices.Compact(names), " ")
}

// checkWaitsEnd sends requests that may wait for a minute. They have to fail within limit, after which it returns.
func checkWaitsEnd(c *conversation, limit time.Duration) {
	fetch, produce := fetchRequest("t", 0), produceRequest("t", 0, batchOf("a").encode())
	fetch.MinBytes, fetch.MaxWaitMillis, produce.TimeoutMillis = 1, 60_000, 60_000
	create := &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{topicToCreate("u", 1)}}
	waiting := map[kmsg.Request]*conversation{fetch: c.another(), produce: c.another(), create: c.another()}
	end := time.Now().Add(limit)
	for request, own := range waiting {
		request.SetVersion(c.versions[request.Key()])
		own.write(request)
	}
	for request, own := range waiting {
		if response, err := own.read(request); err != nil || errorNames(response) == "" || time.Now().After(end) {
			c.t.Errorf("waiting %s, %s after the limit: %+v, %v", kmsg.NameForKey(request.Key()), time.Since(end), response, err)
		}
	}
	time.Sleep(time.Until(end))
}

// checkRedirects checks that each kind of request fails at once, with an error that makes clients look elsewhere.
func checkRedirects(c *conversation) {
	for want, requests := range map[string][]kmsg.Request{
		"NOT_LEADER_FOR_PARTITION": {
			produceRequest("t", 0, batchOf("a").encode()), produceRequest("t", 0, batchOf("a").from(7, 0, 0).encode()),
			produceRequest("new", 0, batchOf("a").encode()),
			fetchRequest("t", 0), fetchRequest("t", 100), fetchRequest("new", 0), committedFetch("t", 0),
			listOffsetsRequest("t", 0, -1), listOffsetsRequest("t", 0, 1000),
			&kmsg.OffsetForLeaderEpochRequest{Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
				{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{}}},
			}},
			&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
				{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{}}},
			}},
		},
		"NOT_COORDINATOR": {
			&kmsg.JoinGroupRequest{Group: "g"}, &kmsg.SyncGroupRequest{Group: "g"}, &kmsg.HeartbeatRequest{Group: "g"},
			&kmsg.LeaveGroupRequest{Group: "g"}, &kmsg.ConsumerGroupHeartbeatRequest{Group: "g"},
			offsetFetchRequest("g", "t", 0), &kmsg.DescribeGroupsRequest{Groups: []string{"g"}},
			&kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}},
			}},
			&kmsg.InitProducerIDRequest{TransactionalID: new("p")}, &kmsg.EndTxnRequest{TransactionalID: "p"},
			&kmsg.AddOffsetsToTxnRequest{TransactionalID: "p", Group: "g"},
			&kmsg.AddPartitionsToTxnRequest{TransactionalID: "p", Topics: []kmsg.AddPartitionsToTxnRequestTopic{
				{Topic: "t", Partitions: []int32{0}},
			}},
			&kmsg.TxnOffsetCommitRequest{TransactionalID: "p", Group: "g", Topics: []kmsg.TxnOffsetCommitRequestTopic{
				{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}},
			}},
		},
		"NOT_CONTROLLER": {
			&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topicToCreate("new", 1)}},
			&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}},
			&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}},
		},
		"LEADER_NOT_AVAILABLE": {&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("new")}}}},
	} {
		for _, request := range requests {
			began := time.Now()
			if got := errorNames(c.another().send(request)); got != want || time.Since(began) > 100*time.Millisecond {
				c.t.Errorf("%T%+[1]v: %q after %s, want %s", request, got, time.Since(began), want)
			}
		}
	}
}

// checkReferral checks that the first node lists all brokers, claims no role, and then closes the connection.
func checkReferral(c *conversation) {
	m := c.send(&kmsg.MetadataRequest{}).(*kmsg.MetadataResponse)
	self, began := m.Brokers[0].NodeID, time.Now()
	roles := []int32{m.ControllerID, m.Topics[0].Partitions[0].Leader, c.findCoordinator("g").NodeID}
	if len(m.Brokers) != 3 || slices.Contains(roles, self) {
		c.t.Errorf("the brokers are %v, and controller, leader and coordinator %v", m.Brokers, roles)
	}
	if _, err := c.conn.Read(make([]byte, 1)); err != io.EOF || time.Since(began) > time.Second {
		c.t.Errorf("%v after %s, want a closed connection", err, time.Since(began))
	}
}

// checkBootstrap writes a record with a new client that knows only one address.
func checkBootstrap(cluster *sim.Cluster, address string) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	client := kafkaclient.New(cluster, cluster.NewClient("new"), kgo.SeedBrokers(address), kgo.DisableIdempotentWrite(),
		kgo.WithContext(ctx))
	cluster.Must(client.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
}

// TestKafkaAtLastNode: a node that has seen the others end keeps its connections, and offers its partitions.
func TestKafkaAtLastNode(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		cluster := simulateKafkaCluster(t, seed)
		cluster.CreateTopic("last", 3)
		nodes := cluster.Shuffled()
		c, request := converseSimulated(cluster, nodes[0]), &kmsg.MetadataRequest{Version: 4}
		sim.Kill(nodes[1:]...)
		for range 15 {
			time.Sleep(time.Second)
			c.write(request)
			response, err := c.read(request)
			cluster.Must(err)
			for _, p := range response.(*kmsg.MetadataResponse).Topics[0].Partitions {
				if p.Leader < 0 {
					t.Fatalf("partition %d has no leader", p.Partition)
				}
			}
		}
	})
}

// TestKafkaAtNodeThatStartsCutOff: the node never tells a client that it is the only broker.
func TestKafkaAtNodeThatStartsCutOff(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		cluster := simulateKafkaCluster(t, seed)
		n := cluster.Nodes()[0]
		cutFirstNode(cluster, true, true)
		sim.Kill(n)
		n.Start()
		cluster.Within(sim.ProgressLimit, "the node answers", func() error {
			return cluster.Admin.CallAt(n, "GET", "/ready", "").Err
		})
		c, request := converseSimulated(cluster, n), &kmsg.MetadataRequest{Version: 4}
		for range 6 {
			c.write(request)
			if response, err := c.read(request); err != io.EOF {
				t.Fatalf("got %+v and %v, want a closed connection", response, err)
			}
			time.Sleep(time.Second)
		}
	})
}
