package split

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// load is something that can move to another shard.
type load[T any] struct {
	what  T
	shard uint64
	bytes int64
	// family is the same for loads that should be in different shards, such as the partitions of a topic.
	family uint64
}

// baseBytes is added to the weight of each load, because even an empty one needs a leader.
const baseBytes = 64 << 10

func (l *load[T]) weight() int64 { return l.bytes + baseBytes }

// plan chooses the loads that move to the shard to. shards is the number of data shards. Nearly empty loads are
// balanced separately, because they have no weight yet but will receive writes.
func plan[T any](all []load[T], to uint64, shards int) []load[T] {
	var large, small []load[T]
	for _, l := range all {
		if l.bytes > baseBytes {
			large = append(large, l)
		} else {
			small = append(small, l)
		}
	}
	return append(shareOf(large, to, shards), shareOf(small, to, shards)...)
}

// budget is the disk space that the loads of a plan may take.
type budget struct {
	left     int64 // bytes
	exceeded bool  // a load was left out
}

// within returns the loads that fit into the budget, and deducts their size from it.
func within[T any](b *budget, loads []load[T]) (fitting []load[T]) {
	for _, l := range loads {
		if l.bytes > b.left {
			b.exceeded = true
			continue
		}
		b.left -= l.bytes
		fitting = append(fitting, l)
	}
	return fitting
}

// shareOf takes from the largest shard, until to has an equal share or nothing would make the two more equal.
func shareOf[T any](all []load[T], to uint64, shards int) (chosen []load[T]) {
	var total int64
	weights, offers := make(map[uint64]int64), make(map[uint64][]load[T])
	for _, l := range all {
		total += l.weight()
		weights[l.shard] += l.weight()
		if l.shard < to { // nothing moves to an older shard
			offers[l.shard] = append(offers[l.shard], l)
		}
	}
	for shard := range offers {
		interleave(offers[shard], to<<32|shard)
	}
	for share := total / int64(shards); weights[to] < share && len(offers) > 0; {
		var from uint64
		for shard := range offers {
			if from == 0 || cmp.Or(cmp.Compare(weights[shard], weights[from]), cmp.Compare(from, shard)) > 0 {
				from = shard
			}
		}
		// The difference between the shards only shrinks, so a load that is too large for it stays so.
		i := slices.IndexFunc(offers[from], func(l load[T]) bool { return l.weight() < weights[from]-weights[to] })
		if i < 0 {
			delete(offers, from)
			continue
		}
		l := offers[from][i]
		chosen, offers[from] = append(chosen, l), offers[from][i+1:]
		weights[from] -= l.weight()
		weights[to] += l.weight()
	}
	return chosen
}

// interleave orders the loads of a shard so that any first part has about the same share of each family. It begins at a
// place that depends on seed, or the few loads that each shard gives would all be of the largest family.
func interleave[T any](loads []load[T], seed uint64) {
	type ranked struct {
		load[T]
		at float64
	}
	sizes, seen := make(map[uint64]int), make(map[uint64]int)
	for _, l := range loads {
		sizes[l.family]++
	}
	all := make([]ranked, len(loads))
	for i, l := range loads {
		all[i] = ranked{l, (float64(seen[l.family]) + 0.5) / float64(sizes[l.family])}
		seen[l.family]++
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(a.at, b.at) })
	first := rand.New(rand.NewPCG(seed, 0)).IntN(len(all))
	for i := range all {
		loads[i] = all[(first+i)%len(all)].load
	}
}

// batch is what moves together, from one shard.
type batch[T any] struct {
	from  uint64
	what  []T
	bytes int64
}

// batches divides loads into batches of at most size.
func batches[T any](loads []load[T], size int) (all []batch[T]) {
	loads = slices.Clone(loads)
	slices.SortStableFunc(loads, func(a, b load[T]) int { return cmp.Compare(a.shard, b.shard) })
	for _, l := range loads {
		if len(all) == 0 || all[len(all)-1].from != l.shard || len(all[len(all)-1].what) == size {
			all = append(all, batch[T]{from: l.shard})
		}
		last := &all[len(all)-1]
		last.what, last.bytes = append(last.what, l.what), last.bytes+l.bytes
	}
	return all
}
