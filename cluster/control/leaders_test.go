package control

import (
	"slices"
	"testing"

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
