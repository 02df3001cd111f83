// Package retention stores the settings of topics, and removes the records that those settings no longer retain. It
// trims partitions by age and size, compacts them by key, and deletes records on request.
package retention

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"leat/cluster/disk"
	"leat/cluster/fsm"
	"leat/cluster/internal/raftfault"
	"leat/cluster/members"
	"leat/cluster/proposal"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/feature"
	"leat/internal/memory"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
)

// retentionEvery is the interval at which retention policies are enforced.
const retentionEvery = time.Second

// Storage manages the settings of topics, deletes and compacts their records, and reports the free disk space.
type Storage struct {
	config  Config
	shards  *shards.Set // shorthand for config.Shards
	replays Replays     // reports the records that queries need for crash recovery; may be nil
	mirrors MirrorGuard // may be nil
}

// Config has the dependencies of a Storage.
type Config struct {
	Shards *shards.Set
	Peers  *members.Peers
	// Router routes client requests. It may fail with NotLeader instead of forwarding them to the shard's leader.
	Router     *routing.Router
	Forwarding *routing.Router // always forwards commands to the shard's leader
	Documents  Transactor      // executes document transactions through Config.Router
	Forwarded  Transactor      // is like Documents, but uses Config.Forwarding
	Pins       Pins
	Disk       *disk.Space
	Memory     *memory.Budget
	Logger     *slog.Logger
	Require    func(context.Context, feature.Feature) error // fails if the version of the cluster lacks the feature
}

// Transactor atomically changes documents and trims partitions in one shard.
type Transactor interface {
	Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error)
}

// Pins protects records that are newer than a pinned moment from compaction. Queries need the partition's contents as
// of that moment, so newer records must not supersede older ones yet.
type Pins interface {
	// FirstNeeded returns the offset at which compaction of a partition must stop.
	FirstNeeded(p *log.Partition) (log.Offset, error)
}

// New returns a Storage. Call UseReplays to keep it from deleting records that queries need for crash recovery.
func New(c Config) *Storage { return &Storage{config: c, shards: c.Shards} }

// Retention returns the effective retention policy of a topic. Limits that the topic does not set come from the policy
// for all topics. A limit of 0 means unlimited.
func (s *Storage) Retention(topic string) (bus.Retention, error) {
	return s.PartitionRetention(topic, bus.AnyPartition)
}

// PartitionRetention is like Retention, but also applies the overrides set for the given partition.
func (s *Storage) PartitionRetention(topic string, partition int32) (bus.Retention, error) {
	t := s.shards.Topic(topic)
	if t == nil {
		return bus.Retention{}, raftfault.UnknownTopic(topic)
	}
	return s.policy(t, partition)
}

// policy returns the effective policy of a partition. A limit of 0 means unlimited.
func (s *Storage) policy(t *state.Topic, partition int32) (bus.Retention, error) {
	docs := s.metaDocs(retentionKey(nil, 0), retentionKey(t, bus.AnyPartition), retentionKey(t, partition))
	own := decodePolicies(docs).of(t.ID)
	return own.of(partition)
}

// metaDocs returns those of some documents of the metadata shard that exist.
func (s *Storage) metaDocs(keys ...string) (docs []bus.Doc) {
	for _, key := range keys {
		if d, ok := s.shards.Meta().Store.Doc(key); ok {
			docs = append(docs, d)
		}
	}
	return docs
}

// TopicsWithPolicies returns the IDs of the topics that have policies of their own.
func (s *Storage) TopicsWithPolicies() (ids []uint64) {
	for _, d := range s.shards.MetaDocs(retentionPrefix) {
		topic, _, _ := strings.Cut(d.Key[len(retentionPrefix):], "/")
		if id, err := strconv.ParseUint(topic, 10, 64); err == nil { // skip "*", the default policy for all topics
			ids = append(ids, id)
		}
	}
	return slices.Compact(ids)
}

