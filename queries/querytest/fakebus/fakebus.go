// Package fakebus is an in-memory log and document store for tests of queries. It keeps records
// in the real segment files of package log, and can lose, delay and repeat transactions.
// TestContract runs the same checks against it and against a real node.
package fakebus

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/log/crashfs"
)

// Bus is the log and the documents. It is safe for concurrent use.
type Bus struct {
	// SegmentBytes is the size of the segment files of topics that are created afterwards, or 0 for the default.
	SegmentBytes int64

	mu      sync.Mutex
	files   *crashfs.Disk
	topics  map[string]*topic
	lastID  uint64
	mark    log.RaftIndex
	docs    map[docKey]bus.Doc
	version uint64
	changed map[uint64]chan struct{}
	timeMs  int64    // append time
	nowMs   int64    // log time
	gaps    bus.Gaps // of all partitions
	asked   int      // calls of Quiet
	applied func(bus.Txn)
	calls   int
	judge   func(call int, t bus.Txn) Outcome
	delayed []bus.Txn
	biggest int

	transactions map[*log.Partition]transactions
	moments      moments
}

type docKey struct {
	shard uint64
	key   string
}

type topic struct {
	bus.Topic
	shard uint64
	parts []*log.Partition
	last  []int64 // log time of the last append to each

	deletions log.Offset // see RemoveDeletions
	compacted bool
}

// DataShard is the shard of all queries.
const DataShard uint64 = 2

func New() *Bus {
	return &Bus{
		files: crashfs.New(0), topics: map[string]*topic{},
		docs: map[docKey]bus.Doc{}, changed: map[uint64]chan struct{}{},
		transactions: map[*log.Partition]transactions{},
	}
}

// Interfere sets a function that decides what happens to each transaction, numbered from 0; nil
// lets all of them pass. It is called with the bus locked.
func (b *Bus) Interfere(judge func(call int, t bus.Txn) Outcome) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.judge, b.calls = judge, 0
}

// Watch sets a function that is called with each transaction that is applied. It is called with
// the bus locked.
func (b *Bus) Watch(seen func(bus.Txn)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.applied = seen
}

// SetTime sets the append time of later records, in epoch ms. Log time is the latest of these.
func (b *Bus) SetTime(ms int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.timeMs = ms
	b.nowMs = max(b.nowMs, ms)
}

// Pass moves log time forward.
func (b *Bus) Pass(ms int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nowMs += ms
}

// BiggestTxn returns the size of the largest transaction so far, with its records and documents.
func (b *Bus) BiggestTxn() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.biggest
}

// CreateTopic makes a topic, which must not exist, in the metadata shard.
func (b *Bus) CreateTopic(name string, partitions int32) error {
	return b.CreateTopicIn(bus.MetaShard, name, partitions)
}

// CreateTopicIn makes a topic, which must not exist, in a shard.
func (b *Bus) CreateTopicIn(shard uint64, name string, partitions int32) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, err := b.create(name, partitions, shard, false)
	return err
}

// CreateOwned creates a topic for a source. It is idempotent, unless the topic exists and is not owned.
func (b *Bus) CreateOwned(_ context.Context, name string, shard uint64) (bus.Topic, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t := b.topics[name]; t != nil && t.Owned {
		return t.Topic, nil
	}
	if _, err := b.create(name, 1, shard, false); err != nil {
		return bus.Topic{}, err
	}
	b.topics[name].Owned = true
	return b.topics[name].Topic, nil
}

// CreateInternal implements bus.Topics.
func (b *Bus) CreateInternal(_ context.Context, name string, shard uint64) (bus.Topic, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t := b.topics[name]; t != nil {
		return t.Topic, nil
	}
	return b.create(name, 1, shard, true)
}

func (b *Bus) create(name string, partitions int32, shard uint64, internal bool) (bus.Topic, error) {
	if b.topics[name] != nil {
		return bus.Topic{}, fault.New(fault.Conflict, "topic_exists", "topic %q exists", name)
	}
	b.lastID++
	t := &topic{shard: shard, Topic: bus.Topic{
		ID: b.lastID, Name: name, Partitions: partitions, Internal: internal, CreatedMs: b.timeMs,
	}}
	for i := range partitions {
		p, err := log.Open(fmt.Sprintf("/%d/%d", t.ID, i), log.Options{FS: b.files, SegmentBytes: b.SegmentBytes})
		if err != nil {
			return bus.Topic{}, fmt.Errorf("open partition: %w", err)
		}
		t.parts, t.last = append(t.parts, p), append(t.last, b.nowMs)
	}
	b.topics[name] = t
	return t.Topic, nil
}

