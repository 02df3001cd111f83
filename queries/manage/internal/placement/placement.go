// Package placement chooses the shard of a new query. A query runs on the node that leads its shard, so this spreads
// the work and the state of queries over the nodes.
package placement

import (
	"cmp"
	"slices"
	"time"
)

// Shard is a shard that accepts new queries.
type Shard struct {
	ID         uint64
	Leaderless bool // no leader is known now, so a query would not start at once
}

// Job describes a version of a query that has a job, unless it is paused or has ended.
type Job struct {
	Shard uint64
	// Busy is the share of the time in which the job works, and Memory its share of a node's memory for state.
	Busy, Memory float64
	// Unmeasured means that the job has yet to show how much it needs.
	Unmeasured bool
}

// MeasuringTime is how long a new or changed query counts as Unmeasured. Its figures are averages over about ten
// seconds, and it may first have to read a backlog.
const MeasuringTime = 30 * time.Second

// idleLoad is the load of a job that does nothing. It makes the number of queries decide among idle nodes.
const idleLoad = 0.0005

// Choose returns the shard for a new query, which is the least loaded one of the least loaded node. shards must not be
// empty. leaders maps each shard to its usual leader, even if the shard accepts no new queries.
//
// A job that is Unmeasured counts as much as the heaviest one. Otherwise all the queries of one deployment would go to
// the node that was least loaded before it.
func Choose(shards []Shard, jobs []Job, leaders map[uint64]string) uint64 {
	load := func(j Job) float64 { return idleLoad + j.Busy + j.Memory }
	heaviest := idleLoad
	for _, j := range jobs {
		heaviest = max(heaviest, load(j))
	}
	ofShards, ofNodes := map[uint64]float64{}, map[string]float64{}
	for _, j := range jobs {
		if j.Unmeasured {
			ofShards[j.Shard] += heaviest
		} else {
			ofShards[j.Shard] += load(j)
		}
	}
	for shard, load := range ofShards {
		ofNodes[leaders[shard]] += load
	}
	if led := slices.DeleteFunc(slices.Clone(shards), func(s Shard) bool { return s.Leaderless }); len(led) > 0 {
		shards = led
	}
	return slices.MinFunc(shards, func(a, b Shard) int {
		byNode := cmp.Compare(ofNodes[leaders[a.ID]], ofNodes[leaders[b.ID]])
		return cmp.Or(byNode, cmp.Compare(ofShards[a.ID], ofShards[b.ID]))
	}).ID
}
