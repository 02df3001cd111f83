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
	"leat/cluster/internal/raftfault"
	"leat/cluster/reads"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log"
	"leat/log/bus"
)

// shards has the raft groups of this node: the metadata shard and the data shards. Its methods also look up topics and
// partitions. It is safe for concurrent use; shards are added while the node runs.
type shards struct {
	list atomic.Pointer[[]*shard] // shard n is the n-th one; a list is never changed
	// named is the number of data shards over which names are distributed. It never changes, so that a name stays in
	// its shard when shards are added.
	named int
	peers *peers       // reads the shards of which this node has no replica
	scope *reads.Scope // closed when the node stops
	// remoteLogMs is the highest log time in the answers of other nodes to reads.
	remoteLogMs watermark
}

func newShards(all ...*shard) *shards {
	s := &shards{scope: reads.NewScope()}
	s.list.Store(&all)
	return s
}

// life returns a context that ends when the node stops. It is for reads whose caller has no context.
func (s *shards) life() context.Context { return s.scope.Context() }

// put replaces a shard, and wakes the callers that wait for the old one. Only one goroutine at a time may call put and
// add.
func (s *shards) put(changed *shard) {
	all := slices.Clone(s.all())
	old := all[changed.id-1]
	lead := old.leader.Load()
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
		if local, ok := one.local(); ok {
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
	return newShard(id, nobody, 0, fsm.EmptyStore(), batch.NewClock(time.Now, unknown, 0), s.peers, nil)
}

// metaDocs returns the documents of the metadata shard whose key begins with prefix, as this node knows them.
func (s *shards) metaDocs(prefix string) []bus.Doc {
	return s.meta().store.Docs(prefix, "", math.MaxInt)
}

func (s *shards) leads(id uint64) bool {
	found := s.find(id)
	return found != nil && found.leads()
}

// applied returns the raft index that this node has applied in each shard.
func (s *shards) applied() map[uint64]uint64 {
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
func (s *shards) forName(name string) uint64 { return firstDataShard + hashName(name)%uint64(s.named) }

func hashName(name string) uint64 { return xxhash.Sum64String(name) }

// isFenced reports whether a partition is fenced in the shard where this node expects it.
func (s *shards) isFenced(topic string, partition int32) bool {
	t, in, err := s.locate(topic, partition)
	return err == nil && in.store.Moves().State(state.PartitionID{Topic: t.ID, Partition: partition}) == state.Fenced
}

// notOpen returns the error for a command whose partition was not in the shard. If the partition has moved, or the
// topic was deleted and created again, the error makes bus.RetryMoving repeat the command.
func (s *shards) notOpen(ctx context.Context, sent *state.Topic, partition int32, in *shard) error {
	if err := s.confirmUnlessDown(ctx, bus.MetaShard); err != nil {
		return err
	}
	if t, now, err := s.locate(sent.Name, partition); err == nil && (t.ID != sent.ID || now.id != in.id) {
		return raftfault.Moving()
	}
	return errUnknownTopic(sent.Name)
}

// ofTopic returns the shards that have partitions of a topic.
func (s *shards) ofTopic(t *state.Topic) (all []*shard) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(t.Shards))) {
		all = append(all, s.of(id))
	}
	return all
}

// places returns the shard of each partition in the topic table, except those of internal topics.
func (s *shards) places() map[state.PartitionID]uint64 {
	places := make(map[state.PartitionID]uint64)
	for _, t := range s.meta().store.Topics() {
		for partition, shard := range t.Shards {
			if !t.Internal {
				places[state.PartitionID{Topic: t.ID, Partition: int32(partition)}] = shard
			}
		}
	}
	return places
}

// topic returns a topic by name, nil if this node does not know it.
func (s *shards) topic(name string) *state.Topic { return s.meta().store.Topic(name) }

// latestTopic returns a topic as it was when latestTopic was called, or later. Without that, a change could go to a
// deleted topic of the same name.
func (s *shards) latestTopic(ctx context.Context, name string) (*state.Topic, error) {
	if err := s.confirm(ctx, bus.MetaShard); err != nil {
		return nil, err
	}
	if t := s.topic(name); t != nil {
		return t, nil
	}
	return nil, errUnknownTopic(name)
}

// locate returns a topic and the shard of one of its partitions.
func (s *shards) locate(topic string, partition int32) (*state.Topic, *shard, error) {
	t := s.topic(topic)
	if t == nil {
		return nil, nil, errUnknownTopic(topic)
	}
	if partition < 0 || int(partition) >= len(t.Shards) {
		return nil, nil, errUnknownPartition(topic, partition, int32(len(t.Shards)))
	}
	return t, s.of(t.Shards[partition]), nil
}

