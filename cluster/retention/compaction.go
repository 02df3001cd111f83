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
	// minCompactBytes is how many bytes of new records a partition needs before it is compacted, unless a deadline such
	// as the maximum compaction lag has passed.
	minCompactBytes = 4 << 20
)

// compactionRules are the settings of a topic that concern compaction. Times are in milliseconds.
type compactionRules struct {
	on                 bool
	minLag, maxLag     int64 // Kafka's min.compaction.lag.ms and max.compaction.lag.ms
	tombstoneRetention int64 // how long tombstone records are kept
	memoryBytes        int64 // memory limit of one compaction; not a topic setting
	pack               bool  // the records that remain are compressed; not a topic setting
}

func (s *Storage) compactionRules(t *state.Topic) (compactionRules, error) {
	settings, _, err := s.readSettings(retentionKey(t, bus.AnyPartition))
	return compactionRules{
		on:                 settings.Retention.Cleanup.Compacts(),
		minLag:             settings.Named.Number(bus.MinCompactionLag, 0),
		maxLag:             settings.Named.Number(bus.MaxCompactionLag, math.MaxInt64),
		tombstoneRetention: cmp.Or(settings.Retention.DeletionsMs, bus.DefaultDeletionsMs),

		memoryBytes: s.config.Memory.Pool(memory.Caches).Limit() / 2,
		pack:        t.Mirrored,
	}, err
}

// RunCompaction compacts this node's partitions of compacted topics at the given interval, until ctx ends. Each replica
// compacts its own files. The leader of a shard only decides which tombstone records are old enough to be removed.
func (s *Storage) RunCompaction(ctx context.Context, every time.Duration) {
	compactor := s.NewCompactor()
	for range tick.Every(ctx, every) {
		_ = compactor.CompactAll(ctx) // CompactAll logs its own errors
	}
}

// Compactor compacts partitions. It is not safe for concurrent use.
type Compactor struct {
	storage *Storage
	// tombstoneHorizons has, for each partition, the offset below which the previous pass was allowed to remove
	// tombstone records (state.Compaction.Deletions).
	tombstoneHorizons map[state.PartitionID]log.Offset
}

// NewCompactor returns a Compactor that has not seen any partition yet.
func (s *Storage) NewCompactor() *Compactor {
	return &Compactor{storage: s, tombstoneHorizons: make(map[state.PartitionID]log.Offset)}
}

// CompactAll does the compactions that are due in the partitions of this node. It logs each failure and continues with
// the next partition. It returns the first error.
func (c *Compactor) CompactAll(ctx context.Context) (first error) {
	s := c.storage
	var cuts cutCache
	for _, t := range s.topicsToCompact() {
		limit := s.compactionLimit(t)
		for partition, shard := range t.Shards {
			in := s.shards.FindLocal(shard)
			if in == nil {
				continue
			}
			id := state.PartitionID{Topic: t.ID, Partition: int32(partition)}
			err := s.compactPartition(ctx, t, in, id, c.tombstoneHorizons, &cuts, limit)
			first = cmp.Or(first, err)
			if err != nil && ctx.Err() == nil {
				level := slog.LevelWarn
				if kind := fault.KindOf(err); kind == fault.Unavailable || kind == fault.Conflict {
					level = slog.LevelDebug // the partition is busy or has changed; the next pass tries again
				}
				s.config.Logger.Log(ctx, level, "a partition could not be compacted",
					"topic", t.Name, "partition", partition, "error", err)
			}
		}
	}
	return first
}

// topicsToCompact returns the topics that may need compaction work, sorted by name. A topic qualifies if its settings
// enable compaction, or if compaction is still enabled in one of its partitions on this node.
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

