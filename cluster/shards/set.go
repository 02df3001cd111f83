// Package shards is a node's view of the raft groups of its cluster. For each shard it tracks the leader, the health
// and the local replica if there is one. It proposes raft entries, runs the barriers for linearizable reads, and finds
// the shard of a partition.
package shards

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"leat/cluster/fsm"
	"leat/cluster/logtime"
	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/cluster/state"
	"leat/cluster/tier/archive"
	"leat/internal/taskgroup"
	"leat/log/bus"
)

// Set holds this node's view of all raft groups: the metadata shard and the data shards. Its methods also look up
// topics and partitions. It is safe for concurrent use; shards are added while the node runs.
type Set struct {
	list atomic.Pointer[[]*Shard] // all shards, with shard n at index n-1; the slice is copied on write
	// InitialCount is the number of data shards that the cluster began with. Names are hashed over these shards only,
	// so that a name stays in its shard when shards are added.
	InitialCount int
	Health       *Health
	// Archive reads the object store. It has to be set before a shard is created.
	Archive *archive.Archive

	peers *members.Peers   // used to read shards that have no local replica
	scope *taskgroup.Group // owns the goroutines of background reads; closed when the node stops
	// remoteLogMs is the highest log time that another node has returned in reply to a read from this node.
	remoteLogMs  HighWater
	leaderChange atomic.Pointer[chan struct{}] // closed at the next change of a leader
	// distant is true if, for some local replica, the round trip to a majority takes at least batch.MinRoundTrip.
	distant atomic.Bool
	// near is true if the round trips to all other nodes are as short as on a local network.
	near atomic.Bool
}

// NewSet returns an empty set of shards.
func NewSet(peers *members.Peers) *Set {
	set := &Set{peers: peers, scope: taskgroup.New(context.Background())}
	set.list.Store(new([]*Shard))
	set.leaderChange.Store(new(make(chan struct{})))
	set.Health = newHealth(set)
	return set
}

// Close cancels the context returned by Set.Context, and waits for the goroutines that Start has launched.
func (set *Set) Close() { set.scope.Close() }

// Start runs task in a goroutine that Close waits for. It does nothing after Close.
func (set *Set) Start(task func(life context.Context)) { set.scope.Go(task) }

// Context returns a context that ends when the node stops. It is for reads whose caller has no context.
func (set *Set) Context() context.Context { return set.scope.Context() }

// Put installs a Shard in place of the one with the same ID, and wakes the goroutines that wait on the old Shard. Only
// one goroutine at a time may call Put and Add.
func (set *Set) Put(changed *Shard) {
	all := slices.Clone(set.All())
	old := all[changed.ID-1]
	lead := old.Leader()
	changed.hearOfLeader(lead.ID, lead.ID, lead.Term)
	all[changed.ID-1] = changed
	set.list.Store(&all)
	old.setLeader(0, math.MaxUint64) // the maximum raft term forces a leader change, which wakes the waiters
	close(old.Replaced)
}

// Add appends a shard to the set. Its ID must be one more than that of the last shard.
func (set *Set) Add(next *Shard) {
	all := append(slices.Clip(set.All()), next)
	set.list.Store(&all)
}

// All returns the shards, the metadata shard first.
func (set *Set) All() []*Shard { return *set.list.Load() }

// Locals returns the shards of which this node keeps a replica.
func (set *Set) Locals() (kept []*Local) {
	for _, one := range set.All() {
		if local := one.Local(); local != nil {
			kept = append(kept, local)
		}
	}
	return kept
}

// FindLocal returns the shard with the given ID, or nil if this node has no replica of it.
func (set *Set) FindLocal(id uint64) *Local {
	if found := set.Find(id); found != nil {
		return found.local
	}
	return nil
}

// Data returns the data shards.
func (set *Set) Data() []*Shard { return set.All()[1:] }

// Meta returns the metadata shard.
func (set *Set) Meta() *Shard { return set.All()[0] }

// Find returns the shard with the given ID, or nil if this node does not know it yet.
func (set *Set) Find(id uint64) *Shard {
	if all := set.All(); id > 0 && id <= uint64(len(all)) {
		return all[id-1]
	}
	return nil
}

// Get returns the shard with the given ID, and never nil. If the shard was just added and this node does not know it
// yet, Get returns a placeholder without a replica and without a leader.
func (set *Set) Get(id uint64) *Shard {
	if found := set.Find(id); found != nil {
		return found
	}
	const nobody = math.MaxUint64 // no member has this ID, so this node never counts as the leader
	unset := logtime.NewNodeClock(time.Now, nil, slog.New(slog.DiscardHandler))
	return set.newShard(id, nobody, 0, fsm.EmptyStore(), logtime.NewShardClock(unset, 0), nil)
}

// MetaDocs returns the documents of the metadata shard whose key begins with prefix, as this node knows them.
func (set *Set) MetaDocs(prefix string) []bus.Doc {
	return set.Meta().Store.Docs(prefix, "", math.MaxInt)
}

// Leads reports whether this node is the leader of a shard.
func (set *Set) Leads(id uint64) bool {
	found := set.Find(id)
	return found != nil && found.Leads()
}

// Applied returns the raft index that this node has applied in each shard.
func (set *Set) Applied() map[uint64]uint64 {
	applied := make(map[uint64]uint64)
	for _, shard := range set.Locals() {
		applied[shard.ID] = shard.Store.Applied()
	}
	return applied
}

// TotalApplied returns the number of entries that this node has applied in all shards together.
func (set *Set) TotalApplied() (n uint64) {
	for _, shard := range set.Locals() {
		n += shard.Store.Applied()
	}
	return n
}

// Store returns the Store of a shard, an empty one if this node does not have the shard.
func (set *Set) Store(id uint64) *fsm.Store { return set.Get(id).Store }

// ForName returns the data shard to which a name hashes. The result never changes, even when shards are added.
func (set *Set) ForName(name string) uint64 {
	return membership.FirstDataShard + HashName(name)%uint64(set.InitialCount)
}

// HashName is the hash function that assigns names to shards and partitions. Stored data depends on it.
func HashName(name string) uint64 { return xxhash.Sum64String(name) }

// MetaStore implements members.LocalShards.
func (set *Set) MetaStore() *fsm.Store { return set.Meta().Store }

// MetaCaughtUp implements members.LocalShards.
func (set *Set) MetaCaughtUp() bool { return set.Meta().CaughtUp.Load() }

// LastID implements admission.ShardMemory.
func (set *Set) LastID() uint64 { return uint64(len(set.All())) }

// Memory implements admission.ShardMemory.
func (set *Set) Memory(id uint64) (m fsm.Memory, isLocal bool) {
	if local := set.FindLocal(id); local != nil {
		return local.Store.Memory(), true
	}
	return m, false
}

// HasTiered reports whether this cluster, or one that it was restored from, has begun an upload to an object store.
func (set *Set) HasTiered() bool {
	return len(set.Meta().Store.Docs(state.UsedPrefixesPrefix, "", 1)) > 0
}
