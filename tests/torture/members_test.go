package torture

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"leat/internal/testenv"
)

// seat adds a node, by the raft address that the fleet has for it, once no other change
// is under way.
func (f *fleet) seat(t *testing.T, i int, raft string) {
	t.Helper()
	c := f.dial(t)
	testenv.Succeeds(t, fmt.Sprintf("node %d is added", i), func() error {
		a := c.call(t.Context(), "POST", "/cluster/members", nil, fmt.Sprintf(`{"id":"n%d","raft_address":%q,"url":%q}`, i, raft, f.urls[i]))
		if a.status != 200 {
			return fmt.Errorf("%d %s", a.status, a.body)
		}
		return nil
	})
}

// states waits until every member is voting, and node i is one or is none.
func (f *fleet) states(t *testing.T, i int, member bool) {
	t.Helper()
	c := f.dial(t)
	testenv.Succeeds(t, fmt.Sprintf("node %d is a member: %t", i, member), func() error {
		var d struct {
			Members []struct {
				ID    string `json:"id"`
				State string `json:"state"`
			} `json:"members"`
		}
		a := c.call(t.Context(), "GET", "/cluster/members", nil, "")
		if a.status != 200 || a.read(&d) != nil {
			return fmt.Errorf("%d %s", a.status, a.body)
		}
		found := false
		for _, m := range d.Members {
			found = found || m.ID == fmt.Sprintf("n%d", i)
			if m.State != "voting" {
				return errors.New(m.ID + " is " + m.State)
			}
		}
		if found != member {
			return errors.New(string(a.body))
		}
		return nil
	})
}

// join starts a node on an empty directory, kills it on its way and starts it again.
func (f *fleet) join(t *testing.T, i int, r *rand.Rand) {
	t.Helper()
	if err := os.RemoveAll(filepath.Join(f.dir, fmt.Sprintf("n%d", i))); err != nil {
		t.Fatal(err)
	}
	f.joined[i] = f.urls[(i+1)%3]
	f.launch(t, i)
	<-time.After(time.Duration(r.Int64N(int64(time.Second))))
	f.kill(i)
	f.launch(t, i)
	f.await(t, i)
	f.states(t, i, true)
}

// newcomer makes room for one more node and returns its index and raft address.
func (f *fleet) newcomer(t *testing.T) (i int, raft string) {
	t.Helper()
	i = len(f.nodes)
	if f.within != nil {
		f.within = append(f.within, []string{"ip", "netns", "exec", namespace(i)})
		raft = fmt.Sprintf("%s:%d", address(i), raftPort)
		f.urls = append(f.urls, fmt.Sprintf("http://%s:%d", address(i), httpPort))
	} else {
		port := testenv.Ports(t, 2)
		raft = fmt.Sprintf("127.0.0.1:%d", port)
		f.urls = append(f.urls, fmt.Sprintf("http://127.0.0.1:%d", port+1))
	}
	f.nodes = append(f.nodes, nil)
	return i, raft
}

// most is how many nodes the cluster of TestMembersUnderLoad has at the end of a long run.
const most = 9

// TestMembersUnderLoad: under load a fourth node joins, then members are taken out, alive
// and dead, most times the one that leads, and come back with empty directories; each is
// killed on its way in. What was acknowledged is there once, and each partition is the same
// on three nodes. Three queries run all the while, move with the members, and give what they would
// have given without. LEAT_FAULT_ROUNDS says how often; if it is set, the cluster grows to nine nodes,
// it replaces a dead one by itself before that is taken out, and other faults happen while the shards move.
func TestMembersUnderLoad(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	if !apart(t) {
		return
	}
	rounds, long := variable(t, "LEAT_FAULT_ROUNDS", 1), variable(t, "LEAT_FAULT_ROUNDS", 0) > 0
	r := testenv.Rand(t)
	w := newWorld()
	told := w.summarize(t)
	w.registers.late = lateParted
	var args []string
	if long {
		args = []string{"--replace-after", "3s"}
	}
	f := startApart(t, 3, most-3, args...)
	raft := make(map[int]string)
	for i, entry := range strings.Split(f.lists[0], ",") {
		raft[i] = strings.Join(strings.Split(entry, ":")[1:3], ":")
	}
	f.dial(t).must(t, "POST", "/broker/topics", nil, `{"name":"events","partitions":2}`)
	f.level(t, "events")
	w.setMark(t, f, -1)
	f.joined = make(map[int]string)
	a := f.askAll(t, r)
	for round := range rounds + 1 {
		w.round = round
		before := w.answered.Load()
		stop := w.loadCluster(t, f, r)
		w.going(t, before+200)
		a.produce(t, 20)
		var fault string
		var victim int
		if round == 0 || round%3 == 0 && len(f.nodes) < most {
			fault = "R15 a node is added"
			victim, raft[len(f.nodes)] = f.newcomer(t)
		} else {
			victim, fault = f.leader(t, w.plain.place), fmt.Sprintf("R15 the leader is replaced, dead: %t", round%2 == 1)
			f.take(t, victim, round%2 == 1, long)
		}
		a.produce(t, 20)
		f.seat(t, victim, raft[victim])
		f.join(t, victim, r)
		if long {
			told.round(f.strike(t, r))
		}
		a.produce(t, 20)
		w.probe(t, f, w.plain)
		stop()
		still := w.plain.still()
		w.decide(t, f, round == rounds)
		told.round(fault, still)
	}
	a.check(t, "R15 members come and go", 2*rounds+1)
	f.moved(t)
	f.rest(t, 3*time.Second)
	f.end(t)
	f.sameRecords(t, 3) // many have had a snapshot
}

