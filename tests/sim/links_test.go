package sim_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/api"
	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/tests/sim"
	"leat/tests/sim/faults"
)

const (
	// avoidLimit is how long the leaders may take to leave both ends of a broken link.
	avoidLimit = 15 * time.Second
	// linkHold is a little less than the time for which a link has to work before the leaders return.
	linkHold = 15 * time.Second
)

// brokenLink is the link between two nodes of a cluster.
type brokenLink struct {
	*sim.Cluster
	from, to *sim.Node
}

func (l brokenLink) cut() (heal func()) {
	l.Net.SetLinks(l.from.IP, l.to.IP, simnet.Link{Cut: true})
	return l.Net.Heal
}

func (l brokenLink) block() (heal func()) {
	l.Net.SetLink(l.from.IP, l.to.IP, simnet.Link{Firewall: true})
	return l.Net.Heal
}

func (l brokenLink) flap() (heal func()) {
	return faults.Flap(l.Cluster, l.from, l.to, 3*time.Second, 4*time.Second)
}

func (l brokenLink) cutWithPinnedLeader() (heal func()) {
	l.Transfer(bus.MetaShard, l.from)
	return l.cut()
}

// cutBeforeStart lets the ends win elections before they are ready.
func (l brokenLink) cutBeforeStart() (heal func()) {
	sim.Kill(l.Nodes()...)
	heal = l.cut()
	for _, n := range l.Nodes() {
		n.Start()
	}
	return heal
}

// TestBrokenLink: the leaders leave both ends of a broken link, every node reports it and serves, and the leaders
// return only when the link is steady.
func TestBrokenLink(t *testing.T) {
	cases := []struct {
		name   string
		nodes  int
		inject func(brokenLink) func()
	}{
		{"pinned leader", 3, brokenLink.cutWithPinnedLeader},
		{"flapping", 3, brokenLink.flap},
		{"one way", 3, brokenLink.block},
		{"from the start", 3, brokenLink.cutBeforeStart},
		{"five nodes", 5, brokenLink.cut},
		{"one way with five nodes", 5, brokenLink.block},
	}
	for _, test := range cases[:testenv.Count(2, len(cases))] {
		t.Run(test.name, func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				c := sim.Start(t, seed, test.nodes)
				if test.nodes > 3 {
					c.Balance()
				}
				nodes := c.Shuffled()
				brokenLink{c, nodes[0], nodes[1]}.run(test.inject)
			})
		})
	}
}

func (l brokenLink) run(inject func(brokenLink) func()) {
	l.CreateTopic("orders", len(l.Nodes()))
	l.Admin.Retry("POST", "/sql", `CREATE TABLE orders (n bigint)`)
	for _, n := range l.Nodes() {
		l.Admin.Retry("POST", "/sql", fmt.Sprintf(`CREATE MATERIALIZED VIEW of_%s AS SELECT count(*) AS n FROM orders`, n))
	}
	heal := inject(l)
	l.Within(avoidLimit, "the leaders avoid the link", l.checkAvoided)
	l.AwaitReady()
	l.checkServing()
	time.Sleep(11 * time.Second) // a shard that has just moved may move once more, to even out the load
	before := l.terms()
	time.Sleep(linkHold)
	heal()
	time.Sleep(linkHold - 4*time.Second) // a flapping link may have been up for that long
	if after := l.terms(); !maps.Equal(before, after) {
		l.Fatalf("the terms have gone from %v to %v before the link was steady", before, after)
	}
	l.Within(sim.ProgressLimit, "the leaders return", func() error {
		state, err := l.State(l.from)
		if err == nil && (len(state.BrokenLinks) > 0 || !slices.ContainsFunc(state.Shards, l.isLedByAnEnd)) {
			return fmt.Errorf("the broken links are %v", state.BrokenLinks)
		}
		return err
	})
}

func (l brokenLink) isEnd(node string) bool { return node == l.from.ID || node == l.to.ID }

func (l brokenLink) isLedByAnEnd(s api.ShardState) bool {
	return s.LeaderID != nil && l.isEnd(*s.LeaderID)
}

func (l brokenLink) checkAvoided() error {
	isAnother := func(link api.BrokenLink) bool { return !l.isEnd(link.From) || !l.isEnd(link.To) }
	for _, n := range l.Nodes() {
		state, err := l.State(n)
		if err != nil {
			return err
		}
		if len(state.BrokenLinks) == 0 || slices.ContainsFunc(state.BrokenLinks, isAnother) {
			return fmt.Errorf("%s reports the links %v", n, state.BrokenLinks)
		}
		for _, s := range state.Shards {
			if s.LeaderID == nil || l.isLedByAnEnd(s) {
				return fmt.Errorf("%s knows no other leader of shard %d than %s or %s", n, s.Shard, l.from, l.to)
			}
		}
	}
	return nil
}

// checkServing has both ends forward a write to all replicas of each shard, and read each view.
func (l brokenLink) checkServing() {
	client, written := l.NewClient("forwarded"), 0
	client.Header.Set("Leat-Forward", "1")
	for _, end := range []*sim.Node{l.from, l.to} {
		for partition := range l.Nodes() {
			written++
			path := fmt.Sprintf("/broker/topics/orders/produce?acks=all&partition=%d&idempotency_key=%d", partition, written)
			l.Must(client.CallAt(end, "POST", path, `{"n":1}`).Failure())
		}
		for _, n := range l.Nodes() {
			l.Within(avoidLimit, "a view has all records", func() error {
				r := client.CallAt(end, "POST", "/sql", "SELECT n FROM of_"+n.ID)
				if !strings.Contains(string(r.Body), fmt.Sprintf(`{"n":%d}`, written)) {
					return fmt.Errorf("%s answers %s, want %d", end, r, written)
				}
				return nil
			})
		}
	}
}

func (l brokenLink) terms() map[uint64]uint64 {
	state, err := l.State(l.from)
	l.Must(err)
	terms := make(map[uint64]uint64)
	for _, s := range state.Shards {
		terms[s.Shard] = s.Term
	}
	return terms
}
