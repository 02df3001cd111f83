package cluster

import (
	"sync"
	"time"

	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/tick"
	"leat/log/bus"
)

// The limits of the pauses in which writes wait for their turn, see roundRobin.
const (
	// pauseLength also covers the next millisecond, in which the writes that were under way may be stored.
	pauseLength = 2 * time.Millisecond
	// A topic earns a pause every pauseEvery, and saves at most savedPauses.
	pauseEvery  = 100 * time.Millisecond
	savedPauses = 16
)

// roundRobin chooses the partitions for a topic's writes without a key. It is safe for concurrent use.
//
// Each partition has a turn that lasts for one raft proposal, so that many small appends can share a few storage
// frames. For a client that waits for each response, the partition changes with every append.
//
// Only partitions whose shard this node leads have turns. If there are none, all partitions do, and the partition
// changes with every append, because the batching then happens on other nodes.
//
// Readers order records by append time, and those of one millisecond by partition. So a write must not go to a lower
// partition than an acknowledged one until that millisecond is over. It waits for that, which keeps the sequence of
// turns. Frequent waits would limit the throughput, so they are confined to a few pauses. At other times the write goes
// to the partition of the acknowledged one, which then skips turns until the others have caught up.
type roundRobin struct {
	mu        sync.Mutex
	partition int32         // whose turn it is
	batch     uint32        // the number of the turn's proposal, see batch.Coalescer.NextBatch
	writes    int           // in this turn
	surplus   map[int32]int // the writes that a partition has got out of turn, and not made up for

	// The acknowledged write that readers order last. latestMs is at least its append time.
	latestPartition int32
	latestMs        int64

	pauseEnd  time.Time
	pausesDue time.Time // when all pauses so far will have been earned
}

// roundRobinOf returns the roundRobin of a topic.
func (s *topicState) roundRobinOf(topic *state.Topic) *roundRobin {
	have, ok := s.roundRobins.Load(topic.ID)
	if !ok {
		have, _ = s.roundRobins.LoadOrStore(topic.ID, &roundRobin{writes: 1, surplus: make(map[int32]int)})
	}
	return have.(*roundRobin)
}

// pruneRoundRobins removes the round-robin state of every topic that is not in topics.
func (s *topicState) pruneRoundRobins(topics []*state.Topic) {
	known := make(map[uint64]bool)
	for _, topic := range topics {
		known[topic.ID] = true
	}
	s.roundRobins.Range(func(id, _ any) bool {
		if !known[id.(uint64)] {
			s.roundRobins.Delete(id)
		}
		return true
	})
}

// KeylessPartition chooses the partition for records without a key that are not written with Append. The caller has to
// call stored after it has written them, and before it acknowledges them.
func (t *Topics) KeylessPartition(of bus.Topic) (partition int32, stored func()) {
	topic := t.shards.Topic(of.Name)
	if topic == nil || topic.ID != of.ID { // the write is going to fail
		return 0, func() {}
	}
	turns := t.shared.roundRobinOf(topic)
	partition = turns.next(t.shards, topic) % of.Partitions
	return partition, func() { turns.noteStored(t.shards.Get(topic.Shards[partition]), partition) }
}

// next returns the partition for a write. It may wait for a few milliseconds.
func (r *roundRobin) next(set *shards.Set, topic *state.Topic) int32 {
	for {
		if partition, ok := r.tryNext(set, topic); ok || tick.Sleep(set.Context(), time.Millisecond) != nil {
			return partition
		}
	}
}

// tryNext returns false if the write has to wait.
func (r *roundRobin) tryNext(set *shards.Set, topic *state.Topic) (partition int32, ok bool) {
	count := int32(len(topic.Shards)) // another caller may know of more partitions
	shardOf := func(partition int32) *shards.Shard { return set.Get(topic.Shards[partition%count]) }
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := shardOf(r.partition); !s.Leads() || r.writes > 0 && s.Coalescer.NextBatch() != r.batch {
		r.endTurn(set, topic)
	}
	if s := shardOf(r.latestPartition); r.partition < r.latestPartition && s.Leads() && s.Clock.NowMs() <= r.latestMs {
		if r.mayPause() {
			return r.latestPartition % count, false
		}
		r.surplus[r.latestPartition]++
		return r.latestPartition % count, true
	}
	if r.writes++; r.writes == 1 {
		r.batch = shardOf(r.partition).Coalescer.NextBatch()
	}
	return r.partition % count, true
}

// endTurn passes the turn to the next partition whose surplus is less than a turn. The caller holds r.mu.
func (r *roundRobin) endTurn(set *shards.Set, topic *state.Topic) {
	turn := max(1, r.writes)
	for r.writes = 0; ; r.surplus[r.partition] -= turn {
		r.partition = preferLed(set, topic, (r.partition+1)%int32(len(topic.Shards)))
		if r.surplus[r.partition] < turn {
			return
		}
	}
}

// mayPause reports whether a write may wait, and begins a pause if necessary. The caller holds r.mu.
func (r *roundRobin) mayPause() bool {
	now := time.Now()
	if now.Before(r.pauseEnd) {
		return true
	}
	owed := max(0, r.pausesDue.Sub(now)) + pauseEvery
	if owed > savedPauses*pauseEvery {
		return false
	}
	r.pauseEnd, r.pausesDue = now.Add(pauseLength), now.Add(owed)
	return true
}

// noteStored records a write that s has applied, and that is about to be acknowledged.
func (r *roundRobin) noteStored(s *shards.Shard, partition int32) {
	if !s.Leads() {
		return
	}
	ms := s.Store.LogTimeMs()
	r.mu.Lock()
	defer r.mu.Unlock()
	if ms > r.latestMs || ms == r.latestMs && partition > r.latestPartition {
		r.latestPartition, r.latestMs = partition, ms
	}
}

// preferLed returns the first partition whose shard this node leads, searching cyclically from the given partition. If
// there is none, it returns the first partition whose shard is not down, or else the given partition.
func preferLed(s *shards.Set, topic *state.Topic, partition int32) int32 {
	count := int32(len(topic.Shards))
	for i := range count {
		if next := (partition + i) % count; s.Leads(topic.Shards[next]) {
			return next
		}
	}
	for i := range count {
		if next := (partition + i) % count; !s.Get(topic.Shards[next]).IsDown() {
			return next
		}
	}
	return partition
}
