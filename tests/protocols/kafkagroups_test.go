package protocols

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/sim"
)

// startKafkaCluster starts three nodes that serve Kafka's protocol. The first one that runs is the preferred leader.
func startKafkaCluster(t *testing.T) []*kafkaNode {
	t.Helper()
	return startKafkaNodes(t, [3]int{3, 2, 1})
}

// startKafkaNodes is startKafkaCluster with the priorities of the nodes. Those with the highest one share the shards.
func startKafkaNodes(t *testing.T, priorities [3]int) (nodes []*kafkaNode) {
	t.Helper()
	port, dir := testenv.Ports(t, 9), t.TempDir()
	var list []string
	for i := range 3 {
		list = append(list, fmt.Sprintf("n%d:127.0.0.1:%d:%d:%d", i, port+3*i, priorities[i], port+3*i+1))
	}
	for i := range 3 {
		id, kafka := fmt.Sprint("n", i), port+3*i+2
		nodes = append(nodes, &kafkaNode{launch(t, filepath.Join(dir, id), "--node-id", id, "--nodes", strings.Join(list, ","),
			"--port", strconv.Itoa(port+3*i+1), "--kafka-port", strconv.Itoa(kafka)), kafka})
	}
	for _, n := range nodes {
		n.URL = n.Ready(t)
	}
	return nodes
}

// simulateKafkaCluster is startKafkaCluster within sim.Test.
func simulateKafkaCluster(t *testing.T, seed uint64, configure ...func(*server.Settings)) *sim.Cluster {
	cluster := sim.New(t, seed, 3, configure...)
	var list []string
	for i, n := range cluster.Nodes() {
		list = append(list, fmt.Sprintf("%s:%s:%d:%d", n.ID, n.Address(sim.RaftPort), 3-i, sim.HTTPPort))
	}
	for _, n := range cluster.Nodes() {
		n.Settings.Nodes = strings.Join(list, ",")
		n.Start()
	}
	cluster.AwaitReady()
	awaitFirstNodeLeads(cluster) // a request that meets a transfer of the leadership is refused
	return cluster
}

// awaitCoordinator returns a connection to a node once that coordinates the group "g".
func awaitCoordinator(cluster *sim.Cluster, n *sim.Node) *conversation {
	c := converseSimulated(cluster, n)
	c.awaitGroups("g")
	return c
}

// again repeats a call while its answer asks a client to do so, and returns the last answer.
func again(t *testing.T, call func() string) (answer string) {
	t.Helper()
	testenv.Eventually(t, "the coordinator is available", func() bool {
		answer = call()
		return !strings.Contains(answer, "COORDINATOR")
	})
	return answer
}

// checkTakeOver has the coordinator of a group with two members replaced, and checks that they continue as they were.
// replace returns a connection to the new one.
func checkTakeOver(c *conversation, replace func() *conversation) (a *wireMember) {
	t := c.t
	t.Helper()
	a, b := c.member("g", "", "t"), c.member("g", "static", "t").subscribe("t", 1)
	settleGroup(a, b)
	again(t, func() string { return a.commit("t", 0, 5, "text") })
	again(t, func() string { return a.commit("t", 1, -2, "") })
	before := c.groupState("g")
	c = replace()
	a.conversation, b.conversation = c.another(), c.another()
	restarted := c.member("g", "static", "t")
	for _, step := range []struct {
		what string
		call func() string
		want string
	}{
		{"the group", func() string { return c.groupState("g") }, before},
		{"heartbeat", a.heartbeat, "NONE"},
		{"offsets", func() string { return c.offsets("g", "") }, `NONE [0=5"text" 1=-2""]`},
		{"commit", func() string { return b.commit("t", 1, 6, "") }, "NONE"},
		{"restart of the static member", restarted.join, `NONE 2 "consumer" "cooperative-sticky" leader=false skip=false members=0`},
		{"its share", func() string { return restarted.sync() + " " + restarted.share }, "NONE second"},
		{"commit of its old process", func() string { return b.commit("t", 1, 1, "") }, "FENCED_INSTANCE_ID"},
		{"heartbeat after that", a.heartbeat, "NONE"},
		{"leave", restarted.leave, "NONE"},
	} {
		if got := again(t, step.call); got != step.want {
			t.Errorf("%s: %s, want %s", step.what, got, step.want)
		}
	}
	return a
}

// TestKafkaGroupRestart: a group continues after a restart of its node, and can be deleted after another one.
func TestKafkaGroupRestart(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	n := startKafka(t, dir, 0)
	c := converse(t, n.address())
	c.topic("t", 2)
	restart := func() *conversation {
		n.Kill()
		n = startKafka(t, dir, n.port)
		return c.another()
	}
	checkTakeOver(c, restart).leave()
	c = restart()
	if got, want := c.groupState("g")+" "+c.deleteGroup("g"), `NONE Empty "consumer" "" [] NONE`; got != want {
		t.Errorf("after the members have left: %s, want %s", got, want)
	}
}

// TestKafkaGroupFailover: a group continues when its coordinator is killed. When a second node of three is killed, each
// call soon gets a code after which clients try again.
func TestKafkaGroupFailover(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		cluster := simulateKafkaCluster(t, seed)
		cluster.CreateTopic("t", 2)
		nodes := cluster.Nodes()
		m := checkTakeOver(awaitCoordinator(cluster, nodes[0]), func() *conversation {
			sim.Kill(nodes[0])
			return awaitCoordinator(cluster, nodes[1])
		})
		sim.Kill(nodes[2])
		checkWithoutMajority(t, m)
	})
}

func checkWithoutMajority(t *testing.T, m *wireMember) {
	var calls sync.WaitGroup
	for name, call := range map[string]func(m *wireMember) string{
		"OffsetCommit": func(m *wireMember) string { return m.commit("t", 0, 7, "") },
		"OffsetFetch":  func(m *wireMember) string { return m.offsets("g", "t", 0) },
		"JoinGroup":    (*wireMember).join,
	} {
		own := *m
		own.conversation = m.another()
		calls.Go(func() {
			start := time.Now()
			if got := call(&own); !strings.Contains(got, "COORDINATOR") || time.Since(start) > 20*time.Second {
				t.Errorf("%s without a majority: %s after %s", name, got, time.Since(start))
			}
		})
	}
	calls.Wait()
	testenv.Eventually(t, "no node is named as the coordinator", func() bool {
		return errorName(m.findCoordinator("g").ErrorCode) == "COORDINATOR_NOT_AVAILABLE"
	})
}
