package placement

import "testing"

func TestChoose(t *testing.T) {
	t.Parallel()
	leaders := map[uint64]string{2: "a", 3: "b", 4: "b", 5: "c", 6: "a"}
	shards := []Shard{{ID: 2}, {ID: 3}, {ID: 4}, {ID: 5, Leaderless: true}} // shard 6 accepts no new queries
	for name, c := range map[string]struct {
		jobs []Job
		want uint64
	}{
		"no queries":                     {nil, 2},
		"fewer idle queries":             {[]Job{{Shard: 2}}, 3},
		"one busy query against many":    {[]Job{{Shard: 2, Busy: 0.3}, {Shard: 3}, {Shard: 3}, {Shard: 4}}, 4},
		"a large state":                  {[]Job{{Shard: 2, Memory: 0.6}, {Shard: 3, Busy: 0.2}}, 4},
		"all shards of a node count":     {[]Job{{Shard: 2, Busy: 0.3}, {Shard: 3, Busy: 0.2}, {Shard: 4, Busy: 0.2}}, 2},
		"also one that accepts none":     {[]Job{{Shard: 6, Busy: 0.3}, {Shard: 3, Busy: 0.2}}, 4},
		"new ones count as the heaviest": {[]Job{{Shard: 2, Busy: 0.3}, {Shard: 3, Unmeasured: true}, {Shard: 4, Unmeasured: true}}, 2},
	} {
		if got := Choose(shards, c.jobs, leaders); got != c.want {
			t.Errorf("%s: shard %d, want %d", name, got, c.want)
		}
	}
}

// TestEqualQueriesAreSpreadEvenly: that holds however many of them have been measured, although their figures vary.
func TestEqualQueriesAreSpreadEvenly(t *testing.T) {
	t.Parallel()
	shards := []Shard{{ID: 0}, {ID: 1}, {ID: 2}}
	for young := range 7 {
		var jobs []Job
		var counts [3]int
		for _, busy := range []float64{0.2, 0.3, 0.25, 0.18, 0.3, 0.22} {
			for i := range jobs {
				jobs[i].Unmeasured = i >= len(jobs)-young
			}
			shard := Choose(shards, jobs, map[uint64]string{0: "a", 1: "b", 2: "c"})
			jobs = append(jobs, Job{Shard: shard, Busy: busy})
			counts[shard]++
		}
		if counts != [3]int{2, 2, 2} {
			t.Errorf("if the last %d are not measured, the nodes get %v", young, counts)
		}
	}
}