// DeletePolicies deletes the policies of a topic that was deleted.
func (s *Storage) DeletePolicies(ctx context.Context, topic uint64) error {
	own := retentionPrefix + strconv.FormatUint(topic, 10)
	txn := bus.Txn{Shard: bus.MetaShard}
	for _, d := range s.shards.MetaDocs(own) {
		if d.Key == own || strings.HasPrefix(d.Key, own+"/") {
			txn.Deletes = append(txn.Deletes, d.Key)
		}
	}
	if len(txn.Deletes) == 0 {
		return nil
	}
	_, err := s.config.Documents.Transact(ctx, txn)
	return err
}

// RunTrimming periodically deletes the records that retention policies do not keep, until ctx ends.
func (s *Storage) RunTrimming(ctx context.Context) {
	trimmer := s.NewTrimmer()
	for range tick.Every(ctx, retentionEvery) {
		if len(s.shards.Meta().Store.Docs(retentionPrefix, "", 1)) == 0 {
			continue
		}
		if err := trimmer.TrimAll(ctx); err != nil && ctx.Err() == nil {
			s.config.Logger.Warn("retention not enforced in time", "error", err)
		}
	}
}

// Trimmer enforces the retention policies. It is not safe for concurrent use.
type Trimmer struct {
	storage *Storage
	idle    map[uint64]idlePeriod // the periods in which shards have nothing to trim, by shard ID
}

// NewTrimmer returns a Trimmer. Its first call of TrimAll examines every shard that this node leads.
func (s *Storage) NewTrimmer() *Trimmer {
	return &Trimmer{storage: s, idle: make(map[uint64]idlePeriod)}
}

// TrimAll enforces the policies in all shards whose leader is this node, with one transaction per shard.
func (t *Trimmer) TrimAll(ctx context.Context) error {
	s := t.storage
	if !slices.ContainsFunc(s.shards.Data(), (*shards.Shard).Leads) {
		return nil
	}
	if err := s.shards.Confirm(ctx, bus.MetaShard); err != nil {
		return err // do not trim with policies that may be stale
	}
	due, err := s.dueTrims(ctx, t.idle)
	for shard, trims := range due {
		c := proposal.Txn{Trims: trims}
		_, failed := s.config.Router.Call(ctx, s.shards.Get(shard), 64+32*len(trims), c.Encode)
		err = cmp.Or(err, failed)
	}
	return err
}

// idlePeriod caches the fact that a shard has nothing to trim, so that the Trimmer can skip the shard. The cached
// result expires at untilMs. It also becomes stale when the shard or the metadata shard applies a raft entry, which may
// add records or change a policy. Compaction and repair add no records, so they do not invalidate the cache.
type idlePeriod struct {
	applied, metaApplied uint64 // the applied raft indexes of the shard and the metadata shard when the period began
	untilMs              int64  // log time at which the first record expires
}

// dueTrims returns, for each shard that this node leads, the partitions that retention has to trim and their new first
// offsets. If a partition cannot be read, for example because a file is damaged, dueTrims returns the first such error
// together with the trims of the other partitions.
//
// idle is a cache of the shards that have nothing to trim. dueTrims skips shards with a valid cache entry, and
// refreshes the other entries.
func (s *Storage) dueTrims(ctx context.Context, idle map[uint64]idlePeriod) (due map[uint64][]state.Trim, err error) {
	due = make(map[uint64][]state.Trim)
	names := make(map[uint64]string) // topic ID → name, for the topics to be trimmed
	meta := s.shards.Meta().Store
	metaApplied, topics := meta.Applied(), meta.Topics()
	// Read the topics before the policies. In the opposite order, a topic created in between would appear without its
	// policy.
	all := sync.OnceValue(func() policies { return decodePolicies(s.shards.MetaDocs(retentionPrefix)) })
	for _, in := range s.shards.Data() {
		next := idlePeriod{applied: in.Store.Applied(), metaApplied: metaApplied}
		last, ok := idle[in.ID]
		if !in.Leads() || ok && last.applied == next.applied && last.metaApplied == metaApplied &&
			in.Clock.NowMs() < last.untilMs {
			continue
		}
		trims, untilMs, failed := dueTrims(in, topics, all())
		err = cmp.Or(err, failed)
		if len(trims) == 0 && failed == nil {
			next.untilMs = untilMs
		}
		idle[in.ID] = next
		for _, trim := range s.limitMirrorTrims(in, trims, all) {
			if t := meta.TopicByID(trim.ID.Topic); t != nil {
				due[in.ID], names[t.ID] = append(due[in.ID], trim), t.Name
			}
		}
	}
	replays := s.replayed(ctx, slices.Collect(maps.Values(names))...)
	for _, trims := range due {
		for i, t := range trims {
			at := bus.TopicPartition{Topic: names[t.ID.Topic], Partition: t.ID.Partition}
			trims[i].First = beforeReplays(t.First, replays[at])
		}
	}
	return due, err
}

