package membership

import (
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/log"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantCode(t *testing.T, err error, kind fault.Kind, code string) {
	t.Helper()
	if f := fault.As(err); f == nil || f.Kind != kind || f.Code != code {
		t.Fatalf("%v is no %v %q", err, kind, code)
	}
}

func nodes(ids ...string) (all []Node) {
	for _, id := range ids {
		all = append(all, Node{ID: id, RaftAddress: id + ":7001"})
	}
	return all
}

// settingsOf are those of node a of three, with a new directory.
func settingsOf(t *testing.T) *Settings {
	t.Helper()
	return &Settings{Dir: t.TempDir(), FS: log.OS(), NodeID: "a", Nodes: nodes("a", "b", "c"), DataShards: 3}
}

// TestListFormat: the document is as docs/internals/formats/members.md has it.
func TestListFormat(t *testing.T) {
	t.Parallel()
	const golden = `{"format":1,"next_replica_id":6,"members":[{"id":"a","replica_id":1,"raft_address":"10.0.0.1:7001","url":"http://10.0.0.1:1109","priority":1,"state":"voting"},{"id":"d","replica_id":5,"raft_address":"10.0.0.4:7001","priority":0,"state":"joining"}],"removed":[{"id":"b","replica_id":2}]}`
	l := List{Format: 1, NextReplicaID: 6, Members: []Member{
		{ID: "a", ReplicaID: 1, RaftAddress: "10.0.0.1:7001", URL: "http://10.0.0.1:1109", Priority: 1, State: Voting},
		{ID: "d", ReplicaID: 5, RaftAddress: "10.0.0.4:7001", State: Joining},
	}, Removed: []Replica{{ID: "b", ReplicaID: 2}}}
	got, err := json.Marshal(&l)
	if err != nil || string(got) != golden {
		t.Errorf("%s, %v", got, err)
	}
	doc, err := os.ReadFile("../../docs/internals/formats/members.md")
	if err != nil || !strings.Contains(string(doc), golden) {
		t.Errorf("docs/internals/formats/members.md has another example: %v", err)
	}
	if again, err := DecodeList([]byte(golden)); err != nil || !reflect.DeepEqual(again, l) {
		t.Errorf("%+v, %v", again, err)
	}
	grown := l.Clone()
	for range 2 {
		grown.AddShard([]Replica{{ID: "a", ReplicaID: 1}})
	}
	got, err = json.Marshal(&grown)
	one := `{"replicas":[{"id":"a","replica_id":1}],"filling":true}`
	shards := `"shards":[` + one + `,` + one + `]}`
	if err != nil || !strings.HasPrefix(string(got), `{"format":2,`) || !strings.HasSuffix(string(got), shards) {
		t.Errorf("%s, %v", got, err)
	}
	if again, err := DecodeList(got); err != nil || !reflect.DeepEqual(again, grown) {
		t.Errorf("%+v, %v", again, err)
	}
	_, err = DecodeList([]byte(`{"format":4}`))
	wantCode(t, err, fault.Unsupported, "unknown_format")
}

// peersGolden is peers.json of a node that knows two others.
const peersGolden = "{\n  \"b\": \"4a1f6c02d95e7b38\",\n  \"d/5\": \"90c3e1a7f4b62d15\",\n  \"/sum\": \"05d3e9e1\"\n}\n"

// admissionWith is that of node a with a peers.json.
func admissionWith(t *testing.T, peers string) (*Admission, error) {
	t.Helper()
	s := settingsOf(t)
	must(t, os.WriteFile(s.file(peersName), []byte(peers), 0o600))
	return NewAdmission(s, Number(s.Nodes), slog.New(slog.DiscardHandler), func(error) {})
}

