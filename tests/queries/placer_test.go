package queries

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors/sinks/webhook"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/node/supervisor"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/spec"
)

// startPair starts the managers of fakebus.TwoNodes. They stop with the test.
func startPair(t *testing.T, b *fakebus.Bus, options ...func(*manage.ManagerConfig)) (one, two *managed) {
	var both [2]*managed
	nodes := &fakebus.TwoNodes{Wake: map[string]func(string, time.Duration) bool{
		"one": func(id string, watch time.Duration) bool { return both[0].Runner.WakeJob(id, watch) },
		"two": func(id string, watch time.Duration) bool { return both[1].Runner.WakeJob(id, watch) },
	}}
	for i, name := range []string{"one", "two"} {
		asNode := func(c *manage.ManagerConfig) {
			c.Docs, c.Leaders, c.Nodes, c.NodeName = fakebus.BothShards{Bus: b}, fakebus.NodeLeaders(name), nodes, name
		}
		both[i] = startManager(t, b, name, slices.Insert(slices.Clone(options), 0, asNode)...)
		t.Cleanup(both[i].stop)
	}
	return both[0], both[1]
}

// on calls Create or Rebuild with a requested node, and waits until the queries have settled.
func (m *managed) on(
	node string, call func(context.Context, []byte) (string, spec.Warnings, bool, error), text string,
) {
	m.t.Helper()
	if _, _, _, err := call(change.OnNode(m.t.Context(), node), []byte(text)); err != nil {
		m.t.Fatal(err)
	}
	time.Sleep(3 * time.Second)
	synctest.Wait()
}

func (m *managed) wantNode(name, want string) {
	m.t.Helper()
	if s := m.status(name); s.Node != want || s.Rebuild != nil || s.Error != "" {
		m.t.Errorf("query %s should run on node %s: %+v", name, want, s)
	}
}

func renamed(spec, name string) string {
	return strings.Replace(spec, `"q"`, fmt.Sprintf("%q", name), 1)
}

func TestQueriesArePlacedByLoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		for i := range 2000 {
			querytest.Append(t, b, 0, fmt.Sprintf(`{"t":1,"k":"key %d"}`, i))
		}
		one, two := startPair(t, b, func(c *manage.ManagerConfig) { c.StateBytes = 8 << 20 })
		one.create(renamed(liveSpec, "large"))
		one.wantNode("large", "one")
		for _, name := range []string{"a", "b", "c"} { // the state of the first query is larger than all of these together
			time.Sleep(time.Minute)
			one.create(renamed(`{"name":"q","source":{"topic":"in"},"filter":"t > 1"}`, name))
			two.wantNode(name, "two")
		}
		if _, _, _, err := two.Changes.Create(change.OnNode(t.Context(), "three"), []byte(liveSpec)); fault.KindOf(err) != fault.Conflict ||
			!strings.Contains(err.Error(), `"one"`) {
			t.Errorf("on an unknown node: %v", err)
		}
		two.on("one", two.Changes.Create, liveSpec)
		two.wantNode("q", "one")
		if _, warnings, _, _ := one.Changes.Create(change.OnNode(t.Context(), "two"), []byte(liveSpec)); !strings.Contains(fmt.Sprint(warnings), `stays on node "one"`) {
			t.Errorf("an existing query on another node gets the warnings %q", warnings)
		}
		if err := one.Changes.Restart(change.OnNode(t.Context(), "two"), "q"); err != nil {
			t.Fatal(err)
		}
		one.wantNode("q", "two")
	})
}

// TestRebuildMovesAQuery: its results and its sink continue as after any rebuild, and a later move to a new shard takes
// only the versions of one shard.
func TestRebuildMovesAQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a","v":9}`, `{"t":12,"k":"a"}`, `{"t":21,"k":"a"}`})
		sinks := b.Sinks()
		one, two := startPair(t, b, func(c *manage.ManagerConfig) { c.Sinks = sinks })
		one.on("one", one.Changes.Create, withSink(liveSpec))
		one.on("two", one.rebuildAnyway, withSink(rebuiltSpec))
		one.wantNode("q", "two")
		querytest.Append(t, b, 0, `{"t":41,"k":"a"}`)
		check := func() {
			t.Helper()
			time.Sleep(3 * time.Second)
			one.wantResults(firstRow, secondRow, `{"k":"a","n":2,"window_start":0,"window_end":20}`,
				`{"k":"a","n":1,"window_start":20,"window_end":40}`)
			if s := two.status("q"); s.Sinks[0].Written != 4 || one.Runner.Len() != 0 {
				t.Errorf("status %+v", s)
			}
		}
		check()
		if groups := one.Mover().Logs(); len(groups) != 2 || len(idsOf(groups[0])) != 1 {
			t.Fatalf("the logs that move together are %q", groups)
		}
		if moved := idsOf(one.move(b, func() {})); len(moved) != 1 {
			t.Errorf("the versions %q were moved", moved)
		}
		check()
		one.must(one.Changes.Delete)
		time.Sleep(time.Minute)
		if left := slices.Concat(b.Stored(fakebus.DataShard, ""), b.Stored(newShard, ""), b.Stored(bus.MetaShard, "cleanup")); len(left) > 0 {
			t.Errorf("these documents are left: %v", left)
		}
	})
}

