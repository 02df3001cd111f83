package engine

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/cuts"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/eventtime"
	"leat/queries/engine/internal/input"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// A job begins by claiming its query: it rewrites the checkpoint with itself as the owner and with the next generation.
// That changes the version of the document, so the transactions of all earlier owners are refused from then on.
//
// Invariants:
//
//  1. A job restores no state and processes no record before its claim is durable.
//  2. All decisions on where to read are part of the claim: the start of a new query, new partitions, deleted records,
//     and tables that are read again. So they are durable before any result depends on them. Only a start that floats
//     may still move, see beginning.go.
//  3. A query that has completed is not claimed, and its checkpoint is not written.

// maxClaims is the maximum number of attempts that a job makes to claim its query.
const maxClaims = 3

// claimer claims the query of a job, and keeps what it learned about the sources during the claim.
type claimer struct {
	flow       *flow
	store      *epochstore.Store
	topicWatch *input.TopicWatch
	eventTime  *eventtime.Tracker
	handover   *handover
	finder     *moments.Finder
	origin     json.RawMessage        // what the plan was compiled from, see Config.Origin
	rebuilds   *checkpoint.Checkpoint // see Config.Rebuilds
	edit       uint64                 // see Config.RewriteEdit
	skips      bool                   // skip records that were deleted unread
	once       bool                   // the topics may drop records once they are read
	transient  bool                   // no job continues from this job's checkpoints

	deletions []log.Offset // by reader: how far compaction has removed deletions; nil without tables
	catchUp   cuts.CatchUp // the initial value of Job.catchUp
	scope     cuts.Scope
}

// run loads the checkpoint, or creates the first one, and claims the query unless it has completed. Afterwards that
// checkpoint is in store.Saved.
func (c *claimer) run(ctx context.Context) error {
	if err := c.store.CreateLogs(ctx); err != nil {
		return err
	}
	for tries := 1; ; tries++ {
		if err := c.try(ctx); err == nil || fault.KindOf(err) != fault.Conflict || tries == maxClaims {
			return err
		}
		// Try again: an earlier owner's last transaction was applied after the checkpoint was loaded.
	}
}

func (c *claimer) try(ctx context.Context) error {
	found, err := c.store.Load(ctx, c.flow.plan.Topics()...)
	if err == nil && !found {
		var now *checkpoint.NowProgress
		if now, err = c.eventTime.FixedNow(ctx); err != nil {
			return err
		}
		c.store.Saved, err = input.FirstCheckpoint(c.flow.topics, c.flow.plan, !c.transient, c.transient && !c.once)
		c.store.Saved.Now = now
		if err == nil && c.handover.isActive() {
			err = c.handover.inheritStart(&c.store.Saved)
		} else if err == nil && c.rebuilds != nil {
			anchorReplacement(&c.store.Saved, c.rebuilds)
		}
		c.eventTime.Guide(ctx, &c.store.Saved)
	}
	if err != nil || c.store.Saved.Completed {
		return err
	}
	if err := cmp.Or(c.topicWatch.CheckTopics(), c.checkOrigin()); err != nil {
		return err
	}
	c.store.Saved.Sources = input.WithDelaysOf(c.flow.plan, c.store.Saved.Sources)
	next := c.store.Saved
	if next.Sources, err = c.topicWatch.WithNewPartitions(); err != nil {
		return err
	}
	c.warnOfNewPartitions(&next)
	if next.Seeding {
		if err := c.handover.inheritOffsets(&next); err != nil {
			return err
		}
	}
	if c.skips {
		if err := skipDeleted(&next, c.flow.plan, c.flow.topics); err != nil {
			return err
		}
	}
	if c.deletions, err = input.PlanRereads(&next, c.flow.plan, c.flow.topics); err != nil {
		return err
	}
	if !c.once && (!found || readsAgain(&next)) {
		var seeded []string
		if next.Seeding && !readsAgain(&next) {
			seeded = c.handover.from.Seeds.MissingBeginnings(c.flow.plan, c.flow.topics)
		}
		for _, text := range c.flow.plan.MissingBeginnings(c.flow.topics, c.flow.topics) {
			if !slices.Contains(seeded, text) || slices.Contains(c.handover.old.Warnings, text) {
				next.Warnings = withWarning(next.Warnings, text)
			}
		}
	}
	c.scope, next.EmptyRound = c.ownScope(), next.HasRound() && *next.Whole == 0
	if c.catchUp, err = cuts.BeginCatchUp(c.flow.plan, c.flow.topics, &next, c.scope); err != nil {
		return err
	}
	if c.handover.isActive() { // its passes take the place of the catch-up and the cuts
		c.scope, c.catchUp = cuts.Scope{}, cuts.CatchUp{}
	}
	if err := c.setRounds(&next, c.scope); err != nil {
		return err
	}
	next.BeginRewrite(c.edit)
	next.Generation++
	next.Owner, next.CatchUp, next.Halted = c.store.Owner, c.catchUp.Saved(), false
	return c.store.Commit(ctx, next, bus.Txn{})
}

