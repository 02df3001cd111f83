package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
)

// maxClaims is how often a job tries to claim its query.
const maxClaims = 3

// open loads the checkpoint, or makes the first one, and claims the query. From then on all other
// owners are refused.
func (j *Job) open(ctx context.Context) error {
	j.report(activity.Starting)
	if err := j.store.createLogs(ctx); err != nil {
		return err
	}
	for tries := 1; ; tries++ {
		err := j.claim(ctx)
		switch {
		case err == nil && j.store.saved.Completed:
			return nil
		case err == nil:
			if err := j.watch.check(); err != nil { // before the job takes its first cut
				return err
			}
			if err := j.restore(ctx); err != nil {
				return j.store.unlessFenced(err)
			}
			return j.recompute(ctx)
		case fault.KindOf(err) != fault.Conflict || tries == maxClaims:
			return err
		}
		// The last transaction of an earlier owner has been applied in the meantime.
	}
}

func (j *Job) claim(ctx context.Context) error {
	found, err := j.store.load(ctx, j.plan.Topics()...)
	if err == nil && !found {
		var now *checkpoint.NowProgress
		if now, err = j.fixedTime(ctx); err != nil {
			return err
		}
		j.store.saved, err = firstCheckpoint(j.topics, j.plan, j.followsCuts())
		j.store.saved.Now = now
		j.guide(ctx, &j.store.saved)
	}
	if err != nil || j.store.saved.Completed {
		return err
	}
	if err := cmp.Or(j.checkTopics(), j.checkOrigin()); err != nil {
		return err
	}
	next := j.store.saved
	if next.Sources, err = j.growth.withNewPartitions(); err != nil {
		return err
	}
	if j.skips {
		if err := skipDeleted(&next, j.plan, j.topics); err != nil {
			return err
		}
	}
	if j.deletions, err = readAgain(&next, j.plan, j.topics); err != nil {
		return err
	}
	if !j.once && (!found || readsAgain(&next)) {
		for _, text := range j.plan.MissingBeginnings(j.topics, j.topics) {
			next.Warnings = withWarning(next.Warnings, text)
		}
	}
	if j.catchUp, err = beginCatchUp(j.plan, j.topics, &next, j.followsCuts()); err != nil {
		return err
	}
	if j.followsCuts() && next.Whole == nil {
		next.Whole = new(log.Offset(0))
	}
	next.Generation++
	next.Owner, next.CatchUp = j.store.owner, j.catchUp.saved()
	return j.store.commit(ctx, next, bus.Txn{})
}

// readsAgain reports whether a partition of a table is read from its first record on once more.
func readsAgain(c *checkpoint.Checkpoint) bool {
	return c.HasPartition(func(p checkpoint.PartitionProgress) bool { return p.Again != nil })
}

// skipDeleted moves the sources past deleted records, with a warning for each partition.
func skipDeleted(c *checkpoint.Checkpoint, of *plan.Plan, topics Topics) error {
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
				c.Warnings = withWarning(c.Warnings, fmt.Sprintf("%d records of topic %q, partition %d, from offset %d on, were "+
					"deleted before the query read them", lost, topic, number, list[number].Offset))
				list[number].Offset = p.First
			}
		}
		c.Sources[i].Partitions = list
	}
	return nil
}

// checkTopics returns an error if a source topic does not exist, or is another one.
func (j *Job) checkTopics() error {
	for i := range j.plan.Sources {
		name := j.plan.Sources[i].Topic
		if _, ok := j.topics.Topic(name); ok {
			continue
		}
		if j.plan.IsOnce() && len(j.store.saved.Sources) > 0 {
			return errDeletedMeanwhile(name)
		}
		return errNoTopic(name)
	}
	return j.store.checkReplaced(j.plan)
}

func errDeletedMeanwhile(topic string) error {
	return fault.New(fault.NotFound, "unknown_topic", "topic %q was deleted while it was being read", topic)
}

