// Package state has the state of a shard except its records: topics, partitions, group offsets, work queues,
// producers and their transactions, idempotency keys and documents. It is deterministic: the same operations in the
// same order give the same state and the same image on every replica. So it uses no clock, randomness or files, and no
// result depends on the order of a Go map or on goroutines.
//
// A State is not safe for concurrent use. The state machine that owns it has the lock.
package state

import (
	"maps"
	"math"
	"slices"
	"strings"

	"leat/log"
	"leat/log/bus"
)

// PartitionID identifies a partition by the number of its topic, which is never reused, unlike the name.
type PartitionID struct {
	Topic     uint64
	Partition int32
}

// GroupID names the committed offset of a consumer group in a partition.
type GroupID struct {
	PartitionID
	Group string
}

// Topic is an entry of the topic table, which is in the metadata shard.
type Topic struct {
	ID        uint64
	Name      string
	Internal  bool
	CreatedMs int64
	Shards    []uint64 // the shard of each partition; its length is the number of partitions
	KeyHash   uint8    // a bus.KeyHash; 0 if the topic is internal or owned
	Owned     bool     // by a source, see bus.Topic.Source
	Mirrored  bool     // see bus.Topic.Mirrored
	Packs     bool     // see bus.Topic.Packs; false if the topic is internal or owned
}

const (
	kindOwned    = 0x80 // the Kind of a topic that a source owns
	kindPacks    = 0x40 // the bit of Kind for Packs
	kindMirrored = 0x20 // the bit of Kind for Mirrored
)

// Source returns the name of the source that owns or mirrors the topic, or "" if there is none.
func (t *Topic) Source() string {
	return (&bus.Topic{Name: t.Name, Owned: t.Owned, Mirrored: t.Mirrored}).Source()
}

// Kind encodes Internal, Owned, Mirrored, KeyHash and Packs in a byte. It is 0 or 1, as in older versions, for a topic
// without the last four.
func (t *Topic) Kind() (kind byte) {
	switch {
	case t.Owned:
		return kindOwned
	case t.Internal:
		return 1
	case t.KeyHash > 0:
		kind = 1 + t.KeyHash
	}
	if t.Mirrored {
		kind |= kindMirrored
	}
	if t.Packs {
		kind |= kindPacks
	}
	return kind
}

// SetKind is the reverse of Kind.
func (t *Topic) SetKind(kind byte) {
	if t.Owned = kind == kindOwned; !t.Owned {
		t.Mirrored, kind = kind&kindMirrored != 0, kind&^kindMirrored
		t.Packs, kind = kind&kindPacks != 0, kind&^kindPacks
		t.Internal, t.KeyHash = kind == 1, max(kind, 1)-1
	}
}

// Partition is a partition that this shard stores.
type Partition struct {
	First      log.Offset // records before it have been deleted
	Compaction Compaction
	MoveState  MoveState
	ArrivedMs  int64 // log time of the last import of records from another shard, 0 = it was created here
	// Objects have the records from First to Local, in TieredBytes of the object store.
	Objects     Objects
	TieredBytes int64

	gaps bus.Gaps // used in place of those of the shard if ArrivedMs is set
	keys keyWindow
	txns partitionTxns
}

// State is the state of one shard. The zero value is not usable; see New.
type State struct {
	Producers ProducerSet
	Slots     Slots

	logTimeMs       int64
	gaps            bus.Gaps
	recordsGaps     bool
	lastTopic       uint64
	topics          sortedMap[*Topic]
	topicsByID      map[uint64]*Topic
	partitions      map[PartitionID]*Partition
	keyed           int   // partitions that remember idempotency keys
	keysDueMs       int64 // not after the log time at which one of them can forget a key; 0 = never
	fenced          int   // partitions whose MoveState is Fenced
	objects         int   // listed by the partitions
	groups          tree[groupOffset]
	noteBytes       int64 // of the metadata in groups and in pending offsets
	pending         int   // see Groups.Pending
	txnRanges       int   // see TxnRanges
	queues          queues
	docs            sortedMap[storedDoc]
	docBytes        int64
	docSweep        docSweep
	usage           Usage           // of documents, idempotency keys and committed offsets
	retained        map[*View]int64 // see Retained
	docVersion      uint64
	namespaceWrites *uint64          // see NamespacesRevision
	expiring        dueSet           // due(time, key) of the documents that expire
	expired         sortedMap[int64] // when documents expired, by key
	forgetting      dueSet           // due(time, key) of when to remove these
	changes         []Change
	silent          bool       // changes are not recorded
	ascending       bool       // documents are written in the order of their keys
	replay          *docReplay // nil unless operations are replayed from a file
}

