package placement

import "slices"

// Leaders chooses a leader for each shard among its candidates, so that the nodes lead almost the same number of
// shards. As far as possible it is the first one. The same candidates give the same leaders. The leader of a shard
// without candidates is 0.
func Leaders(candidates [][]uint64) []uint64 {
	a := assignment{candidates: candidates, leaders: make([]uint64, len(candidates)), load: make(map[uint64]int)}
	var nodes []uint64
	for shard, all := range candidates {
		for _, node := range all {
			a.leaders[shard] = all[0]
			if !slices.Contains(nodes, node) {
				nodes = append(nodes, node)
			}
		}
		a.load[a.leaders[shard]]++
	}
	for slices.ContainsFunc(nodes, a.relieve) {
	}
	return a.leaders
}

type assignment struct {
	candidates [][]uint64
	leaders    []uint64
	load       map[uint64]int // shards by leader
}

// relieve takes a shard from a node if another one then leads one more and still no more than it, and reports whether
// it did. Shards of other nodes may have to move as well: relieve searches the shortest such chain.
func (a *assignment) relieve(from uint64) bool {
	by := map[uint64]int{from: -1} // the shard that would move to a node
	for queue := []uint64{from}; len(queue) > 0; queue = queue[1:] {
		for shard, leader := range a.leaders {
			if leader != queue[0] {
				continue
			}
			for _, node := range a.candidates[shard] {
				if _, seen := by[node]; seen {
					continue
				}
				by[node] = shard
				if a.load[node]+2 <= a.load[from] {
					a.load[from]--
					a.load[node]++
					for node != from {
						moved := by[node]
						node, a.leaders[moved] = a.leaders[moved], node
					}
					return true
				}
				queue = append(queue, node)
			}
		}
	}
	return false
}