// Grow adds partitions to a topic until it has this number.
func (b *Bus) Grow(name string, partitions int32) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.topics[name]
	for i := t.Partitions; i < partitions; i++ {
		p, err := log.Open(fmt.Sprintf("/%d/%d", t.ID, i), log.Options{FS: b.files, SegmentBytes: b.SegmentBytes})
		if err != nil {
			return fmt.Errorf("open partition: %w", err)
		}
		t.parts, t.last = append(t.parts, p), append(t.last, b.nowMs)
	}
	t.Partitions = partitions
	return nil
}

// DeleteTopic implements manage.TopicAdmin.
func (b *Bus) DeleteTopic(_ context.Context, name string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.topics[name]
	if t == nil {
		return unknownTopic(name)
	}
	delete(b.topics, name)
	for _, p := range t.parts {
		if err := p.Close(); err != nil {
			return fmt.Errorf("delete topic: %w", err)
		}
	}
	return nil
}

func unknownTopic(name string) error {
	return fault.New(fault.NotFound, "unknown_topic", "topic %q does not exist", name)
}

// Append adds records without keys to a partition, as one batch.
func (b *Bus) Append(topic string, p int32, values ...[]byte) error {
	var block log.Block
	for _, v := range values {
		block.Add(nil, v)
	}
	return b.AppendBlock(topic, p, block)
}

// AppendBlock adds records to a partition.
func (b *Bus) AppendBlock(topic string, p int32, block log.Block) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, err := b.append(bus.Append{Topic: topic, Partition: p, Block: block})
	return err
}

func (b *Bus) append(a bus.Append) (log.Offset, error) {
	t := b.topics[a.Topic]
	if t == nil {
		return 0, unknownTopic(a.Topic)
	}
	if a.Block.Count == 0 {
		return 0, fault.New(fault.Invalid, "empty_body", "an append without records")
	}
	b.mark++
	t.last[a.Partition] = b.nowMs
	return t.parts[a.Partition].Append(log.Batch{RaftIndex: b.mark, TimeMs: b.timeMs, Blocks: []log.Block{a.Block}})
}

// Topic implements bus.Topics.
func (b *Bus) Topic(name string) (bus.Topic, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t := b.topics[name]; t != nil {
		return t.Topic, true
	}
	return bus.Topic{}, false
}

// InternalTopics implements manage.TopicAdmin.
func (b *Bus) InternalTopics() map[string]uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	shards := make(map[string]uint64)
	for name, t := range b.topics {
		if t.Internal {
			shards[name] = t.shard
		}
	}
	return shards
}

// TopicNames lists all topics, internal ones too.
func (b *Bus) TopicNames() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(maps.Keys(b.topics))
}

func (b *Bus) partition(name string, p int32) (*topic, *log.Partition, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.topics[name]
	if t == nil || int(p) >= len(t.parts) || p < 0 {
		return nil, nil, unknownTopic(name)
	}
	return t, t.parts[p], nil
}

// Partition implements bus.Topics.
func (b *Bus) Partition(name string, p int32) (bus.Partition, error) {
	t, part, err := b.partition(name, p)
	if err != nil {
		return bus.Partition{}, err
	}
	at, _ := b.committed(part)
	b.mu.Lock()
	at.Deletions, at.Compacted = t.deletions, t.compacted
	b.mu.Unlock()
	at.Partition, at.Bytes, at.Shard, at.CompactedTo = p, part.SizeBytes(), t.shard, part.RewrittenTo()
	return at, nil
}

// RemoveDeletions says that compaction may have removed deletions before an offset of each partition.
func (b *Bus) RemoveDeletions(name string, before log.Offset) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.topics[name].deletions = before
}

// Trim moves the first offset of a partition forward.
func (b *Bus) Trim(name string, p int32, before log.Offset) error {
	_, part, err := b.partition(name, p)
	if err != nil {
		return err
	}
	part.Trim(before)
	return nil
}

