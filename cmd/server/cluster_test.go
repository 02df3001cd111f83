package server

import (
	"leat/cmd/config"
	"strings"
	"testing"
)

func TestMembers(t *testing.T) {
	t.Parallel()
	got, err := ParseNodes("a:10.0.0.1:7000:3,b:[::1]:7001:2:1109")
	if err != nil || len(got) != 2 || got[0] != (ClusterNode{ID: "a", Host: "10.0.0.1", RaftPort: 7000, priority: 3}) ||
		got[1] != (ClusterNode{ID: "b", Host: "::1", RaftPort: 7001, HTTPPort: 1109, priority: 2}) {
		t.Errorf("%+v, %v", got, err)
	}
	for _, text := range []string{"a", "a:h", "a:h:7000", "a:h:0:1", "a:h:65536:1", "a:h:x:1", "a:h:7000:-1", "a:h:7000:1:0", "a:h:7000:1:2:3",
		":h:7000:1", "a::7000:1", "a:[::1:7000:1", "a:h:7000:1,a:i:7000:1", "a:h:7000:1,b:h:7000:1", "a:h:7000:1,"} {
		if got, err := ParseNodes(text); err == nil {
			t.Errorf("%q gives %+v", text, got)
		}
	}
}

// TestReplicationOnOneNode: what one node can do it does, what it cannot is refused,
// TestReplicationOnOneNode nothing is ignored in silence.
func TestReplicationOnOneNode(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		r      Replication
		env    map[string]string
		nodeID string
		rocket bool
		warns  string // part of the only warning
		ok     bool
	}{
		"nothing":        {ok: true},
		"named":          {r: Replication{NodeID: "n1"}, nodeID: "n1", ok: true},
		"bad name":       {r: Replication{NodeID: "n 1"}},
		"alone":          {r: Replication{Nodes: "a:h:7000:1"}, env: map[string]string{config.HAEnabled: "1"}, nodeID: "a", warns: "nothing is replicated", ok: true},
		"not this":       {r: Replication{NodeID: "b", Nodes: "a:h:7000:1"}},
		"enabled only":   {env: map[string]string{config.HAEnabled: "1"}},
		"three unnamed":  {r: Replication{Nodes: "a:::1:1,b:h:2:1,c:h:3:1"}},
		"three":          {r: Replication{NodeID: "a", Nodes: "a:127.0.0.1:1:1,b:h:2:1,c:h:3:1"}, nodeID: "a", ok: true},
		"none of three":  {r: Replication{NodeID: "d", Nodes: "a:127.0.0.1:1:1,b:h:2:1,c:h:3:1"}},
		"nameless":       {r: Replication{Nodes: "a:127.0.0.1:1:1,b:h:2:1,c:h:3:1"}},
		"off loopback":   {r: Replication{NodeID: "b", Nodes: "a:127.0.0.1:1:1,b:h:2:1,c:h:3:1"}},
		"two replicas":   {r: Replication{Replicas: 2}},
		"insecure":       {r: Replication{NodeID: "b", InsecureRaft: true, Nodes: "a:127.0.0.1:1:1,b:h:2:1,c:h:3:1"}, nodeID: "b", ok: true},
		"two":            {r: Replication{NodeID: "a", Nodes: "a:localhost:1:1,b:h:2:1"}, nodeID: "a", warns: "an odd number", ok: true},
		"eight":          {r: Replication{NodeID: "a", Nodes: "a:localhost:1:1,b:h:2:1,c:h:3:1,d:h:4:1,e:h:5:1,f:h:6:1,g:h:7:1,i:h:8:1"}, nodeID: "a", warns: "an odd number", ok: true},
		"no files":       {r: Replication{NodeID: "a", RaftTLS: raftTLS{On: true}, Nodes: "a:localhost:1:1,b:h:2:1,c:h:3:1"}},
		"both":           {r: Replication{NodeID: "a", InsecureRaft: true, RaftTLS: raftTLS{On: true}, Nodes: "a:localhost:1:1,b:h:2:1,c:h:3:1"}},
		"files, not on":  {r: Replication{NodeID: "a", RaftTLS: raftTLS{CA: "x"}, Nodes: "a:localhost:1:1,b:h:2:1,c:h:3:1"}, nodeID: "a", warns: "not encrypted", ok: true},
		"secure alone":   {r: Replication{RaftTLS: raftTLS{On: true}}, warns: "HTTP is not encrypted", ok: true},
		"all of three":   {r: Replication{NodeID: "a", WriteConcern: "3", Nodes: "a:localhost:1:1,b:h:2:1,c:h:3:1"}, nodeID: "a", ok: true},
		"four of three":  {r: Replication{NodeID: "a", WriteConcern: "4", Nodes: "a:localhost:1:1,b:h:2:1,c:h:3:1"}},
		"async":          {r: Replication{WriteConcern: "async"}, rocket: true, warns: "a crash may lose", ok: true},
		"one":            {r: Replication{WriteConcern: "1"}, rocket: true, warns: "a crash may lose", ok: true},
		"two of one":     {r: Replication{WriteConcern: "2"}, warns: "there is one node", ok: true},
		"all":            {r: Replication{WriteConcern: "sync-all"}, ok: true},
		"zero":           {r: Replication{WriteConcern: "0"}},
		"off":            {env: map[string]string{"RF_HA_TLS": "1", config.HAEnabled: "false"}, warns: "RF_HA_TLS is set", ok: true},
		"off and worker": {env: map[string]string{"RF_HA_DEDICATED_WORKER": "1"}, warns: "RF_HA_DEDICATED_WORKER", ok: true},
	} {
		warnings, err := c.r.check(func(name string) string { return c.env[name] })
		if (err == nil) != c.ok || c.r.rocket != c.rocket || c.ok && c.r.NodeID != c.nodeID {
			t.Errorf("%s: %+v, %v", name, c.r, err)
		}
		if (c.warns != "") != (len(warnings) == 1) || c.warns != "" && !strings.Contains(warnings[0], c.warns) {
			t.Errorf("%s: warnings %q", name, warnings)
		}
	}
}

func TestWriteConcernOfNodes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text               string
		nodes              int
		rocket, everywhere bool
		warns              bool
	}{
		{"sync-majority", 3, false, false, false},
		{"sync-all", 3, false, true, false},
		{"sync-all", 1, false, false, false},
		{"2", 3, false, false, false},
		{"3", 3, false, true, false},
		{"2", 5, false, false, false},
		{"3", 5, false, false, false},
		{"4", 5, false, true, true},
		{"5", 5, false, true, false},
		{"1", 3, true, false, true},
	} {
		r := Replication{WriteConcern: c.text}
		warnings, err := r.parseWriteConcern(c.nodes)
		if err != nil || r.rocket != c.rocket || r.everywhere != c.everywhere || (len(warnings) > 0) != c.warns {
			t.Errorf("%s of %d: %+v, %q, %v", c.text, c.nodes, r, warnings, err)
		}
	}
}
