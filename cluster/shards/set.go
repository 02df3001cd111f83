// Package shards is a node's view of the raft groups of its cluster. For each shard it has the leader, the health and
// the local replica if there is one. It proposes entries, confirms linearizable reads, and finds the shard of a
// partition.
package shards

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

// Set has the raft groups of this node: the metadata shard and the data shards. Its methods also look up topics and
// partitions. It is safe for concurrent use; shards are added while the node runs.
type Set struct {
	list atomic.Pointer[[]*Shard] // shard n is the n-th one; a list is never changed
	// Named is the number of data shards over which names are distributed. It never changes, so that a name stays in
	// its shard when shards are added.
	Named  int
	Health *health
	// Version returns the version of the cluster. It is set before the network is connected.
	Version func() feature.Version

	peers *members.Peers // reads the shards of which this node has no replica
	scope *reads.Scope   // closed when the node stops
	// remoteLogMs is the highest log time in the answers of other nodes to reads.
	remoteLogMs Watermark
	moved       atomic.Pointer[chan struct{}] // closed at the next change of a leader
	distant     atomic.Bool                   // see IsDistant
	near        atomic.Bool                   // all other nodes are near, see members.AllNear
}

// NewSet returns an empty set of shards.
func NewSet(peers *members.Peers) *Set {
	s := &Set{peers: peers, scope: reads.NewScope()}
	s.list.Store(new([]*Shard))
	s.moved.Store(new(make(chan struct{})))
	s.Health = newHealth(s)
	return s
}

// Close ends the context of life, and waits for the goroutines of start.
func (s *Set) Close() { s.scope.Close() }

// Start runs task in a goroutine that close waits for. It does nothing after close.
func (s *Set) Start(task func(life context.Context)) { s.scope.Start(task) }

// Life returns a context that ends when the node stops. It is for reads whose caller has no context.
func (s *Set) Life() context.Context { return s.scope.Context() }

// Put replaces a shard, and wakes the callers that wait for the old one. Only one goroutine at a time may call put and
// add.
func (s *Set) Put(changed *Shard) {
	all := slices.Clone(s.All())
	old := all[changed.Id-1]
	lead := old.Leader()
	changed.hearOfLeader(lead.Id, lead.Id, lead.Term)
	all[changed.Id-1] = changed
	s.list.Store(&all)
	old.setLeader(0, math.MaxUint64) // the term makes it a change
	close(old.Replaced)
}

// Add adds the next shard.
func (s *Set) Add(next *Shard) {
	all := append(slices.Clip(s.All()), next)
	s.list.Store(&all)
}

// All returns the shards, the metadata shard first.
func (s *Set) All() []*Shard { return *s.list.Load() }

// Here returns the shards of which this node keeps a replica.
func (s *Set) Here() (kept []*Local) {
	for _, one := range s.All() {
		if local := one.Local(); local != nil {
			kept = append(kept, local)
		}
	}
	return kept
}

// FindHere returns a shard, nil if this node does not keep a replica of it.
func (s *Set) FindHere(id uint64) *Local {
	if found := s.Find(id); found != nil {
		return found.kept
	}
	return nil
}

// Data returns the data shards.
func (s *Set) Data() []*Shard { return s.All()[1:] }

func (s *Set) Meta() *Shard { return s.All()[0] }

// Find returns a shard, nil if this node does not know it yet.
func (s *Set) Find(id uint64) *Shard {
	if all := s.All(); id > 0 && id <= uint64(len(all)) {
		return all[id-1]
	}
	return nil
}

// Of returns the shard of a partition or document. It may just have been added, and not be known to this node yet: then
// of returns one without contents and without a leader.
func (s *Set) Of(id uint64) *Shard {
	if found := s.Find(id); found != nil {
		return found
	}
	const nobody = math.MaxUint64 // no member has this number, so that nobody takes this node for the leader
	unknown := func(time.Time) (int64, bool) { return 0, false }
	return s.newShard(id, nobody, 0, fsm.EmptyStore(), batch.NewClock(time.Now, unknown, 0), nil)
}

// MetaDocs returns the documents of the metadata shard whose key begins with prefix, as this node knows them.
func (s *Set) MetaDocs(prefix string) []bus.Doc {
	return s.Meta().Store.Docs(prefix, "", math.MaxInt)
}

func (s *Set) Leads(id uint64) bool {
	found := s.Find(id)
	return found != nil && found.Leads()
}

// Applied returns the raft index that this node has applied in each shard.
func (s *Set) Applied() map[uint64]uint64 {
	applied := make(map[uint64]uint64)
	for _, shard := range s.Here() {
		applied[shard.Id] = shard.Store.Applied()
	}
	return applied
}

// Entries returns the number of entries that this node has applied in all shards together.
func (s *Set) Entries() (n uint64) {
	for _, shard := range s.Here() {
		n += shard.Store.Applied()
	}
	return n
}

// Store returns the Store of a shard, an empty one if this node does not have the shard.
func (s *Set) Store(id uint64) *fsm.Store { return s.Of(id).Store }

// ForName returns the data shard for a name. It is the same on every call.
func (s *Set) ForName(name string) uint64 {
	return membership.FirstDataShard + HashName(name)%uint64(s.Named)
}

func HashName(name string) uint64 { return xxhash.Sum64String(name) }

// MetaStore implements LocalShards.
func (s *Set) MetaStore() *fsm.Store { return s.Meta().Store }

// MetaCaughtUp implements LocalShards.
func (s *Set) MetaCaughtUp() bool { return s.Meta().CaughtUp.Load() }

// LastID implements ShardMemory.
func (s *Set) LastID() uint64 { return uint64(len(s.All())) }

// Memory implements ShardMemory.
func (s *Set) Memory(id uint64) (m fsm.Memory, isHere bool) {
	if local := s.FindHere(id); local != nil {
		return local.Store.Memory(), true
	}
	return m, false
}
