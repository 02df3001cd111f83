package protocols

import (
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/sim"
)

// TestKafkaClientJavaAtCutOffNode cuts off the leader of all shards, which is the only node that the clients were given.
// Further clients start during the fault. The nodes have the network of the simulation, but run in real time.
func TestKafkaClientJavaAtCutOffNode(t *testing.T) {
	const clientsPerLine = 4
	clients := downloadKafkaClients(t, "kafka", maven("java"))
	cluster := startBridgedCluster(t)
	cluster.CreateTopic("t", 3)
	awaitFirstNodeLeads(cluster)

	ctx, cancel := context.WithTimeout(t.Context(), 3*testenv.Patience)
	java := exec.CommandContext(ctx, "java", append(jvm(256, "jars"), "Failover.java")...)
	java.Dir, java.Stderr = filepath.Join(clients.dir, "java"), t.Output()
	in, _ := java.StdinPipe() // Start fails too if there are no descriptors
	out, _ := java.StdoutPipe()
	defer func() {
		cancel()
		_ = java.Wait()
	}()
	if err := java.Start(); err != nil {
		t.Fatal(err)
	}
	address := cluster.Nodes()[0].Settings.Kafka.Address
	fmt.Fprintln(in, "old-", address)
	awaitSteps(t, out, clientsPerLine)
	cutFirstNode(cluster, true, true)
	t.Log("after the cut:", awaitSteps(t, out, clientsPerLine))
	fmt.Fprintln(in, "new-", address)
	t.Log("after the start of new clients:", awaitSteps(t, out, 2*clientsPerLine))
}

// awaitSteps reads the output of Failover.java until count clients have begun and completed a step. It returns how long
// each has taken.
func awaitSteps(t *testing.T, out io.Reader, count int) map[string]time.Duration {
	t.Helper()
	since, took := time.Now(), make(map[string]time.Duration)
	for len(took) < count {
		var name string
		var beganMs int64
		if _, err := fmt.Fscanln(out, &name, &beganMs); err != nil {
			t.Fatalf("of %d clients only %v have made progress: %v", count, took, err)
		}
		if _, done := took[name]; !done && beganMs > since.UnixMilli() {
			took[name] = time.Since(since).Round(100 * time.Millisecond)
		}
	}
	return took
}

// startBridgedCluster is like simulateKafkaCluster in real time. Each node announces a real port that leads to it.
func startBridgedCluster(t *testing.T) *sim.Cluster {
	var listeners []net.Listener
	cluster := simulateKafkaCluster(t, 1, func(s *server.Settings) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners, s.Kafka.Address = append(listeners, l), l.Addr().String()
	})
	var bridges sync.WaitGroup
	t.Cleanup(bridges.Wait)
	for i, n := range cluster.Nodes() {
		bridges.Go(func() {
			bridge(listeners[i], func() (net.Conn, error) {
				return cluster.Admin.Host.DialContext(t.Context(), "tcp", n.Address(sim.KafkaPort))
			})
		})
		t.Cleanup(func() {
			_ = listeners[i].Close()
			n.Stop()
		})
	}
	return cluster
}

// bridge joins each connection of a listener with one from dial, until the listener and all connections are closed.
func bridge(l net.Listener, dial func() (net.Conn, error)) {
	var copies sync.WaitGroup
	defer copies.Wait()
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	for {
		outer, err := l.Accept()
		if err != nil {
			return
		}
		inner, err := dial()
		if err != nil {
			_ = outer.Close()
			continue
		}
		copies.Go(func() { forward(inner, outer) })
		copies.Go(func() { forward(outer, inner) })
	}
}