// compactPartition does the compaction work that is due in one partition. It reads the topic's settings again, because
// they may have changed during the compaction of the previous partition.
func (s *Storage) compactPartition(
	ctx context.Context, t *state.Topic, shard *shards.Local, id state.PartitionID,
	tombstoneHorizons map[state.PartitionID]log.Offset, cuts *cutCache, limit compactionLimit,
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
	// Compaction must not remove records that a query would replay after a crash. A query unblocks compaction by saving
	// its state, which it does as soon as it sees that its input is a compacted topic.
	isReplayed := func() bool {
		return !t.Owned && s.replayed(ctx, t.Name)[bus.TopicPartition{Topic: t.Name, Partition: id.Partition}] != nil
	}
	until, err := s.config.Pins.FirstNeeded(p)
	if err != nil {
		return err
	}
	guarded, tombstones := limit(id.Partition)
	until = min(until, guarded)
	cut.End = min(cut.End, until)
	if err := compactFiles(ctx, shard, id, rules, cut.End, tombstoneHorizons, isReplayed); err != nil || !shard.Leads() {
		return err
	}
	// Decide whether the replicas may now remove the tombstone records below c.Through, the target offset of compaction.
	// Removal is allowed rules.minLag + rules.tombstoneRetention after the target was set. The first period lets
	// compaction remove the old values of deleted keys. The second gives consumers time to read the tombstone records.
	c, _, settled, m := shard.Store.Compaction(id)
	visible := shard.Store.Visibility(id, p)
	age, end := shard.Clock.NowMs()-c.SinceMs, max(c.Through, min(visible.Stable, cut.End))
	deletions := max(c.Deletions, min(c.Through, tombstones))
	unchanged := end == c.Through && deletions == c.Deletions
	if !c.Active() || age < rules.minLag || age-rules.minLag < rules.tombstoneRetention || unchanged {
		return nil
	}
	// Limit the wait, so that one unresponsive shard cannot block the compaction of the others.
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	// A source's cut, an open transaction, a pin or a MirrorGuard may have kept compaction from reaching c.Through.
	// Old values of deleted keys then still exist, so their tombstone records must stay. Propose the same offsets
	// again, which only restarts the grace period after which tombstone records are removed.
	if !cut.Whole || (visible.HeldBy != nil || until < c.Through) && p.Sealed(settled, m).Compact < c.Through {
		return proposeCompaction(ctx, s.config.Router, shard.Shard, id, c.Through, c.Deletions)
	}
	return proposeCompaction(ctx, s.config.Router, shard.Shard, id, end, deletions)
}

// cutCache caches the decoded cut of one source. The topics of a source are adjacent when sorted by name, so a pass
// over all topics decodes each cut only once. An outdated cut is safe, because the offsets of a cut never decrease.
type cutCache struct {
	source string
	shard  *shards.Local
	cut    bus.Cut
}

// of returns the part of a source's cut that applies to topic t. It reads the cut from the given replica. Compaction
// must stop at the result's End offset: records from there on must not be removed, and must not supersede earlier
// records. If t does not belong to a source, End is math.MaxInt64.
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
// completes a change of settings that was interrupted.
func (s *Storage) reconcileCompaction(
	ctx context.Context, t *state.Topic, shard *shards.Shard, id state.PartitionID, cut log.Offset,
) error {
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	// A settings change updates the topic's settings first, and its partitions afterwards. So read in the opposite
	// order: first the partition, then the up-to-date settings. The settings then cannot be older than the partition's
	// state.
	c, p, _, _ := shard.Store.Compaction(id)
	if err := s.shards.Confirm(ctx, bus.MetaShard); err != nil {
		return err
	}
	rules, err := s.compactionRules(t)
	switch {
	case err != nil || p == nil || rules.on == c.Active():
		return err
	case rules.on:
		if shard.Store.Tiered(id, p).Bytes > 0 {
			return s.abandonCompaction(ctx, t)
		}
		through := min(shard.Store.Visibility(id, p).Stable, cut)
		return proposeCompaction(ctx, s.config.Router, shard, id, through, c.Deletions)
	}
	return proposeEndOfCompaction(ctx, s.config.Router, shard, id)
}

// CompactNewPartitions switches on compaction in the partitions numbered firstPartition or higher, if the topic's
// settings ask for compaction.
func (s *Storage) CompactNewPartitions(ctx context.Context, t *state.Topic, firstPartition int) error {
	if rules, err := s.compactionRules(t); err != nil || !rules.on {
		return err
	}
	return s.beginCompaction(ctx, t, firstPartition)
}

