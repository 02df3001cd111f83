package doctor

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"leat/api"
	"leat/api/node"
	"leat/api/transport"
	"leat/client"
	"leat/cluster/membership"
	"leat/cmd/server"
	"leat/log/bus"
)

// ward is a cluster of three nodes that answer as a test has it.
type ward struct {
	doctor  *Doctor
	seen    api.ClusterState
	servers []*httptest.Server
	ready   []bool
	version []string
	ahead   []time.Duration
}

func startWard(t *testing.T) *ward {
	t.Helper()
	w := &ward{ready: []bool{true, true, true}, version: []string{"v1", "v1", "v1"}, ahead: make([]time.Duration, 3)}
	for i, id := range []string{"a", "b", "c"} {
		answer := http.NewServeMux()
		answer.HandleFunc("/health", func(out http.ResponseWriter, _ *http.Request) {
			out.Header().Set("Date", time.Now().Add(w.ahead[i]).UTC().Format(http.TimeFormat))
		})
		answer.HandleFunc("/ready", func(out http.ResponseWriter, _ *http.Request) {
			if !w.ready[i] {
				out.WriteHeader(http.StatusServiceUnavailable)
			}
		})
		answer.HandleFunc("/cluster", func(out http.ResponseWriter, _ *http.Request) {
			seen := w.seen
			seen.NodeID, seen.Version = id, w.version[i]
			_ = json.NewEncoder(out).Encode(seen)
		})
		s := httptest.NewServer(answer)
		t.Cleanup(s.Close)
		w.servers = append(w.servers, s)
		raft := id + ":7001"
		w.seen.Nodes = append(w.seen.Nodes, api.NodeState{ID: id, URL: &s.URL,
			MemberState: &api.MemberState{RaftAddress: &raft, State: "voting", Reachable: true}})
	}
	leader, lag := "a", int64(3)
	if err := json.Unmarshal([]byte(`[{"shard":1,"kind":"metadata","replicas":[{"id":"a"},{"id":"b"},{"id":"c"}]},{"shard":2,"kind":"data","replicas":[{"id":"a"},{"id":"b"},{"id":"c"}]}]`), &w.seen.Shards); err != nil {
		t.Fatal(err)
	}
	for i := range w.seen.Shards {
		w.seen.Shards[i].LeaderID = &leader
		for r := range w.seen.Shards[i].Replicas {
			w.seen.Shards[i].Replicas[r].Lag = &lag
		}
	}
	own := &server.Settings{Host: "127.0.0.1", DataDir: filepath.Join(t.TempDir(), "b"), Limits: node.Limits{Limits: transport.Limits{BodyBytes: 16 << 20}, RecordBytes: 1 << 20, Partitions: 256}}
	own.NodeID, own.Self = "b", &server.ClusterNode{ID: "b"}
	w.doctor = &Doctor{
		Settings: own, Client: dial(t, w.servers[0].URL), Named: true, machine: wellMachine(),
		Members:  client.Options{Retry: -1},
		Identity: func(string) (string, error) { return "b", nil },
	}
	w.doctor.machine.now = time.Now
	return w
}

func (w *ward) unserved(i int, reason bus.Reason) {
	w.seen.Nodes[i].Unserved = []api.UnservedShard{{Shard: 2, Reason: reason}}
}

func (w *ward) down(i int) {
	w.servers[i].Close()
	w.seen.Nodes[i].Reachable = false
}