// TestPeersFormat: peers.json is as docs/internals/formats/members.md has it. One without a checksum, of an older
// version, is read, and has one as soon as it is written again.
func TestPeersFormat(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile("../../docs/internals/formats/members.md")
	if err != nil || !strings.Contains(string(doc), peersGolden) {
		t.Errorf("docs/internals/formats/members.md has another example: %v", err)
	}
	older := strings.Replace(peersGolden, ",\n  \"/sum\": \"05d3e9e1\"", "", 1)
	for _, peers := range []string{peersGolden, older} {
		a, err := admissionWith(t, peers)
		must(t, err)
		wantCode(t, a.Greet(peer.Hello{Node: "b", Replica: 2, Incarnation: "other"}, false), fault.Conflict, "identity_lost")
		must(t, a.Greet(peer.Hello{Node: "c", Replica: 3, Incarnation: "90c3e1a7f4b62d15"}, false))
		content, err := os.ReadFile(a.settings.file(peersName))
		if err != nil || !strings.Contains(string(content), peersSumKey) {
			t.Errorf("%s, %v", content, err)
		}
		again, err := admissionWith(t, string(content))
		want := map[string]string{"b": "4a1f6c02d95e7b38", "c": "90c3e1a7f4b62d15", "d/5": "90c3e1a7f4b62d15"}
		if err != nil || !maps.Equal(again.incarnations, want) {
			t.Errorf("%v", err)
		}
	}
}

// TestDamagedPeers: whichever bit of peers.json changes, the file is refused, or says the same of every node.
func TestDamagedPeers(t *testing.T) {
	t.Parallel()
	for bit := range 8 * len(peersGolden) {
		damaged := []byte(peersGolden)
		damaged[bit/8] ^= 1 << (bit % 8)
		a, err := admissionWith(t, string(damaged))
		switch {
		case err != nil:
			wantCode(t, err, fault.Corrupt, "corrupt")
		case a.incarnations["b"] != "4a1f6c02d95e7b38" || a.incarnations["d/5"] != "90c3e1a7f4b62d15" || a.incarnations["c"] != "":
			t.Fatalf("with bit %d changed it is read as %v", bit, a.incarnations)
		}
	}
}

// TestIdentityFormat: identity.json has the names that every version reads, and a checksum.
func TestIdentityFormat(t *testing.T) {
	t.Parallel()
	const golden = "{\n  \"format\": 2,\n  \"node\": \"4a1f6c02d95e7b38\",\n  \"replica_id\": 1,\n  \"raft_address\": \"a\",\n  \"data_shards\": 3,\n" +
		"  \"hostname\": \"h\",\n  \"begun\": true,\n  \"cluster\": \"c\",\n  \"members\": [\n    {\n      \"id\": \"a\",\n      \"replica_id\": 1\n    }\n  ],\n" +
		"  \"roster\": {\n    \"format\": 1,\n    \"next_replica_id\": 2,\n    \"members\": null\n  },\n  \"sum\": \"72894fe3\"\n}\n"
	s := settingsOf(t)
	must(t, Identity{
		Format: founderFormat, Incarnation: "4a1f6c02d95e7b38", ReplicaID: 1, RaftAddress: "a", DataShards: 3, Hostname: "h", HasRaftLog: true,
		Cluster: "c", Founders: []Replica{{ID: "a", ReplicaID: 1}}, Last: &List{Format: 1, NextReplicaID: 2},
	}.Save(s))
	if got, err := os.ReadFile(s.file(identityName)); err != nil || string(got) != golden {
		t.Errorf("%s, %v", got, err)
	}
}