// ledStorage refuses logs in shards that its node does not lead, as a node without a replica would.
type ledStorage struct {
	*fakebus.Storage
	bus  *fakebus.Bus
	node supervisor.Leaders
}

func (s ledStorage) Due(topic string, p int32, keep bus.Retention) (log.Offset, error) {
	if at, err := s.bus.Partition(topic, p); err == nil && !s.node.Leads(at.Shard) {
		return 0, fault.New(fault.Unavailable, "shutting_down", "this node has no replica")
	}
	return s.Storage.Due(topic, p, keep)
}

// TestEachNodeTrimsItsOwnVersions: the old version that a rebuild has left on another node is trimmed there, and then
// removed from the catalogue.
func TestEachNodeTrimsItsOwnVersions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":1}`})
		nodes := []string{"one", "two"}
		one, _ := startPair(t, b, func(c *manage.ManagerConfig) {
			c.Storage, c.Results.TTLMs = ledStorage{b.Storage(), b, fakebus.NodeLeaders(nodes[0])}, 60_000
			nodes = nodes[1:]
		})
		const text = `{"name":"q","source":{"topic":"in"}}`
		one.on("one", one.Changes.Create, text)
		one.on("two", one.rebuildAnyway, text)
		b.Pass(120_000)
		time.Sleep(time.Minute)
		if q, err := one.catalogue.Find("q"); err != nil || len(q.Earlier) != 0 || q.Before[output.Results] != 1 {
			t.Errorf("the catalogue has %+v: %v", q, err)
		}
	})
}

// TestSinkFollowsAnEarlierVersionToANewShard: only that version moves, while its rows wait for the receiver.
func TestSinkFollowsAnEarlierVersionToANewShard(t *testing.T) {
	t.Parallel()
	to := &receiver{status: http.StatusServiceUnavailable}
	server := httptest.NewServer(to)
	defer server.Close()
	allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":1}`})
		one, two := startPair(t, b, withWebhooks(b, allowed))
		text := `{"name":"q","source":{"topic":"in"},"sink":{"webhook":"` + server.URL + `"}}`
		one.on("one", one.Changes.Create, text)
		one.on("two", one.rebuildAnyway, text)
		one.move(b, func() {})
		to.answer(http.StatusOK)
		time.Sleep(time.Minute)
		if s := two.status("q"); s.Sinks[0].Written != 2 || len(b.Stored(fakebus.DataShard, bus.ProgressPrefix)) > 0 {
			t.Errorf("status %+v; the old shard has %v", s, b.Stored(fakebus.DataShard, bus.ProgressPrefix))
		}
	})
}

// TestRefusedRowsFollowAMovedQuery: the new node sends the rows that the old version has left, and those that the
// receiver refuses become dead letters in the new shard.
func TestRefusedRowsFollowAMovedQuery(t *testing.T) {
	t.Parallel()
	to := &receiver{status: http.StatusServiceUnavailable}
	server := httptest.NewServer(to)
	defer server.Close()
	allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":1}`})
		one, _ := startPair(t, b, withWebhooks(b, allowed))
		spec := `{"name":"q","source":{"topic":"in"},"sink":{"webhook":"` + server.URL + `"}}`
		one.on("one", one.Changes.Create, spec)
		one.on("two", one.rebuildAnyway, spec)
		to.answer(http.StatusBadRequest)
		time.Sleep(10 * time.Minute)
		one.wantNode("q", "two")
		if dead, err := fetchtest.DeadLetters(one.Logs, "q", 0, 10); err != nil || len(dead.Rows) != 2 {
			t.Errorf("there are %d dead letters, want one for each version: %v", len(dead.Rows), err)
		}
	})
}

// swappedNodes is a cluster in which each node stands in for the other one.
type swappedNodes struct{ *fakebus.TwoNodes }

func (n swappedNodes) UsualLeaderName(shard uint64) string {
	return map[string]string{"one": "two", "two": "one"}[n.LeaderName(shard)]
}

// TestRebuildOnAStandIn: a rebuild on the node that runs a query as a stand-in moves the query to that node's own
// shard.
func TestRebuildOnAStandIn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one, _ := startPair(t, querytest.Bus(t, nil), func(c *manage.ManagerConfig) {
			c.Nodes = swappedNodes{c.Nodes.(*fakebus.TwoNodes)}
		})
		one.on("two", one.Changes.Create, liveSpec)
		one.wantNode("q", "one")
		one.on("one", one.rebuildAnyway, liveSpec)
		one.wantNode("q", "two")
	})
}
