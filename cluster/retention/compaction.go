package retention

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"time"

	"leat/cluster/proposal"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
	"leat/log/compaction"
)

const (
	// compactBytesPerSecond limits how fast compaction reads and writes segments.
	compactBytesPerSecond = 64 << 20
	// minCompactBytes is the minimum size of new records that triggers a compaction before a deadline requires one.
	minCompactBytes = 4 << 20
)

// compactionRules are the settings of a topic that concern compaction. Times are in milliseconds.
type compactionRules struct {
	on             bool
	minLag, maxLag int64 // see bus.MinCompactionLag and bus.MaxCompactionLag
	deletions      int64 // how long tombstones are kept
	memoryBytes    int64 // not a setting, see compaction.Options
}

func (s *Storage) compactionRules(t *state.Topic) (compactionRules, error) {
	settings, _, err := s.readSettings(retentionKey(t, bus.AnyPartition))
	return compactionRules{
		on:        settings.Retention.Cleanup.Compacts(),
		minLag:    settings.Named.Number(bus.MinCompactionLag, 0),
		maxLag:    settings.Named.Number(bus.MaxCompactionLag, math.MaxInt64),
		deletions: cmp.Or(settings.Retention.DeletionsMs, bus.DefaultDeletionsMs),

		memoryBytes: s.config.Memory.Pool(memory.Caches).Limit() / 2,
	}, err
}

// RunCompaction compacts this node's partitions of compacted topics at the given interval, until ctx ends. Each replica
// compacts its own files. The leader of a shard only decides which tombstones are old enough to be removed.
func (s *Storage) RunCompaction(ctx context.Context, every time.Duration) {
	compactor := s.NewCompactor()
	for range tick.Every(ctx, every) {
		_ = compactor.CompactAll(ctx) // it logs its errors
	}
}

// Compactor compacts partitions. It is not safe for concurrent use.
type Compactor struct {
	storage   *Storage
	deletions map[state.PartitionID]log.Offset // each partition's state.Compaction.Deletions in the last round
}

// NewCompactor returns a Compactor that has not seen any partition yet.
func (s *Storage) NewCompactor() *Compactor {
	return &Compactor{storage: s, deletions: make(map[state.PartitionID]log.Offset)}
}

// CompactAll does the compactions that are due in the partitions of this node. It logs each failure and continues with
// the next partition. It returns the first error.
func (c *Compactor) CompactAll(ctx context.Context) (first error) {
	s := c.storage
	var cuts cutCache
	for _, t := range s.topicsToCompact() {
		for partition, shard := range t.Shards {
			in := s.shards.FindLocal(shard)
			if in == nil {
				continue
			}
			id := state.PartitionID{Topic: t.ID, Partition: int32(partition)}
			err := s.compactPartition(ctx, t, in, id, c.deletions, &cuts)
			first = cmp.Or(first, err)
			if err != nil && ctx.Err() == nil {
				level := slog.LevelWarn
				if kind := fault.KindOf(err); kind == fault.Unavailable || kind == fault.Conflict {
					level = slog.LevelDebug // the partition is busy or has changed, and the next round tries again
				}
				s.config.Logger.Log(ctx, level, "a partition could not be compacted",
					"topic", t.Name, "partition", partition, "error", err)
			}
		}
	}
	return first
}

// topicsToCompact returns the topics in which compactPartition may have work, sorted by name. These are the topics
// whose settings ask for compaction, and those with a local partition whose compaction is still switched on.
func (s *Storage) topicsToCompact() []*state.Topic {
	active := make(map[uint64]bool)
	for _, in := range s.shards.Locals() {
		for _, id := range in.Store.CompactedTopicIDs() {
			active[id] = true
		}
	}
	all := decodePolicies(s.shards.MetaDocs(retentionPrefix))
	return slices.DeleteFunc(s.shards.Meta().Store.Topics(), func(t *state.Topic) bool {
		own := all.topics[t.ID].topic
		return t.Internal || !active[t.ID] && own.err == nil && !own.Cleanup.Compacts()
	})
}