// TestOtherDirectory: a directory is good for the node and the cluster that it was made for.
func TestOtherDirectory(t *testing.T) {
	t.Parallel()
	members, other := nodes("a", "b", "c"), nodes("a", "b", "d")
	single, clustered := t.TempDir(), t.TempDir()
	for _, s := range []*Settings{{Dir: single, FS: log.OS()}, {Dir: clustered, FS: log.OS(), NodeID: "a", Nodes: members}} {
		id, isNew, err := Load(s)
		if err != nil || !isNew || id.Save(s) != nil {
			t.Fatalf("%+v, %t, %v", id, isNew, err)
		}
	}
	reversed := slices.Clone(members)
	slices.Reverse(reversed)
	for name, c := range map[string]struct {
		settings Settings
		code     string
	}{
		"the same":        {Settings{Dir: clustered, NodeID: "a", Nodes: members}, ""},
		"in other order":  {Settings{Dir: clustered, NodeID: "a", Nodes: reversed}, ""},
		"another node":    {Settings{Dir: clustered, NodeID: "b", Nodes: members}, "other_node"},
		"other members":   {Settings{Dir: clustered, NodeID: "a", Nodes: other}, "other_members"},
		"alone":           {Settings{Dir: clustered}, "other_node"},
		"no longer alone": {Settings{Dir: single, NodeID: "a", Nodes: members}, "other_node"},
		"still alone":     {Settings{Dir: single}, ""},
	} {
		c.settings.FS = log.OS()
		_, _, err := Load(&c.settings)
		if got := fault.As(err); (got == nil) != (c.code == "") || got != nil && got.Code != c.code {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestExamine: damage of identity.json and peers.json is found without a start.
func TestExamine(t *testing.T) {
	t.Parallel()
	s := settingsOf(t)
	id, _, err := Load(s)
	must(t, errors.Join(err, id.Save(s), os.WriteFile(s.file(peersName), []byte(peersGolden), 0o600)))
	if node, err := Examine(s.FS, s.Dir); err != nil || node != "a" {
		t.Errorf("%q, %v", node, err)
	}
	must(t, os.WriteFile(s.file(identityName), []byte("damaged"), 0o600))
	if node, err := Examine(s.FS, s.Dir); err != nil || node != "a" {
		t.Errorf("with a copy of what is damaged: %q, %v", node, err)
	}
	must(t, errors.Join(id.Save(s), os.Remove(s.file(identityName)+".copy")))
	for name, change := range map[string][2]string{
		s.file(identityName): {`"replica_id": 1`, `"replica_id": 3`},
		s.file(peersName):    {`"b": "4a`, `"b": "5a`},
	} {
		whole, err := os.ReadFile(name)
		must(t, err)
		must(t, os.WriteFile(name, []byte(strings.Replace(string(whole), change[0], change[1], 1)), 0o600))
		_, err = Examine(s.FS, s.Dir)
		wantCode(t, err, fault.Corrupt, "corrupt")
		if !strings.Contains(err.Error(), name) {
			t.Errorf("%v does not name %s", err, name)
		}
		must(t, os.WriteFile(name, whole, 0o600))
	}
}

// TestRejoinAfterDivergence: a directory that was marked as diverged is refused until the node has rejoined, which
// keeps the old files aside.
func TestRejoinAfterDivergence(t *testing.T) {
	t.Parallel()
	s := settingsOf(t)
	id, _, err := Load(s)
	must(t, errors.Join(err, id.Save(s), MarkDiverged(s, "a reason")))
	_, err = Examine(s.FS, s.Dir)
	wantCode(t, err, fault.Corrupt, "diverged")
	invitation := &Invitation{Cluster: id.Cluster, DataShards: 3, Members: []Member{{ID: "a", ReplicaID: 4, State: Joining}}}
	aside, err := Rejoin(s.FS, s.Dir, "a", invitation)
	must(t, errors.Join(err, CheckDiverged(s)))
	if kept, err := os.ReadFile(filepath.Join(aside, divergedName)); err != nil || string(kept) != "a reason\n" {
		t.Errorf("%q, %v", kept, err)
	}
	if !IsFresh(s.FS, s.Dir, invitation, "a") {
		t.Error("the directory is not that of the new member")
	}
}

// TestManyFounders: a cluster begins with few enough nodes that all can vote. Once it exists, the list may have more.
func TestManyFounders(t *testing.T) {
	t.Parallel()
	s := settingsOf(t)
	s.Nodes = nodes("a", "b", "c", "d", "e", "f", "g", "h")
	_, _, err := Load(s)
	wantCode(t, err, fault.Invalid, "too_many_members")
}

// TestRejoinAfterRemoval: a node that rejoins starts with its old list of nodes, although one of them has been removed.
// Once it has the cluster's list, it refuses unknown names again.
func TestRejoinAfterRemoval(t *testing.T) {
	t.Parallel()
	s := settingsOf(t)
	s.Invitation = &Invitation{Cluster: "x", DataShards: 3, Members: []Member{
		{ID: "b", ReplicaID: 2, State: Voting}, {ID: "d", ReplicaID: 4, State: Voting},
		{ID: "a", ReplicaID: 5, State: Joining},
	}}
	_, err := Rejoin(s.FS, s.Dir, "a", s.Invitation)
	must(t, err)
	id, _, err := Load(s)
	must(t, err)
	id.Last.NextReplicaID, id.Last.Removed = 6, []Replica{{ID: "c", ReplicaID: 3}}
	must(t, id.Save(s))
	s.Nodes = nodes("a", "b", "typo")
	_, _, err = Load(s)
	wantCode(t, err, fault.Conflict, "other_members")
}