// checkReplaced returns an error if a source topic was deleted and another one has its name. Partitions are read by the
// name of the topic, so records count only if this has been checked after they were read.
func (s *store) checkReplaced(p *plan.Plan) error {
	for i := range s.saved.Sources { // empty before anything has been read
		topic, ok := s.topics.Topic(p.Sources[i].Topic)
		if of := &s.saved.Sources[i]; ok && (topic.ID != of.TopicID || int(topic.Partitions) < len(of.Partitions)) {
			if p.IsOnce() {
				return errDeletedMeanwhile(topic.Name)
			}
			return fault.New(fault.NotFound, "unknown_topic",
				"source topic %q was deleted; the topic that has its name now is another one: POST /queries/%s/restart "+
					"(leat query restart) starts the query over with it", topic.Name, p.Name)
		}
	}
	return nil
}

// restore makes the operators and readers, and restores the state of the operators.
func (j *Job) restore(ctx context.Context) error {
	if err := j.build(ctx); err != nil {
		return err
	}
	// All transactions of earlier owners have been applied or refused by now.
	if err := j.store.barrier(ctx); err != nil {
		return err
	}
	if err := j.store.findStateEnd(); err != nil {
		return err
	}
	if err := j.beginRounds(); err != nil {
		return err
	}
	j.overlaps = !j.transient && (j.after04 == nil || j.after04(ctx))
	j.report(activity.Restoring)
	if err := j.replay(ctx); err != nil {
		return err
	}
	var err error
	if j.keyed.logged {
		err = j.keyed.restore(ctx)
	} else if j.keyed.store != nil && j.store.stateNext > 0 {
		j.stateLog.needsFull = true // see dataflow.Keyed.SnapshotRelease03
	}
	if err != nil {
		return err
	}
	if k := &j.keyed; k.store != nil && !k.logged && !j.transient && !j.keyed.migrates(ctx) {
		j.flow.graph.BeginRelease03()
	}
	if err := j.flow.graph.Open(); err != nil {
		return err
	}
	j.limits.noteRestored()
	j.enableDeferral()
	if j.store.saved.Deferred == nil {
		j.report(activity.Working)
	}
	return j.resumeTime(ctx)
}

// build makes the operators and readers as the checkpoint describes them.
func (j *Job) build(ctx context.Context) error {
	saved := j.store.saved.SavedEpoch()
	built, err := j.plan.Build(partitionsOf(saved), j.flow.values)
	if err != nil {
		return err
	}
	if j.numbers != nil {
		if err := built.Graph.NumberState(j.numbers); err != nil {
			return fault.New(fault.Corrupt, "corrupt_record", "restore query %q: %w", j.plan.Name, err)
		}
	}
	j.aheads = newAheads(ctx, &j.flow, j.keyed.rowsOfWideState)
	j.flow.setOperators(ctx, &built, j.aheads.work)
	j.keyed.open()
	j.limits.set()
	j.flow.setSources(&built, saved, j.deletions, j.feeds)
	j.parallel = min(j.options.Workers, len(j.flow.sources.readers))
	if j.flow.graph.Shares() {
		j.parallel = 1
	}
	j.catchUp.catchUpEnv = catchUpEnv{topics: j.topics, readers: j.flow.sources.readers}
	j.schedule = scheduler{sources: j.flow.sources, topics: j.topics, random: j.random}
	j.idle = idleDetector{
		sources: j.flow.sources, topics: j.topics, clock: j.clock, stateful: j.flow.stateful || j.readers.exist,
		silence: silence{holds: func() bool { return j.readers.waitForWatermark() || j.flow.releasableBytes() > 0 }},
	}
	j.upstream = j.newUpstream()
	j.epoch = epochOutput{rows: saved.Rows, steps: newStepWork(len(j.flow.graph.Steps()))}
	j.output = j.flow.newOutputBuffer(j.flow.graph)
	j.advanced, j.advancedApart, j.changes.pending = dataflow.MinTime, dataflow.MinTime, true
	j.joined = dataflow.MinTime
	return nil
}

// partitionsOf returns the partitions that the operators are made for.
func partitionsOf(c *checkpoint.Checkpoint) []plan.Partitions {
	list := make([]plan.Partitions, len(c.Sources))
	for i, s := range c.Sources {
		list[i] = plan.Partitions{Count: len(s.Partitions), Began: cmp.Or(s.Began, len(s.Partitions))}
	}
	return list
}