// compactPartition does the work that is due in one partition. It reads the rules again, because they may have changed
// during the compaction of the previous partition.
func (s *Storage) compactPartition(
	ctx context.Context, t *state.Topic, shard *shards.Local, id state.PartitionID,
	deletions map[state.PartitionID]log.Offset, cuts *cutCache,
) error {
	c, p, _, _ := shard.Store.Compaction(id)
	if p == nil {
		return nil
	}
	rules, err := s.compactionRules(t)
	if err != nil {
		return err
	}
	cut, err := cuts.of(t, shard)
	switch {
	case err != nil:
		return err
	case rules.on != c.Active() && shard.Leads():
		return s.reconcileCompaction(ctx, t, shard.Shard, id, cut.End)
	case !rules.on || !c.Active():
		return nil
	}
	// A query saves its state as soon as it sees that the partition is compacted. So only the first compaction has to
	// wait for replays.
	isReplayed := func() bool {
		return !t.Owned && s.replayed(ctx, t.Name)[bus.TopicPartition{Topic: t.Name, Partition: id.Partition}] != nil
	}
	until, err := s.config.Pins.FirstNeeded(p)
	if err != nil {
		return err
	}
	cut.End = min(cut.End, until)
	if err := compactFiles(ctx, shard, id, rules, cut.End, deletions, isReplayed); err != nil || !shard.Leads() {
		return err
	}
	// The replicas may remove tombstones once all readers have had time to see them. That period begins when the
	// records that they delete are removed, which is minLag after Through was set.
	c, _, settled, m := shard.Store.Compaction(id)
	visible := shard.Store.Visibility(id, p)
	age, end := shard.Clock.NowMs()-c.SinceMs, max(c.Through, min(visible.Stable, cut.End))
	if !c.Active() || age < rules.minLag || age-rules.minLag < rules.deletions || c.Deletions == end {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout) // so that one shard cannot block the others
	defer cancel()
	// A source's cut, an open transaction or a pin may have stopped compaction before Through. The deleted records then
	// still exist, so their tombstones must stay. Restart the period, and keep both offsets.
	if !cut.Whole || (visible.HeldBy != nil || until < c.Through) && p.Sealed(settled, m).Compact < c.Through {
		return proposeCompaction(ctx, s.config.Router, shard.Shard, id, c.Through, c.Deletions)
	}
	return proposeCompaction(ctx, s.config.Router, shard.Shard, id, end, c.Through)
}

// cutCache caches the cut of the most recently requested source. The topics of a source are adjacent in the topic
// table, so a round of compaction decodes each cut only once. An outdated cut is safe, because the offsets of a cut
// never decrease.
type cutCache struct {
	source string
	shard  *shards.Local
	cut    bus.Cut
}

// of returns the cut of topic t in the replica in. Only records before the end of the cut may be removed, or replace
// other records. For a topic that no source owns, the end is beyond all records.
func (c *cutCache) of(t *state.Topic, in *shards.Local) (bus.TopicCut, error) {
	if !t.Owned {
		return bus.TopicCut{End: math.MaxInt64, Whole: true}, nil
	}
	if c.source != t.Source() || c.shard != in {
		doc, _ := in.Store.Doc(bus.CutKey(t.Source()))
		cut, err := bus.DecodeCut(doc, func() (bus.Doc, error) {
			base, _ := in.Store.Doc(bus.CutBaseKey(t.Source()))
			return base, nil
		})
		if err != nil {
			return bus.TopicCut{}, err
		}
		*c = cutCache{t.Source(), in, cut}
	}
	return c.cut.Topics[t.ID], nil
}

// reconcileCompaction switches the compaction of a partition on or off, to match the settings of its topic. It
// completes a change of settings that was interrupted, or that was made while the cluster had nodes of release 0.3 or
// earlier.
func (s *Storage) reconcileCompaction(
	ctx context.Context, t *state.Topic, shard *shards.Shard, id state.PartitionID, cut log.Offset,
) error {
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	// Settings change before partitions do. So read the partition first: settings that are confirmed afterwards cannot
	// be older than its state.
	c, p, _, _ := shard.Store.Compaction(id)
	if err := s.shards.Confirm(ctx, bus.MetaShard); err != nil {
		return err
	}
	rules, err := s.compactionRules(t)
	switch {
	case err != nil || p == nil || rules.on == c.Active():
		return err
	case rules.on:
		through := min(shard.Store.Visibility(id, p).Stable, cut)
		return proposeCompaction(ctx, s.config.Router, shard, id, through, c.Deletions)
	}
	return proposeEndOfCompaction(ctx, s.config.Router, shard, id)
}

// CompactNewPartitions switches on compaction in the partitions from number first on, if the topic is compacted.
func (s *Storage) CompactNewPartitions(ctx context.Context, t *state.Topic, first int) error {
	if rules, err := s.compactionRules(t); err != nil || !rules.on {
		return err
	}
	return s.beginCompaction(ctx, t, first)
}

