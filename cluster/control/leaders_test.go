package control

import (
	"slices"
	"testing"

	"leat/internal/links"
	"leat/log/bus"
)

// TestPreferredLeaders: the nodes with the highest priority that are reachable and have disk space take turns as
// leaders. Another one stands in for a node that cannot lead for a while, and the shards of the others do not move.
func TestPreferredLeaders(t *testing.T) {
	fill := func(members ...uint64) func(*world) {
		return func(w *world) {
			for _, member := range members {
				w.nodes[member].state.Full = true
			}
		}
	}
	for name, c := range map[string]struct {
		change func(*world)
		want   []uint64 // by shard
	}{
		"all can lead":         {fill(), []uint64{1, 2, 4, 1, 2, 4}},
		"2 is unreachable":     {func(w *world) { w.stop(2) }, []uint64{1, 4, 4, 1, 4, 4}},
		"4 is unreachable":     {func(w *world) { w.stop(4) }, []uint64{1, 2, 1, 1, 2, 1}},
		"this node is full":    {fill(1), []uint64{2, 2, 4, 2, 2, 4}},
		"2 is full":            {fill(2), []uint64{1, 4, 4, 1, 4, 4}},
		"one shard is damaged": {func(w *world) { w.nodes[2].damaged = []uint64{2} }, []uint64{1, 4, 4, 1, 2, 4}},
		"a link is down":       {breakLinks(down("a", "b")), []uint64{4, 4, 4, 4, 4, 4}},
		"a link is not steady": {breakLinks(unsteady("c", "b")), []uint64{1, 4, 4, 1, 4, 4}},
		"only 3 reaches all":   {breakLinks(down("a", "b"), down("b", "d")), []uint64{3, 3, 3, 3, 3, 3}},
		"all have bad links":   {breakLinks(down("a", "b"), unsteady("c", "d")), []uint64{4, 4, 4, 4, 4, 4}},
		"only 3 has space":     {fill(1, 2, 4), []uint64{3, 3, 3, 3, 3, 3}},
		"all are full":         {fill(1, 2, 3, 4), []uint64{1, 1, 1, 1, 1, 1}},
	} {
		simulate(t, 5, []int{2, 2, 1, 2}, func(w *world) {
			c.change(w)
			var got []uint64
			for _, shard := range w.operator().r.shards() {
				got = append(got, w.operator().r.Preferred(shard))
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: the leaders are %v, not %v", name, got, c.want)
			}
		})
	}
}

// TestUsualLeaders: the faults of nodes do not change the usual leaders, but an operator's choice does.
func TestUsualLeaders(t *testing.T) {
	healthy := []uint64{1, 2, 4, 1, 2, 4}
	for name, c := range map[string]struct {
		change func(*world)
		want   []uint64 // by shard
	}{
		"all can lead":     {func(*world) {}, healthy},
		"2 is unreachable": {func(w *world) { w.stop(2) }, healthy},
		"2 is full":        {func(w *world) { w.nodes[2].state.Full = true }, healthy},
		"a link is down":   {breakLinks(down("a", "b")), healthy},
		"2 is replaced":    {func(w *world) { w.stop(2); w.join("b", 2) }, []uint64{1, 5, 4, 1, 5, 4}},
		"3 is pinned":      {func(w *world) { w.groups[2].leader, w.groups[2].pinned = 3, true }, []uint64{1, 3, 4, 1, 2, 4}},
	} {
		simulate(t, 5, []int{2, 2, 1, 2}, func(w *world) {
			c.change(w)
			var got []uint64
			for _, shard := range w.nodes[1].r.shards() {
				got = append(got, w.nodes[1].r.UsualLeader(shard))
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: the usual leaders are %v, not %v", name, got, c.want)
			}
		})
	}
}

func TestRebalance(t *testing.T) {
	for name, c := range map[string]struct {
		change func(own, preferred *node, g *group)
		moves  bool
	}{
		"usual":               {func(_, _ *node, _ *group) {}, true},
		"not ready":           {func(own, _ *node, _ *group) { own.starting = true }, false},
		"the other is behind": {func(_, preferred *node, _ *group) { preferred.behind = true }, false},
		"pinned":              {func(_, _ *node, g *group) { g.pinned = true }, false},
		"pinned and full":     {func(own, _ *node, g *group) { g.pinned, own.state.Full = true, true }, true},
		"pinned and damaged":  {func(own, _ *node, g *group) { g.pinned, own.damaged = true, []uint64{1} }, true},
	} {
		simulate(t, 1, []int{0, 1, 0}, func(w *world) {
			g := w.groups[bus.MetaShard]
			c.change(w.nodes[1], w.nodes[2], g)
			if moved := w.nodes[1].r.rebalance(t.Context(), bus.MetaShard); moved != c.moves || moved != (g.leader == 2) {
				t.Errorf("%s: moved is %t, and node %d leads", name, moved, g.leader)
			}
		})
	}
}

func down(from, to string) links.Broken     { return links.Broken{From: from, To: to, Down: true} }
func unsteady(from, to string) links.Broken { return links.Broken{From: from, To: to} }

func breakLinks(broken ...links.Broken) func(*world) { return func(w *world) { w.broken = broken } }

func TestAvoidLink(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world)
		want   uint64
	}{
		"usual":                   {func(*world) {}, 3},
		"not ready":               {func(w *world) { w.nodes[1].starting = true }, 3},
		"pinned":                  {func(w *world) { w.groups[bus.MetaShard].pinned = true }, 3},
		"the preferred is behind": {func(w *world) { w.nodes[3].behind = true }, 4},
		"the link is up":          {breakLinks(unsteady("b", "a")), 1},
		"no other is better":      {breakLinks(down("b", "a"), down("c", "d")), 1},
	} {
		simulate(t, 1, []int{0, 0, 0, 0}, func(w *world) {
			w.broken = []links.Broken{down("b", "a")}
			c.change(w)
			moved := w.nodes[1].r.avoidLink(t.Context(), bus.MetaShard)
			if got := w.groups[bus.MetaShard].leader; got != c.want || moved != (got != 1) {
				t.Errorf("%s: moved is %t, and node %d leads, want %d", name, moved, got, c.want)
			}
		})
	}
}

func TestStepDownAvoidsBrokenLinks(t *testing.T) {
	simulate(t, 1, []int{0, 0, 0, 0}, func(w *world) {
		w.broken = []links.Broken{down("b", "c")}
		w.nodes[1].r.StepDown(bus.MetaShard)
		if got := w.groups[bus.MetaShard].leader; got != 4 {
			t.Errorf("node %d leads, want 4", got)
		}
	})
}