// dueTrims returns the trims that the policies require in the partitions of a shard, and the log time at which the
// first of the remaining records expires.
func dueTrims(s *shards.Shard, topics []*state.Topic, all policies) (trims []state.Trim, expiryMs int64, err error) {
	expiryMs = math.MaxInt64
	for _, t := range topics {
		if t.Internal || t.Owned || !slices.Contains(t.Shards, s.ID) {
			continue
		}
		own := all.of(t.ID)
		for partition, shard := range t.Shards {
			if shard != s.ID {
				continue
			}
			trim, ownMs, failed := dueTrim(s, state.PartitionID{Topic: t.ID, Partition: int32(partition)}, &own)
			expiryMs, err = min(expiryMs, ownMs), cmp.Or(err, failed)
			if trim.First > 0 {
				trims = append(trims, trim)
			}
		}
	}
	return trims, expiryMs, err
}

// dueTrim returns the new first offset that retention requires for one partition, and the log time at which its next
// record expires. trim.First is 0 if there is nothing to delete.
func dueTrim(s *shards.Shard, id state.PartitionID, own *topicPolicies) (trim state.Trim, expiryMs int64, err error) {
	trim.ID = id
	policy, err := own.of(id.Partition)
	if err != nil || policy == (bus.Retention{}) || !policy.Cleanup.Deletes() {
		return trim, math.MaxInt64, err
	}
	p, _ := s.Store.Partition(id)
	if p == nil {
		return trim, 0, nil // the partition is being opened or restored; check again on the next pass
	}
	first := s.Store.Tiered(id, p).First
	kept, expiryMs, err := firstKept(s, id, p, policy)
	if kept > first {
		trim.First = kept
	}
	return trim, expiryMs, err
}

// firstKept returns the first offset that a policy keeps in a partition. expiryMs is the log time at which the TTL will
// remove the next record.
func firstKept(
	s *shards.Shard, id state.PartitionID, p *log.Partition, policy bus.Retention,
) (first log.Offset, expiryMs int64, err error) {
	first, err = fsm.SearchTiered(s.Store, id, p, func(t fsm.Tiered) (kept log.Offset, err error) {
		kept, expiryMs, err = firstKeptOf(&t, p, policy, s.Clock.NowMs())
		return kept, err
	})
	return first, expiryMs, err
}

func firstKeptOf(
	t *fsm.Tiered, p *log.Partition, policy bus.Retention, nowMs int64,
) (first log.Offset, expiryMs int64, err error) {
	first, expiryMs = t.First, math.MaxInt64
	if policy.TTLMs > 0 {
		young, youngMs, err := firstYoung(t, p, nowMs-policy.TTLMs)
		if err != nil {
			return 0, 0, err
		}
		first, expiryMs = max(first, young), min(youngMs, math.MaxInt64-policy.TTLMs)+policy.TTLMs
	}
	if policy.MaxBytes > 0 {
		kept, err := firstWithin(t, p, policy.MaxBytes)
		if err != nil {
			return 0, 0, err
		}
		first = max(first, kept)
	}
	return first, expiryMs, nil
}

