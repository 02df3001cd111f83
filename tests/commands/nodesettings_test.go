package commands

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestJoinedDirectory checks the errors of a node that has joined a cluster and is started with the wrong --node-id or
// --nodes.
func TestJoinedDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	identity := `{"format":3,"node":"00","replica_id":4,"raft_address":"d","data_shards":1,"cluster":"00",
		"roster":{"format":1,"next":5,"members":[{"id":"a","replica_id":1,"raft_address":"127.0.0.1:7001","state":"voting"},
		{"id":"d","replica_id":4,"raft_address":"127.0.0.1:7004","state":"voting"}]}}`
	if err := os.WriteFile(filepath.Join(dir, "identity.json"), []byte(identity), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		exit int
		want string
	}{
		{[]string{"--node-id", "a"}, exitConflict, `belongs to node "d", not to "a"`},
		{[]string{"--nodes", "a:127.0.0.1:7001:1,b:127.0.0.1:7002:1"}, exitUsage, `this node is "d", and --nodes names a, b: correct the list or --node-id; a node that was added needs no list`},
	} {
		out := leat(t, "", nil, append([]string{"serve", "--port", "0", "--data-dir", dir}, c.args...)...)
		if out.exit != c.exit || !strings.Contains(out.err, c.want) {
			t.Errorf("%q: %+v", c.args, out)
		}
	}
}

// TestWriteConcernOfTheEnvironment checks that a single node with the settings of a cluster reports its name, and
// acknowledges writes according to --write-concern.
func TestWriteConcernOfTheEnvironment(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, c := range []struct {
		args []string
		mode string
	}{
		{nil, "sealed"},
		{[]string{"--write-concern", "1"}, "rocket"},
		{[]string{"--write-concern", "2"}, "sealed"},
	} {
		server := start(t, t.TempDir(), append(c.args, "--node-id", "n1", "--nodes", "n1:127.0.0.1:7000:1", "--url", "http://leat.example:1109")...)
		client := nodetest.Dial(t, server.URL)
		client.MustPost(t, "/broker/topics", map[string]any{"name": "t", "partitions": 1})
		var done struct {
			Mode    string
			Durable bool
		}
		if err := json.Unmarshal(client.MustPost(t, "/broker/topics/t/produce", "x"), &done); err != nil ||
			done.Mode != c.mode || done.Durable != (c.mode == "sealed") {
			t.Errorf("%q: %+v, %v", c.args, done, err)
		}
		want := map[string]string{"sealed": "t/0 at offset 1\n", "rocket": "t/0, queued: not durable yet\n"}[c.mode]
		if got := leat(t, "", nil, "produce", "t", "y", "--server", server.URL); got.out != want {
			t.Errorf("%q: %q, not %q; %s", c.args, got.out, want, got.err)
		}
		body, err := client.Get(t.Context(), "/metrics_ha", nil)
		if err != nil || !strings.Contains(string(body), `"node_id":"n1"`) || !strings.Contains(string(body), `"leader_url":"http://leat.example:1109"`) {
			t.Errorf("%s, %v", body, err)
		}
	}
}