// strike hurts one node or all while shards may be moving, and waits until all nodes serve again.
func (f *fleet) strike(t *testing.T, r *rand.Rand) (fault string) {
	t.Helper()
	<-time.After(time.Duration(r.Int64N(int64(3 * time.Second))))
	victim, pause := r.IntN(len(f.nodes)), time.Duration(r.Int64N(int64(4*time.Second)))
	kinds := 3
	if f.within != nil {
		kinds = 4
	}
	switch r.IntN(kinds) {
	case 0:
		fault = "R15, R1 SIGKILL of a node while shards move"
		f.kill(victim)
		<-time.After(pause)
		f.launch(t, victim)
	case 1:
		fault = "R15, R2 SIGKILL of all nodes while shards move"
		for i := range f.nodes {
			f.kill(i)
		}
		for i := range f.nodes {
			f.launch(t, i)
		}
	case 2:
		fault = "R15, R13 SIGSTOP of a node while shards move"
		f.nodes[victim].Signal(t, syscall.SIGSTOP)
		<-time.After(pause)
		f.nodes[victim].Signal(t, syscall.SIGCONT)
	case 3:
		fault = "R15, R11 a node alone while shards move"
		n := &network{nodes: len(f.nodes)}
		n.isolate(t, victim)
		<-time.After(pause)
		n.heal(t)
	}
	for i := range f.nodes {
		f.serves(t, i)
	}
	return fault
}

// take takes a node out of the cluster, after it was killed or while it runs, and waits
// until it is gone. With replaced, it first waits until others keep the shards of the dead node.
func (f *fleet) take(t *testing.T, i int, dead, replaced bool) {
	t.Helper()
	n := f.nodes[i]
	if dead {
		f.kill(i)
	}
	if dead && replaced {
		f.rest(t, 0)
	}
	c := f.dial(t)
	testenv.Succeeds(t, fmt.Sprintf("node %d is to be taken out", i), func() error {
		a := c.call(t.Context(), "DELETE", fmt.Sprintf("/cluster/members/n%d", i), nil, "")
		if a.status != 200 {
			return fmt.Errorf("%d %s", a.status, a.body)
		}
		return nil
	})
	f.states(t, i, false)
	if exit := n.Await(t, "it was taken out"); !dead && exit != 4 {
		t.Errorf("node %d ends with %d, the log:\n%s", i, exit, n.Logs)
	}
	f.nodes[i] = nil
}

// shardState is a shard in the answer of GET /cluster.
type shardState struct {
	Kind     string    `json:"kind"`
	Leader   string    `json:"leader_id"`
	Bytes    int64     `json:"record_bytes"`
	Arriving any       `json:"arriving"`
	Replicas []replica `json:"replicas"`
}

type replica struct {
	ID string `json:"id"`
}

// shardsOf returns the shards of a cluster, the metadata shard first.
func shardsOf(t *testing.T, c *client) ([]shardState, error) {
	var d struct {
		Shards []shardState `json:"shards"`
	}
	a := c.call(t.Context(), "GET", "/cluster", nil, "")
	if a.status != 200 || a.read(&d) != nil {
		return nil, fmt.Errorf("%d %s", a.status, a.body)
	}
	return d.Shards, nil
}

// rest waits until each data shard has been on three running nodes for a span, so that nothing is being copied.
func (f *fleet) rest(t *testing.T, span time.Duration) {
	t.Helper()
	c, since := f.dial(t), time.Now()
	testenv.Succeeds(t, "the shards stay on three nodes", func() error {
		shards, err := shardsOf(t, c)
		if err != nil {
			return err
		}
		for _, s := range shards {
			running := 0
			for i, n := range f.nodes {
				if n != nil && slices.Contains(s.Replicas, replica{fmt.Sprintf("n%d", i)}) {
					running++
				}
			}
			if s.Kind == "data" && (len(s.Replicas) != 3 || running != 3) {
				since = time.Now()
				return fmt.Errorf("one is on %v", s.Replicas)
			}
		}
		if still := time.Since(since); still < span {
			return fmt.Errorf("they have been there for %s", still)
		}
		return nil
	})
}
