package cluster

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"leat/cluster/batch"
	"leat/cluster/fsm"
	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/cluster/reads"
	"leat/internal/feature"
	"leat/log/bus"
)

// shards has the raft groups of this node: the metadata shard and the data shards. Its methods also look up topics and
// partitions. It is safe for concurrent use; shards are added while the node runs.
type shards struct {
	list atomic.Pointer[[]*shard] // shard n is the n-th one; a list is never changed
	// named is the number of data shards over which names are distributed. It never changes, so that a name stays in
	// its shard when shards are added.
	named  int
	health *health
	// version returns the version of the cluster. It is set before the network is connected.
	version func() feature.Version

	peers *members.Peers // reads the shards of which this node has no replica
	scope *reads.Scope   // closed when the node stops
	// remoteLogMs is the highest log time in the answers of other nodes to reads.
	remoteLogMs watermark
	moved       atomic.Pointer[chan struct{}] // closed at the next change of a leader
	distant     atomic.Bool                   // see isDistant
	near        atomic.Bool                   // all other nodes are near, see members.AllNear
}

// newShards returns an empty set of shards.
func newShards(peers *members.Peers) *shards {
	s := &shards{peers: peers, scope: reads.NewScope()}
	s.list.Store(new([]*shard))
	s.moved.Store(new(make(chan struct{})))
	s.health = newHealth(s)
	return s
}

// close ends the context of life, and waits for the goroutines of start.
func (s *shards) close() { s.scope.Close() }

// start runs task in a goroutine that close waits for. It does nothing after close.
func (s *shards) start(task func(life context.Context)) { s.scope.Start(task) }

// life returns a context that ends when the node stops. It is for reads whose caller has no context.
func (s *shards) life() context.Context { return s.scope.Context() }

// put replaces a shard, and wakes the callers that wait for the old one. Only one goroutine at a time may call put and
// add.
func (s *shards) put(changed *shard) {
	all := slices.Clone(s.all())
	old := all[changed.id-1]
	lead := old.Leader()
	changed.hearOfLeader(lead.id, lead.id, lead.term)
	all[changed.id-1] = changed
	s.list.Store(&all)
	old.setLeader(0, math.MaxUint64) // the term makes it a change
	close(old.replaced)
}

// add adds the next shard.
func (s *shards) add(next *shard) {
	all := append(slices.Clip(s.all()), next)
	s.list.Store(&all)
}

// all returns the shards, the metadata shard first.
func (s *shards) all() []*shard { return *s.list.Load() }

// here returns the shards of which this node keeps a replica.
func (s *shards) here() (kept []*localShard) {
	for _, one := range s.all() {
		if local := one.local(); local != nil {
			kept = append(kept, local)
		}
	}
	return kept
}

// findHere returns a shard, nil if this node does not keep a replica of it.
func (s *shards) findHere(id uint64) *localShard {
	if found := s.find(id); found != nil {
		return found.kept
	}
	return nil
}

// data returns the data shards.
func (s *shards) data() []*shard { return s.all()[1:] }

func (s *shards) meta() *shard { return s.all()[0] }

// find returns a shard, nil if this node does not know it yet.
func (s *shards) find(id uint64) *shard {
	if all := s.all(); id > 0 && id <= uint64(len(all)) {
		return all[id-1]
	}
	return nil
}

// of returns the shard of a partition or document. It may just have been added, and not be known to this node yet: then
// of returns one without contents and without a leader.
func (s *shards) of(id uint64) *shard {
	if found := s.find(id); found != nil {
		return found
	}
	const nobody = math.MaxUint64 // no member has this number, so that nobody takes this node for the leader
	unknown := func(time.Time) (int64, bool) { return 0, false }
	return s.newShard(id, nobody, 0, fsm.EmptyStore(), batch.NewClock(time.Now, unknown, 0), nil)
}

// metaDocs returns the documents of the metadata shard whose key begins with prefix, as this node knows them.
func (s *shards) metaDocs(prefix string) []bus.Doc {
	return s.meta().store.Docs(prefix, "", math.MaxInt)
}

func (s *shards) leads(id uint64) bool {
	found := s.find(id)
	return found != nil && found.leads()
}

// Applied returns the raft index that this node has applied in each shard.
func (s *shards) Applied() map[uint64]uint64 {
	applied := make(map[uint64]uint64)
	for _, shard := range s.here() {
		applied[shard.id] = shard.store.Applied()
	}
	return applied
}

// entries returns the number of entries that this node has applied in all shards together.
func (s *shards) entries() (n uint64) {
	for _, shard := range s.here() {
		n += shard.store.Applied()
	}
	return n
}

// store returns the Store of a shard, an empty one if this node does not have the shard.
func (s *shards) store(id uint64) *fsm.Store { return s.of(id).store }

// forName returns the data shard for a name. It is the same on every call.
func (s *shards) forName(name string) uint64 {
	return membership.FirstDataShard + hashName(name)%uint64(s.named)
}

func hashName(name string) uint64 { return xxhash.Sum64String(name) }

// MetaStore implements LocalShards.
func (s *shards) MetaStore() *fsm.Store { return s.meta().store }

// MetaCaughtUp implements LocalShards.
func (s *shards) MetaCaughtUp() bool { return s.meta().caughtUp.Load() }

// LastID implements ShardMemory.
func (s *shards) LastID() uint64 { return uint64(len(s.all())) }

// Memory implements ShardMemory.
func (s *shards) Memory(id uint64) (m fsm.Memory, isHere bool) {
	if local := s.findHere(id); local != nil {
		return local.store.Memory(), true
	}
	return m, false
}