// beginCompaction switches on compaction in the partitions from number first on. They then refuse records without a
// key.
func (s *Storage) beginCompaction(ctx context.Context, t *state.Topic, first int) error {
	for partition := int32(first); int(partition) < len(t.Shards); partition++ {
		id, shard := state.PartitionID{Topic: t.ID, Partition: partition}, s.shards.Get(t.Shards[partition])
		// Keep the offset Deletions of an earlier compaction, because it tells queries which tombstones may be missing.
		p, err := s.shards.AwaitPartition(ctx, t.Name, partition)
		if err == nil {
			err = proposeCompaction(ctx, s.config.Forwarding, shard, id, p.Deletions, p.Deletions)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// endCompaction switches off compaction in all partitions of a topic. They then accept records without a key.
func (s *Storage) endCompaction(ctx context.Context, t *state.Topic) error {
	for partition, shard := range t.Shards {
		id := state.PartitionID{Topic: t.ID, Partition: int32(partition)}
		if err := proposeEndOfCompaction(ctx, s.config.Forwarding, s.shards.Get(shard), id); err != nil {
			return err
		}
	}
	return nil
}

func proposeCompaction(
	ctx context.Context, r *routing.Router, shard *shards.Shard, id state.PartitionID, through, deletions log.Offset,
) error {
	_, err := r.Call(ctx, shard, 64, func(dst []byte) []byte {
		return proposal.EncodeCompact(dst, id, through, deletions)
	})
	return err
}

func proposeEndOfCompaction(ctx context.Context, r *routing.Router, shard *shards.Shard, id state.PartitionID) error {
	_, err := r.Call(ctx, shard, 32, func(dst []byte) []byte { return proposal.EncodeEndCompaction(dst, id) })
	return err
}

// lagOffsets returns two offsets: young is the first record that is younger than the minimum lag, and overdue is the
// first that is younger than the maximum lag.
func lagOffsets(s *shards.Local, p *log.Partition, rules compactionRules) (young, overdue log.Offset, err error) {
	now := s.Clock.NowMs()
	young = math.MaxInt64
	if rules.minLag > 0 {
		if young, err = p.OffsetAtTime(max(0, now-rules.minLag)); err != nil {
			return 0, 0, err
		}
	}
	if lag := max(rules.maxLag, rules.minLag); lag < now {
		overdue, err = p.OffsetAtTime(now - lag)
	}
	return young, overdue, err
}

// compactFiles compacts the files of a partition if there are enough new records, or if a deadline has passed. It
// compacts no further than cut and the stable offset, and removes nothing while isReplayed returns true. deletions has
// the value of state.Compaction.Deletions at the last call, by partition.
func compactFiles(
	ctx context.Context, s *shards.Local, id state.PartitionID, rules compactionRules, cut log.Offset,
	deletions map[state.PartitionID]log.Offset, isReplayed func() bool,
) error {
	c, p, until, m := s.Store.Compaction(id)
	if p == nil {
		return nil
	}
	visible := s.Store.Visibility(id, p)
	cut = min(cut, visible.Stable)
	young, overdue, err := lagOffsets(s, p, rules)
	if err != nil {
		return err
	}
	sealed, end := p.Sealed(until, m), p.End()
	worth := max(minCompactBytes, sealed.CompactBytes/2)
	// Decide whether to seal the active segment. New records in sealed segments count towards that, unless they reach
	// the threshold alone. In that case they are compacted without the active segment, or are waiting for the minimum
	// lag or the cut. Sealing in every round would then only create small files.
	newBytes := end.SizeBytes
	if fresh := sealed.Bytes - sealed.CompactBytes; fresh < worth {
		newBytes += fresh
	}
	if min(end.Next, cut) > end.Segment && (newBytes >= worth || end.Segment < max(c.Through, overdue)) {
		// A segment can only be compacted after it is sealed and covered by a checkpoint.
		if err := p.Seal(); err != nil {
			return err
		}
		if err := s.Machine.Sync(); err != nil {
			return err
		}
		_, _, until, m = s.Store.Compaction(id)
	}
	until = min(until, young, cut) // skip segments with a young record or one after the cut
	sealed = p.Sealed(until, m)
	last, known := deletions[id]
	fresh := sealed.Bytes - sealed.CompactBytes
	due := sealed.Compact < overdue || sealed.Compact < c.Through && c.Through <= young
	if (fresh == 0 || fresh < worth && !due) && (!known || last == c.Deletions) {
		deletions[id] = c.Deletions
		return nil
	}
	if isReplayed() {
		return nil
	}
	began, done := time.Now(), int64(0)
	_, err = compaction.Run(p, compaction.Options{
		Until: until, RaftIndex: m, Deletions: c.Deletions, Aborted: visible.HiddenTest(), MemoryBytes: rules.memoryBytes,
		Pace: func(n int) error {
			done += int64(n)
			return cmp.Or(ctx.Err(), tick.Sleep(ctx, time.Duration(done)*time.Second/compactBytesPerSecond-time.Since(began)))
		},
	})
	if err == nil {
		deletions[id] = c.Deletions
	}
	return err
}
