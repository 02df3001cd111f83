package split

import (
	"maps"
	"slices"
	"testing"

	"leat/internal/testenv"
)

// even returns partitions of equal size in shard 2, numbered by topic and then by partition.
func even(topics, partitions int) (all []load[int]) {
	for i := range topics * partitions {
		all = append(all, load[int]{what: i, shard: 2, bytes: 1 << 30, family: uint64(i / partitions)})
	}
	return all
}

// grow moves the share of a new shard, and returns the weights of all.
func grow(all []load[int], to uint64, shards int) map[uint64]int64 {
	for _, l := range plan(all, to, shards) {
		all[l.what].shard = to
	}
	weights := make(map[uint64]int64)
	for _, l := range all {
		weights[l.shard] += l.weight()
	}
	return weights
}

// wantPairs checks that 24 partitions are divided so that each shard has two of each topic.
func wantPairs(t *testing.T, all []load[int]) {
	t.Helper()
	of := make(map[[2]uint64]int)
	for _, l := range all {
		of[[2]uint64{l.shard, l.family}]++
	}
	if counts := slices.Collect(maps.Values(of)); len(of) != 12 || slices.Max(counts) != 2 {
		t.Errorf("by shard and topic: %v", of)
	}
}

// TestPlanDividesEachTopic: from one shard to three, each new one gets a third of each topic.
func TestPlanDividesEachTopic(t *testing.T) {
	t.Parallel()
	all := even(4, 6)
	grow(all, 3, 3)
	grow(all, 4, 3)
	wantPairs(t, all)
}

// TestPlanKeepsShardsEqual: while one shard after the other is added, all have an equal share within 20 %, as long as
// each has several partitions.
func TestPlanKeepsShardsEqual(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	for range 20 {
		all, total := even(1+r.IntN(4), 300), int64(0)
		for i := range all {
			all[i].bytes = 1<<29 + r.Int64N(1<<29)
			total += all[i].weight()
		}
		for shards := 2; shards <= 30; shards++ {
			weights := slices.Collect(maps.Values(grow(all, uint64(1+shards), shards)))
			share := total / int64(shards)
			if len(weights) != shards || slices.Min(weights) < share*8/10 || slices.Max(weights) > share*12/10 {
				t.Fatalf("%d shards have %v", shards, weights)
			}
		}
	}
}

// TestPlanMovesEmptyPartitionsToo: beside a large topic, the partitions of a new one are distributed as well.
func TestPlanMovesEmptyPartitionsToo(t *testing.T) {
	t.Parallel()
	all := even(2, 12)
	for i := range 12 {
		all[i].bytes = 0
	}
	for shards := 2; shards <= 6; shards++ {
		grow(all, uint64(1+shards), shards)
	}
	wantPairs(t, all)
}

// TestPlanOnlyImproves: whatever the sizes, the new shard does not become larger than the largest one was.
func TestPlanOnlyImproves(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	if chosen := plan(even(1, 1), 3, 2); chosen != nil {
		t.Errorf("the only partition moves: %v", chosen)
	}
	if chosen := plan[int](nil, 3, 2); chosen != nil {
		t.Errorf("without partitions: %v", chosen)
	}
	for range 1000 {
		all, shards, before := even(1+r.IntN(5), 1+r.IntN(5)), 1+r.IntN(5), make(map[uint64]int64)
		for i := range all {
			all[i].shard, all[i].bytes = uint64(2+r.IntN(shards)), 1+baseBytes+r.Int64N(1<<uint(10+r.IntN(30)))
			before[all[i].shard] += all[i].weight()
		}
		after := grow(all, uint64(2+shards), shards+1)
		if len(after) < len(before) || after[uint64(2+shards)] >= slices.Max(slices.Collect(maps.Values(before))) {
			t.Fatalf("%v becomes %v", before, after)
		}
	}
}