// beginCompaction switches on compaction in the partitions numbered firstPartition or higher. These partitions then
// refuse records without a key.
func (s *Storage) beginCompaction(ctx context.Context, t *state.Topic, firstPartition int) error {
	for partition := int32(firstPartition); int(partition) < len(t.Shards); partition++ {
		id, shard := state.PartitionID{Topic: t.ID, Partition: partition}, s.shards.Get(t.Shards[partition])
		// Carry over p.Deletions from any earlier compaction: queries need to know that tombstone records below this
		// offset may be missing.
		p, err := s.shards.AwaitPartition(ctx, t.Name, partition)
		if err == nil {
			err = proposeCompaction(ctx, s.config.Forwarding, shard, id, p.Deletions, p.Deletions)
		}
		if fault.CodeOf(err) == bus.CodeTiered {
			return errTiered(t.Name)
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
	result, err := r.Call(ctx, shard, 64, func(dst []byte) []byte {
		return proposal.EncodeCompact(dst, id, through, deletions)
	})
	if err == nil && result.Code == proposal.Tiered {
		return fault.New(fault.Conflict, bus.CodeTiered, "The partition has records in the object store")
	}
	return err
}

func proposeEndOfCompaction(ctx context.Context, r *routing.Router, shard *shards.Shard, id state.PartitionID) error {
	_, err := r.Call(ctx, shard, 32, func(dst []byte) []byte { return proposal.EncodeEndCompaction(dst, id) })
	return err
}

// lagOffsets converts a topic's minimum and maximum compaction lag to offsets. Records below the first result are old
// enough to be compacted. Records below the second result have exceeded the maximum lag, and must be compacted.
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

// compactFiles compacts the files of a partition if there are enough new records, or if a deadline has passed.
// Compaction stops at stopOffset, or at the start of an open transaction if that is earlier. Nothing is removed while
// isReplayed reports that a query needs the records for crash recovery.
//
// tombstoneHorizons holds each partition's tombstone horizon as of the previous call: the offset below which tombstone
// records may be removed. If the horizon has advanced, the partition is compacted even without new records.
func compactFiles(
	ctx context.Context, s *shards.Local, id state.PartitionID, rules compactionRules, stopOffset log.Offset,
	tombstoneHorizons map[state.PartitionID]log.Offset, isReplayed func() bool,
) error {
	c, p, until, m := s.Store.Compaction(id)
	if p == nil {
		return nil
	}
	visible := s.Store.Visibility(id, p)
	stopOffset = min(stopOffset, visible.Stable)
	young, overdue, err := lagOffsets(s, p, rules)
	if err != nil {
		return err
	}
	sealed, end := p.Sealed(until, m), p.End()
	worth := max(minCompactBytes, sealed.CompactBytes/2)
	// Seal the active segment if that gives compaction enough new bytes to run. If the sealed segments already have
	// enough, compaction is being delayed by the minimum lag or by stopOffset. Do not count their bytes in that case, or
	// every pass would seal another small segment.
	newBytes := end.SizeBytes
	if fresh := sealed.Bytes - sealed.CompactBytes; fresh < worth {
		newBytes += fresh
	}
	if min(end.Next, stopOffset) > end.Segment && (newBytes >= worth || end.Segment < max(c.Through, overdue)) {
		// A segment can only be compacted after it is sealed and covered by a checkpoint.
		if err := p.Seal(); err != nil {
			return err
		}
		if err := s.Machine.Sync(); err != nil {
			return err
		}
		_, _, until, m = s.Store.Compaction(id)
	}
	until = min(until, young, stopOffset) // do not compact records that are newer than the minimum compaction lag
	sealed = p.Sealed(until, m)
	last, known := tombstoneHorizons[id]
	fresh := sealed.Bytes - sealed.CompactBytes
	due := sealed.Compact < overdue || sealed.Compact < c.Through && c.Through <= young
	if (fresh == 0 || fresh < worth && !due) && (!known || last == c.Deletions) {
		tombstoneHorizons[id] = c.Deletions
		return nil
	}
	if isReplayed() {
		return nil
	}
	began, done := time.Now(), int64(0)
	_, err = compaction.Run(p, compaction.Options{
		Until: until, RaftIndex: m, Deletions: c.Deletions, Aborted: visible.HiddenTest(), MemoryBytes: rules.memoryBytes,
		Pack: rules.pack,
		Pace: func(n int) error {
			done += int64(n)
			return cmp.Or(ctx.Err(), tick.Sleep(ctx, time.Duration(done)*time.Second/compactBytesPerSecond-time.Since(began)))
		},
	})
	if err == nil {
		tombstoneHorizons[id] = c.Deletions
	}
	return err
}