// Due returns the oldest offset that policy would retain in a partition at the shard's current log time. If nothing is
// due for deletion, Due returns the partition's first offset. This node must be the leader of the shard.
func (s *Storage) Due(topic string, partition int32, policy bus.Retention) (log.Offset, error) {
	t, shard, err := s.shards.Locate(topic, partition)
	if err != nil {
		return 0, err
	}
	p, err := shard.Partition(t, partition)
	if err != nil {
		return 0, err
	}
	first, _, err := firstKept(shard, state.PartitionID{Topic: t.ID, Partition: partition}, p, policy)
	return first, s.shards.ExplainClosed(topic, shard, err)
}

// BytesFrom returns the size on disk of the records of a partition from an offset on. This node must have a replica.
func (s *Storage) BytesFrom(topic string, partition int32, from log.Offset) (int64, error) {
	t, shard, err := s.shards.Locate(topic, partition)
	if err != nil {
		return 0, err
	}
	p, err := shard.Partition(t, partition)
	if err != nil {
		return 0, err
	}
	bytes, err := p.BytesFrom(from)
	return bytes, s.shards.ExplainClosed(topic, shard, err)
}

// reclaimWhereRead frees the disk space of trimmed records in the replica that serves this node's reads of the shard:
// the local replica if it is current, otherwise the leader's. The other replicas free the space at their next
// checkpoint.
func (s *Storage) reclaimWhereRead(ctx context.Context, id uint64) error {
	in := s.shards.Get(id)
	if in.Reader.IsCurrent() || s.config.Peers.IsLone() {
		if local := s.shards.FindLocal(id); local != nil {
			return local.Reclaim()
		}
		return nil
	}
	// Best effort: the records are already trimmed, so ignore errors.
	_ = s.config.Peers.Network.Call(ctx, s.config.Peers.Name(in.Leader().ID), "Reclaim", id, new(int))
	return nil
}

// DeleteBefore deletes the records before an offset. It returns the number of deleted records and the bytes freed on
// disk. Disk space is freed only in whole segments; see log.Partition.DropTrimmed. DeleteBefore returns an Unavailable
// error if a query needs the records for crash recovery; see Replays.
func (s *Storage) DeleteBefore(
	ctx context.Context, topic string, partition int32, before log.Offset,
) (records, freed int64, err error) {
	records, err = bus.RetryMoving(ctx, func() (n int64, err error) {
		n, freed, err = s.deleteBefore(ctx, topic, partition, before)
		return n, err
	})
	return records, freed, err
}

func (s *Storage) deleteBefore(
	ctx context.Context, topic string, partition int32, before log.Offset,
) (records, freed int64, err error) {
	// Refresh the partition's end offset first. The trim is capped at that offset, so a stale value would delete too few
	// records.
	old, err := s.shards.LatestPartition(ctx, topic, partition)
	if err != nil {
		return 0, 0, err
	}
	at := bus.TopicPartition{Topic: topic, Partition: partition}
	if err := s.awaitReplays(ctx, at, old.First, min(before, old.End())); err != nil {
		return 0, 0, err
	}
	trim := bus.Trim{Topic: topic, Partition: partition, Before: before}
	done, err := s.config.Documents.Transact(ctx, bus.Txn{Shard: old.Shard, Trims: []bus.Trim{trim}})
	if err != nil {
		return 0, 0, fmt.Errorf("delete before %d in %s/%d: %w", before, topic, partition, err)
	}
	if done.Trimmed[0] > 0 {
		if err := s.reclaimWhereRead(ctx, old.Shard); err != nil {
			return 0, 0, err
		}
	}
	left, err := s.shards.PartitionStatus(topic, partition)
	return done.Trimmed[0], max(0, old.Bytes-left.Bytes), err
}

// AdmitCopy reserves disk space for derived data that can be rebuilt from the log, such as a query's on-disk state. It
// returns an error if this node does not have enough space.
func (s *Storage) AdmitCopy(bytes int) error { return s.config.Disk.AdmitCopy(bytes) }

// Spare returns how many more bytes fit on this node's disk before its space is low, see disk.Spare.
func (s *Storage) Spare() int64 { return disk.Spare(s.config.Disk.State()) }

// NoteDiskFull reports that a write of derived data has failed for lack of space, for example because of a quota.
func (s *Storage) NoteDiskFull() { s.config.Disk.NoteRefusal() }
