package commands

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// processCluster is a cluster of processes that commands are run against.
type processCluster struct {
	*workspace
	port  int // the first of two for each node: raft and HTTP
	url   map[string]string
	list  string // --nodes of the first three
	nodes map[string]*nodetest.Node
}

// begin starts a node, and returns a function that waits until it is ready.
func (m *processCluster) begin(t *testing.T, id string, args ...string) (wait func()) {
	t.Helper()
	_, port, _ := strings.Cut(strings.TrimPrefix(m.url[id], "http://"), ":")
	c := launch(t, filepath.Join(m.dir, id), append([]string{"--node-id", id, "--port", port}, args...)...)
	m.nodes[id] = c
	return func() { c.Ready(t) }
}

// startCluster starts a, b and c.
func startCluster(t *testing.T) *processCluster {
	t.Helper()
	m := &processCluster{
		workspace: &workspace{dir: t.TempDir()}, port: testenv.Ports(t, 8), url: make(map[string]string), nodes: make(map[string]*nodetest.Node),
	}
	var list []string
	for i, id := range []string{"a", "b", "c", "d"} {
		m.url[id] = fmt.Sprintf("http://127.0.0.1:%d", m.port+2*i+1)
		list = append(list, fmt.Sprintf("%s:127.0.0.1:%d:1:%d", id, m.port+2*i, m.port+2*i+1))
	}
	m.list = strings.Join(list[:3], ",")
	m.env = append(os.Environ(), "LEAT_SERVER="+m.url["a"], "LEAT_TOKEN=", "LEAT_TOKENS=", "RF_BEARER_TOKENS=", "HOME="+t.TempDir(),
		"PATH="+pathDir(t, nodetest.Tested)+string(os.PathListSeparator)+os.Getenv("PATH"))
	var waits []func()
	for _, id := range []string{"a", "b", "c"} {
		waits = append(waits, m.begin(t, id, "--nodes", m.list))
	}
	for _, wait := range waits {
		wait()
	}
	return m
}

// example runs the example of a command with the addresses of this cluster.
func (m *processCluster) example(t *testing.T, path string) {
	t.Helper()
	addresses := strings.NewReplacer("10.0.0.4:7001", fmt.Sprintf("127.0.0.1:%d", m.port+6), "http://10.0.0.4:1109", m.url["d"])
	m.runExample(t, addresses.Replace(strings.Join(examplesOf(t, path), "\n")))
}

// await waits until the cluster has the members in want, each as "ID/REPLICA STATE".
func (m *processCluster) await(t *testing.T, want string) {
	t.Helper()
	testenv.Succeeds(t, "the members are "+want, func() error {
		var all struct {
			Members []struct {
				ID, State string
				ReplicaID uint64 `json:"replica_id"`
			}
		}
		body, err := nodetest.Dial(t, m.url["a"]).Get(t.Context(), "/cluster/members", nil)
		if err != nil || json.Unmarshal(body, &all) != nil {
			return err
		}
		var got []string
		for _, m := range all.Members {
			got = append(got, fmt.Sprintf("%s/%d %s", m.ID, m.ReplicaID, m.State))
		}
		if text := strings.Join(got, " "); text != want {
			return errors.New(text)
		}
		return nil
	})
}

// ended waits until a node exits by itself, and checks that it has exitConflict and has logged why.
func (m *processCluster) ended(t *testing.T, id, why string) {
	t.Helper()
	c := m.nodes[id]
	<-c.Exited
	if code := c.Cmd.ProcessState.ExitCode(); code != exitConflict || !strings.Contains(c.Logs.String(), why) {
		t.Errorf("%s ends with %d:\n%s", id, code, c.Logs)
	}
}

// TestMembersByCommand runs the help examples of "leat cluster members" on three nodes. A fourth node is added, started
// with --join, restarted without it, and removed.
func TestMembersByCommand(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	m.example(t, "leat cluster members add")
	m.await(t, "a/1 voting b/2 voting c/3 voting d/4 joining")
	m.begin(t, "d", "--join", m.url["b"])()
	m.await(t, "a/1 voting b/2 voting c/3 voting d/4 voting")
	m.example(t, "leat cluster members add")
	m.example(t, "leat cluster balance")
	if code, _ := m.nodes["d"].Terminate(t); code != 0 {
		t.Errorf("d ends with %d:\n%s", code, m.nodes["d"].Logs)
	}
	m.begin(t, "d")()
	m.example(t, "leat cluster members list")
	m.example(t, "leat cluster members remove")
	m.ended(t, "d", "was removed from the cluster")
	m.await(t, "a/1 voting b/2 voting c/3 voting")
}

// TestRejoinByCommand checks that a node without its data directory refuses to start and suggests "leat cluster
// rejoin". After that command, it has the records again.
func TestRejoinByCommand(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	c := nodetest.Dial(t, m.url["a"])
	c.MustPost(t, "/broker/topics", map[string]any{"name": "orders", "partitions": 1})
	c.MustPost(t, "/broker/topics/orders/produce?partition=0", "first")
	m.nodes["b"].Kill()
	if err := os.RemoveAll(filepath.Join(m.dir, "b")); err != nil {
		t.Fatal(err)
	}
	m.begin(t, "b", "--nodes", m.list)
	m.ended(t, "b", "leat cluster rejoin")
	rejoin := "leat cluster rejoin --node-id b --data-dir ./b --server " + m.url["a"]
	// The directory of another node, or one in use, is not touched, and neither is the cluster.
	for name, content := range map[string]string{
		"other": `{"format":2,"node":"00","replica_id":3,"raft_address":"c"}`, "lone": `{"format":1,"node":"00","replica_id":1}`,
	} {
		if err := os.Mkdir(filepath.Join(m.dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(m.dir, name, "identity.json"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for dir, want := range map[string]string{
		"./c": "uses the data directory", "./other": `belongs to node "c", not to "b"`, "./lone": "belongs to a standalone node",
	} {
		out := m.sh(t, strings.Replace(rejoin, "./b", dir, 1))
		if !strings.Contains(out, "[exit 4]") || !strings.Contains(out, want) {
			t.Errorf("rejoin with %s: %s", dir, out)
		}
	}
	m.await(t, "a/1 voting b/2 voting c/3 voting")
	testenv.Succeeds(t, "the rejoin is let go on", func() error {
		if out := m.sh(t, rejoin); strings.Contains(out, "[exit") {
			return errors.New(out)
		}
		return nil
	})
	m.begin(t, "b", "--nodes", m.list)()
	m.await(t, "a/1 voting c/3 voting b/4 voting")
	body, err := nodetest.Dial(t, m.url["b"]).Call(t.Context(), client.Request{Method: http.MethodGet, Path: "/broker/consume/orders/g/0"})
	if err != nil || !strings.Contains(string(body), "first") {
		t.Errorf("b has %s, %v", body, err)
	}
	if out := m.sh(t, rejoin); !strings.Contains(out, "[exit 4]") {
		t.Errorf("rejoin of a node that runs: %s", out)
	}
}