// warnOfNewPartitions adds a warning for each partition that is new in next, and has lost records already.
func (c *claimer) warnOfNewPartitions(next *checkpoint.Checkpoint) {
	for i, source := range next.Sources {
		name := c.flow.plan.Sources[i].Topic
		if topic, _ := c.flow.topics.Topic(name); topic.Mirrored { // its partitions need not begin at offset 0
			continue
		}
		for number := len(c.store.Saved.Sources[i].Partitions); number < len(source.Partitions); number++ {
			p, err := c.flow.topics.Partition(name, int32(number))
			if err == nil && p.Deleted(0) > 0 { // the job reports the error when it reads the partition
				next.Warnings = withWarning(next.Warnings, checkpoint.MissedWarning(p.Deleted(0), name, number, 0))
			}
		}
	}
}

// ownScope returns which inputs follow cuts once the job has taken over. A run that stores nothing follows none: it
// reads what it is given, and waits for nothing.
func (c *claimer) ownScope() cuts.Scope {
	if c.transient {
		return cuts.Scope{}
	}
	return cuts.ScopeOf(c.flow.plan, c.finder, !c.flow.options.FixedEpochs)
}

// setRounds initializes the fields of next that describe rounds. If the query has not worked in rounds so far, its
// existing results count as one complete round.
func (c *claimer) setRounds(next *checkpoint.Checkpoint, scope cuts.Scope) error {
	next.Inputs, next.WithoutSource = c.flow.plan.Topics(), scope.Some && !c.flow.plan.FollowsSource()
	if !scope.Total || !c.flow.plan.IsInStep() {
		next.Inputs, next.Moments = nil, nil
	}
	switch {
	case !scope.Some:
		next.Whole, next.WholeFrom = nil, 0
	case next.Whole == nil:
		results, err := c.flow.topics.Partition(output.Results.Topic(c.store.ID), 0)
		if err != nil {
			return fmt.Errorf("look at the results: %w", err)
		}
		next.Whole = &results.Next
	}
	return nil
}

// checkOrigin returns an error if the checkpoint has unsaved (deferred) state from a different plan. That happens if
// the caller read the checkpoint while an earlier job was still committing. The caller should then retry.
func (c *claimer) checkOrigin() error {
	if d := c.store.Saved.Deferred; d != nil && !bytes.Equal(d.Origin, c.origin) {
		return fault.New(fault.Unavailable, "not_ready", "the state of query %q from before its edit has not been saved yet",
			c.flow.plan.Name)
	}
	return nil
}

// readsAgain reports whether checkpoint c has a table partition that is being reread from its first record.
func readsAgain(c *checkpoint.Checkpoint) bool {
	return c.HasPartition(func(p checkpoint.PartitionProgress) bool { return p.Again != nil })
}

// skipDeleted advances the offsets in c past records that have been deleted, and adds a warning for each affected
// partition.
func skipDeleted(c *checkpoint.Checkpoint, of *plan.Plan, topics bus.Topics) error {
	if c.Deferred != nil {
		c.Deferred = new(*c.Deferred)
		c.Deferred.Sources = slices.Clone(c.Deferred.Sources)
	}
	for i := range c.Sources {
		list := slices.Clone(c.Sources[i].Partitions)
		for number := range list {
			topic := of.Sources[i].Topic
			p, err := topics.Partition(topic, int32(number))
			if err != nil {
				return err
			}
			skipDeletedSince(c.Deferred, i, number, list[number].Offset, p.First)
			if lost := p.Deleted(list[number].Offset); lost > 0 {
				c.Warnings = withWarning(c.Warnings, checkpoint.MissedWarning(lost, topic, number, list[number].Offset))
				list[number].Offset, list[number].Floating = p.First, nil
			}
		}
		c.Sources[i].Partitions = list
	}
	return nil
}

// skipDeletedSince advances the offset of one partition in the deferred state d to first, the oldest offset that still
// exists. read is the offset of that partition in the checkpoint. d may be nil.
func skipDeletedSince(d *checkpoint.DeferredState, source, partition int, read, first log.Offset) {
	if d == nil || d.Sources[source].Partitions[partition].Offset >= first {
		return
	}
	list := slices.Clone(d.Sources[source].Partitions)
	d.Incomplete = d.Incomplete || list[partition].Offset < read
	list[partition].Offset, d.Sources[source].Partitions = first, list
}