// Read implements bus.Topics.
func (b *Bus) Read(name string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	_, part, err := b.partition(name, p)
	if err != nil {
		return log.Frames{}, err
	}
	_, filter := b.committed(part)
	return part.ReadFiltered(filter, from, maxBytes, buf, true)
}

// Wait implements bus.Topics.
func (b *Bus) Wait(name string, p int32, after log.Offset) (<-chan struct{}, error) {
	_, part, err := b.partition(name, p)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if open := b.transactions[part].open; open != nil && after >= open.First {
		after = part.Next() // the end of the transaction wakes the caller
	}
	return part.Wait(after), nil
}

// AskedQuiet returns the number of calls of Quiet.
func (b *Bus) AskedQuiet() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.asked
}

// Quiet implements bus.Topics.
func (b *Bus) Quiet(ctx context.Context, name string, p int32, spanMs int64) (leftMs int64, end log.Offset, err error) {
	t, part, err := b.partition(name, p)
	if err != nil {
		return 0, 0, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.asked++
	return spanMs - (b.nowMs - t.last[p]), part.Next(), ctx.Err()
}

// LogTimes implements bus.Topics. It counts as a call of Quiet.
func (b *Bus) LogTimes(ctx context.Context, name string, _ int64) (list []bus.PartitionTime, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.topics[name]
	if t == nil {
		return nil, unknownTopic(name)
	}
	b.asked++
	for _, part := range t.parts {
		at := bus.PartitionTime{End: part.Next(), LogMs: b.nowMs, ClockMs: b.nowMs}
		if open := b.transactions[part].open; open != nil {
			at.End, at.LogMs = open.First, open.StartedMs
		}
		list = append(list, at)
	}
	return list, ctx.Err()
}

// AddGap adds a gap to all partitions. It must not begin before the log time, or before an earlier gap.
func (b *Bus) AddGap(gap bus.Gap) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.gaps = append(b.gaps, gap)
}

// Gaps implements bus.Topics.
func (b *Bus) Gaps(name string, p int32) (bus.Gaps, error) {
	_, _, err := b.partition(name, p)
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.gaps, err
}

// OffsetAtTime implements bus.Topics.
func (b *Bus) OffsetAtTime(name string, p int32, ms int64) (log.Offset, error) {
	_, part, err := b.partition(name, p)
	if err != nil {
		return 0, err
	}
	return part.OffsetAtTime(ms)
}

// Barrier implements bus.Topics: everything is visible at once.
func (b *Bus) Barrier(ctx context.Context, _ uint64, _ ...string) error { return ctx.Err() }

// Doc implements bus.Documents.
func (b *Bus) Doc(shard uint64, key string) (bus.Doc, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.docs[docKey{shard, key}], nil
}

// Docs implements bus.Documents.
func (b *Bus) Docs(shard uint64, prefix string) ([]bus.Doc, error) {
	return b.Stored(shard, prefix), nil
}

// Stored returns the documents whose key begins with prefix, sorted by key.
func (b *Bus) Stored(shard uint64, prefix string) []bus.Doc {
	b.mu.Lock()
	defer b.mu.Unlock()
	var list []bus.Doc
	for k, d := range b.docs {
		if k.shard == shard && strings.HasPrefix(k.key, prefix) {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(x, y bus.Doc) int { return strings.Compare(x.Key, y.Key) })
	return list
}

// DocsChanged implements bus.Documents.
func (b *Bus) DocsChanged(shard uint64) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.changed[shard] == nil {
		b.changed[shard] = make(chan struct{})
	}
	return b.changed[shard]
}

// NewShard implements source.ShardedStore.
func (b *Bus) NewShard(string) uint64 { return DataShard }

// UsableShards returns the only shard that new queries get.
func (b *Bus) UsableShards() []uint64 { return []uint64{DataShard} }

// DataShards implements bus.ShardLister. Tests move queries to the second one.
func (b *Bus) DataShards() []uint64 { return []uint64{DataShard, DataShard + 1} }

// AddedShards implements bus.ShardLister.
func (b *Bus) AddedShards() []uint64 { return nil }

// DataShard implements groups.Letters.
func (b *Bus) DataShard(string) uint64 { return DataShard }