// groupOffset is a group's committed offset.
type groupOffset struct {
	id     GroupID
	offset log.Offset
	note   *Note // nil = none
}

// groupsOf returns the first possible key of the group offsets of a topic.
func groupsOf(topic uint64) groupOffset {
	return groupOffset{id: GroupID{PartitionID: PartitionID{Topic: topic, Partition: math.MinInt32}}}
}

// New returns an empty state.
func New() *State {
	before := func(a, b groupOffset) bool { return compareGroups(a.id, b.id) < 0 }
	return &State{
		topicsByID:      make(map[uint64]*Topic),
		partitions:      make(map[PartitionID]*Partition),
		groups:          newTree(before),
		queues:          newQueues(),
		Producers:       newProducerSet(),
		Slots:           Slots{changed: newMap[uint64]()},
		topics:          newMap[*Topic](),
		docs:            newMap[storedDoc](),
		namespaceWrites: new(uint64),
		expired:         newMap[int64](),
		expiring:        newDueSet(),
		forgetting:      newDueSet(),
	}
}

// LogTimeMs returns the log time: the latest timestamp of an applied proposal.
func (s *State) LogTimeMs() int64 { return s.logTimeMs }

// Topic returns a topic by name, nil if there is none. The result is shared and must not be changed.
func (s *State) Topic(name string) *Topic {
	t, _ := s.topics.Get(name)
	return t
}

// TopicByID is like Topic, but finds it by its ID.
func (s *State) TopicByID(id uint64) *Topic { return s.topicsByID[id] }

// Topics returns all topics, including internal ones, sorted by name.
func (s *State) Topics() []*Topic { return s.topics.Values() }

// SourceTopics returns the topics that a source owns or mirrors, sorted by name.
func (s *State) SourceTopics(source string) (owned []*Topic) {
	prefix := bus.SourceTopic(source, "")
	s.topics.Ascend(prefix, func(name string, t *Topic) bool {
		if !strings.HasPrefix(name, prefix) {
			return false
		}
		if t.Owned || t.Mirrored {
			owned = append(owned, t)
		}
		return true
	})
	return owned
}

// LastTopic returns the highest topic ID that was ever assigned.
func (s *State) LastTopic() uint64 { return s.lastTopic }

// Partition returns a partition of this shard, nil if it is not open.
func (s *State) Partition(id PartitionID) *Partition { return s.partitions[id] }

// Partitions returns the partitions of this shard, sorted by topic and number.
func (s *State) Partitions() []PartitionID { return sortedPartitions(s.partitions) }

// TopicIDs returns the IDs of the topics with partitions in this shard, ascending.
func (s *State) TopicIDs() []uint64 { return s.topicsWith(func(*Partition) bool { return true }) }

// CompactedTopicIDs is like TopicIDs, for the partitions whose Compaction is active.
func (s *State) CompactedTopicIDs() []uint64 {
	return s.topicsWith(func(p *Partition) bool { return p.Compaction.Active() })
}

func (s *State) topicsWith(wanted func(*Partition) bool) []uint64 {
	ids := make(map[uint64]struct{})
	for id, p := range s.partitions {
		if wanted(p) {
			ids[id.Topic] = struct{}{}
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// HasFenced reports whether there are partitions whose MoveState is Fenced.
func (s *State) HasFenced() bool { return s.fenced > 0 }

// Groups returns the offsets of consumer groups.
func (s *State) Groups() Groups { return Groups{s} }

// Key returns the entry of an idempotency key.
func (s *State) Key(id PartitionID, key KeyHash) (KeyEntry, bool) {
	p := s.partitions[id]
	if p == nil {
		return KeyEntry{}, false
	}
	return p.keys.find(key)
}