// partition returns the log of a partition and its shard.
func (s *shards) partition(topic string, partition int32) (*log.Partition, *shard, error) {
	t, in, err := s.locate(topic, partition)
	if err != nil {
		return nil, nil, err
	}
	p, err := in.partition(t, partition)
	return p, in, err
}

// partition returns the log of a partition, which is in this shard according to the topic table.
func (s *shard) partition(t *state.Topic, partition int32) (*log.Partition, error) {
	p, err := s.store.Partition(state.PartitionID{Topic: t.ID, Partition: partition})
	if err == nil && p == nil {
		err = errUnknownTopic(t.Name)
	}
	return p, err
}

// readPartition executes a read of a partition, on another node if necessary. It also returns the partition's shard.
func readPartition[A any, R reads.Read[A]](
	ctx context.Context, s *shards, topic string, partition int32, read func(state.PartitionID) R,
) (value A, in *shard, err error) {
	t, in, err := s.locate(topic, partition)
	if err != nil {
		return value, nil, err
	}
	id := state.PartitionID{Topic: t.ID, Partition: partition}
	if err := in.contents.ExpectPartition(ctx, id); err != nil {
		return value, in, err
	}
	value, err = reads.Do(ctx, in.contents, read(id))
	if fault.CodeOf(err) == reads.CodeNotOpen {
		return value, in, errUnknownTopic(topic)
	}
	return value, in, s.explainClosed(topic, in, err)
}

// status returns the status of a partition.
func (s *shards) status(topic string, partition int32) (bus.Partition, error) {
	status, in, err := readPartition(s.life(), s, topic, partition, func(id state.PartitionID) reads.Partition {
		return reads.Partition{ID: id}
	})
	if err != nil {
		return bus.Partition{}, err
	}
	status.Shard = in.id
	return status, nil
}

// awaitStatus is like status. But before it reports an unknown topic or partition, it waits until this node has
// everything that was acknowledged before the call, because another node may just have created it.
func (s *shards) awaitStatus(ctx context.Context, topic string, partition int32) (bus.Partition, error) {
	status, err := s.status(topic, partition)
	if f := fault.As(err); f == nil || f.Code != codeUnknownTopic && f.Code != codeUnknownPartition {
		return status, err
	}
	if err := s.confirm(ctx, bus.MetaShard); err != nil {
		return status, err
	}
	_, in, err := s.locate(topic, partition)
	if err != nil {
		return status, err
	}
	if err := s.confirmShard(ctx, in.id); err != nil {
		return status, err
	}
	return s.status(topic, partition)
}

// latestStatus is like status, but includes everything that was acknowledged before the call. Only the shard of the
// partition needs a majority.
func (s *shards) latestStatus(ctx context.Context, topic string, partition int32) (bus.Partition, error) {
	if _, in, err := s.locate(topic, partition); err == nil {
		ctx = s.together(ctx, readscope.Of(in.id))
	}
	if err := s.confirmUnlessDown(ctx, bus.MetaShard); err != nil {
		return bus.Partition{}, err
	}
	if _, in, err := s.locate(topic, partition); err == nil {
		if err := s.confirm(ctx, in.id); err != nil {
			return bus.Partition{}, err
		}
	}
	return s.awaitStatus(ctx, topic, partition)
}

// explainClosed replaces the error of a read from a closed log with the reason why the log was closed: the topic was
// deleted, the node is shutting down, or the shard is being restored from a snapshot. It returns other errors
// unchanged.
func (s *shards) explainClosed(topic string, shard *shard, err error) error {
	if fault.CodeOf(err) != "partition_closed" {
		return err
	}
	switch {
	case s.topic(topic) == nil:
		return errUnknownTopic(topic)
	case shard.store.Closed():
		return raftfault.ShuttingDown()
	}
	return raftfault.Restoring(shard.id)
}

const (
	codeUnknownTopic     = "unknown_topic"
	codeUnknownPartition = "invalid_partition"
)

func errUnknownTopic(name string) error {
	return fault.New(fault.NotFound, codeUnknownTopic, "There is no topic %q", name)
}

func errUnknownPartition(name string, partition, partitions int32) error {
	return fault.New(fault.Invalid, codeUnknownPartition,
		"Topic %q has partitions 0 to %d, not %d", name, partitions-1, partition)
}