// TestDoctorOfACluster breaks one thing at a time: the lines that follow from it say so
// and what to do, and no others.
func TestDoctorOfACluster(t *testing.T) {
	t.Parallel()
	late := int64(1_234_567)
	for name, c := range map[string]struct {
		change func(*ward)
		want   string // check and verdict of all that is not ok
		says   string // some of the lines and of what to do
	}{
		"well":        {func(*ward) {}, "", ""},
		"one is down": {func(w *ward) { w.down(2) }, "member c fail, quorum warn", "leat cluster rejoin --node-id c; leat cluster members remove c; one more loss stops writes"},
		"two are": {func(w *ward) { w.down(1); w.down(2) }, "member b fail, member c fail, quorum fail",
			"1 of 3 voting members answer node a: nothing can be written"},
		"clients alone": {func(w *ward) { w.seen.Nodes[2].Reachable = false }, "member c fail, quorum warn", "node a does not reach it"},
		"nodes alone":   {func(w *ward) { w.servers[2].Close() }, "member c warn", "check --host and --url"},
		"not ready":     {func(w *ward) { w.ready[1] = false }, "member b fail, quorum warn", "is not ready"},
		"hanging disk": {func(w *ward) {
			w.unserved(2, bus.DiskHangs)
			w.seen.Nodes[2].Reachable = false
		}, "member c fail, quorum warn", "its disk does not respond; one more loss"},
		"catching up":             {func(w *ward) { w.unserved(2, bus.CatchingUp) }, "member c fail, quorum warn", "catching up with shard 2; but 1 of them cannot serve"},
		"asked at a cut-off node": {func(w *ward) { w.unserved(0, bus.CutOff) }, "member a fail, quorum warn", "no leader of shard 2; answer node b"},
		"not the node's fault":    {func(w *ward) { w.unserved(2, bus.NoLeader) }, "", ""},
		"full":                    {func(w *ward) { w.seen.Nodes[2].DiskState = &api.DiskState{Full: true} }, "member c fail", "its disk is full"},
		"joining":                 {func(w *ward) { w.seen.Nodes[2].State = "joining" }, "member c warn, quorum warn", "2 of 2 voting; leat cluster members remove c"},
		"leaving":                 {func(w *ward) { w.seen.Nodes[2].State = "leaving" }, "member c warn, quorum warn", "is leaving"},
		"diverged":                {func(w *ward) { w.seen.Nodes[2].Diverged = []uint64{2, 3} }, "member c fail, quorum warn", "shard 2, 3; leat cluster rejoin --node-id c"},
		"no leader":               {func(w *ward) { w.seen.Shards[1].LeaderID = nil }, "shard 2 fail", "data shard without a leader"},
		"behind":                  {func(w *ward) { w.seen.Shards[1].Replicas[2].Lag = &late }, "shard 2 warn", "node c is 1,234,567 entries behind"},
		"link down": {func(w *ward) {
			w.seen.BrokenLinks = []api.BrokenLink{{From: "b", To: "c", Down: true}}
		}, "quorum warn, link warn", "node b cannot reach node c; one more loss can stop writes"},
		"link not steady": {func(w *ward) {
			w.seen.BrokenLinks = []api.BrokenLink{{From: "b", To: "c"}}
		}, "link warn", "from node b to node c has failed recently"},
		"damaged records": {func(w *ward) {
			if err := json.Unmarshal([]byte(`{"damaged":[{"file":"/data/7.seg"}]}`), &w.seen.Shards[1]); err != nil {
				panic(err)
			}
			w.down(2)
			w.down(1)
		}, "member b fail, member c fail, quorum fail, records fail", "node a has damaged records; /data/7.seg"},
		"repaired records": {func(w *ward) {
			w.seen.Shards[1].ShardDamage = &api.ShardDamage{Repaired: 2}
			w.down(2)
			w.down(1)
		}, "member b fail, member c fail, quorum fail, records warn", "node a has repaired 2"},
		"a node alone": {func(w *ward) {
			w.seen.Shards[1].ShardDamage = &api.ShardDamage{Repaired: 2}
			w.seen.Nodes = w.seen.Nodes[:1]
		}, "records warn", "this node has repaired 2"},
		"held back": {func(w *ward) {
			w.seen.ClusterVersion = &api.ClusterVersion{
				Active: "0.6", Supported: "0.7", HeldBackBy: []api.MemberVersion{{Node: "b", Supported: new("0.6")}},
			}
		}, "features warn", "version 0.6; held back by node b (release 0.6); with release 0.7; gone for good"},
		"versions": {func(w *ward) { w.version[1] = "v2" }, "versions warn", "a, c: v1; b: v2"},
		"clock":    {func(w *ward) { w.ahead[1] = time.Hour }, "clocks warn", "b by 1h"},
		"damaged": {func(w *ward) {
			w.doctor.Identity = func(string) (string, error) { return "", errors.New("the raft log is gone") }
		}, "identity fail", "the raft log is gone; leat cluster rejoin --node-id b"},
		"another's directory": {func(w *ward) { w.doctor.Identity = func(string) (string, error) { return "c", nil } }, "identity fail", "belongs to node \"c\""},
		"empty directory":     {func(w *ward) { w.doctor.Identity = func(string) (string, error) { return "", nil } }, "identity warn", "is empty"},
		"no member":           {func(w *ward) { w.doctor.Settings.NodeID, w.doctor.Settings.Self.ID = "x", "x" }, "identity fail", "leat cluster members add x"},
		"asked through another": {func(w *ward) {
			w.doctor.Named = false
			w.down(0)
			w.doctor.Settings.Invitation = &membership.Invitation{Members: []membership.Member{{ID: "c", URL: w.servers[2].URL}}}
		}, "member a fail, quorum warn", "answer node c"},
	} {
		w := startWard(t)
		c.change(w)
		var got, text []string
		for _, f := range w.doctor.checkCluster(t.Context()) {
			if f.Status != StatusOK {
				got, text = append(got, f.Check+" "+f.Status), append(text, f.Message, f.Fix)
				if f.Fix == "" {
					t.Errorf("%s: nothing to do about %+v", name, f)
				}
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: %q, not %q:\n%s", name, got, c.want, strings.Join(text, "\n"))
		}
		for part := range strings.SplitSeq(c.says, "; ") {
			if !strings.Contains(strings.Join(text, "\n")+strings.Join(text, "; "), part) {
				t.Errorf("%s: %q is not said:\n%s", name, part, strings.Join(text, "\n"))
			}
		}
	}
}

// TestDoctorSeesCertificates: those that clients are shown and that end soon.
func TestDoctorSeesCertificates(t *testing.T) {
	t.Parallel()
	now := time.Now()
	seen := api.ClusterState{Nodes: []api.NodeState{{ID: "a"}, {ID: "b"}, {ID: "c"}}}
	found := checkCertificates(seen, []visit{{}, {expires: now.Add(server.ExpiresSoon + time.Hour)}, {expires: now.Add(server.ExpiresSoon - time.Hour)}}, now)
	if len(found) != 1 || found[0].Status != statusWarn || !strings.Contains(found[0].Message, "node c") {
		t.Errorf("%+v", found)
	}
}

// TestQuorumOfPlacedShards: in a cluster of seven, the shards that three nodes keep decide how many may be lost.
func TestQuorumOfPlacedShards(t *testing.T) {
	t.Parallel()
	const shards = `[{"shard":1,"replicas":[{"id":"a"},{"id":"b"},{"id":"c"},{"id":"d"},{"id":"e"},{"id":"f"},{"id":"g"}]},
		{"shard":2,"replicas":[{"id":"a"},{"id":"b"},{"id":"c"},{"id":"d","non_voting":true}]}]`
	for down, want := range map[string]string{
		"":     "ok: 1 more may be lost",
		"de":   "ok: 1 more may be lost",
		"a":    "warn: 2 of the 3 that keep shard 2: one more loss stops writes",
		"ab":   "fail: nothing can be written to that shard",
		"defg": "fail: 3 of 7 voting members",
	} {
		var seen api.ClusterState
		if err := json.Unmarshal([]byte(shards), &seen.Shards); err != nil {
			t.Fatal(err)
		}
		for _, id := range strings.Split("abcdefg", "") {
			state := &api.MemberState{State: "voting", Reachable: !strings.Contains(down, id)}
			seen.Nodes = append(seen.Nodes, api.NodeState{ID: id, MemberState: state})
		}
		status, text, _ := strings.Cut(want, ": ")
		if got := checkQuorum(seen, make([]visit, len(seen.Nodes))); string(got.Status) != status || !strings.Contains(got.Message, text) {
			t.Errorf("without %q: %+v, want %s", down, got, want)
		}
	}
}

func TestDoctorOfAFullLoneNode(t *testing.T) {
	t.Parallel()
	d := doctorOf(t, `{"ok":true,"nodes":[{"id":"1","disk_full":true}]}`)
	if found := fmt.Sprint(d.checkCluster(t.Context())); !strings.Contains(found, "its disk is full") {
		t.Errorf("got %s, want the full disk", found)
	}
}

func TestNamedServerSkipsTheDefaultPort(t *testing.T) {
	t.Parallel()
	d := &Doctor{Settings: new(server.Settings)}
	for _, c := range []struct {
		named  bool
		port   int
		checks bool
	}{
		{true, server.DefaultPort, false}, {true, 7011, true}, {false, server.DefaultPort, true},
	} {
		d.Named, d.Settings.Port = c.named, c.port
		if d.checksPort() != c.checks {
			t.Errorf("wrong for %+v", c)
		}
	}
}
