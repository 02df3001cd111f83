package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan/sample"
	"leat/queries/results/output"
	"leat/queries/spec"
)

// commit ends the epoch: its output, the changes of state and the checkpoint become durable together, while the job
// processes the next epochs. It first waits until few enough commits are pending. It waits for its own commit only if
// this is the last epoch, or if the epoch has idle markers, which take effect when they are durable.
func (j *Job) commit(ctx context.Context, completed bool) error {
	markers, err := j.newMarkers(ctx)
	if err != nil {
		return err
	}
	j.endRecomputation()
	defers := !completed && markers == nil && j.deferral.applies()
	saves, pending := j.flow.stateful && !defers, 0
	if !saves && j.overlaps && (j.draining || j.flow.hasBacklog()) {
		pending = j.options.Commits - 1
	}
	if over := len(j.store.pending) - pending; over > 0 {
		j.aheads.help(j.store.pending[over-1].done)
	}
	began := j.clock.Now()
	if err := j.finishCommits(pending); err != nil {
		return err
	}
	if err := cmp.Or(j.store.checkReplaced(j.plan), j.watch.check()); err != nil {
		return err
	}
	for i, marker := range markers {
		if marker != nil {
			j.flow.sources.readers[i].marker = marker
		}
	}
	if err := j.flow.graph.Flush(); err != nil {
		return err
	}
	if err := j.limits.checkDisk(); err != nil {
		return err
	}
	next, err := j.nextCheckpoint()
	if err != nil {
		return err
	}
	next.Completed = completed
	if completed {
		next.CatchUp = nil
	}
	j.rounds.commit(&next)
	var txn bus.Txn
	next.Deferred, j.deferral.owed = nil, false
	if defers {
		next.Deferred = j.deferral.next(j.pace.lastCommit)
	} else if saves {
		encoding := j.clock.Now()
		if txn, err = j.stateLog.snapshot(ctx, &next); err != nil {
			return err
		}
		j.pace.noteSnapshot(j.clock.Now().Sub(encoding))
	}
	if j.plan.Partitioned() {
		output.SetWatermark(j.epoch.results, j.store.latest().OutputWatermark())
	}
	txn.Appends = append(txn.Appends, j.epoch.appends(j.store.id)...)
	j.store.begin(ctx, next, txn)
	j.quiet.unsaved = nil
	if completed || markers != nil {
		if err := j.finishCommits(0); err != nil {
			return err
		}
		j.flow.sources.applyIdleMarkers()
	}
	j.epoch.next(len(j.store.pending))
	j.pace.lastCommit = j.clock.Now()
	j.epoch.steps.busy[len(j.epoch.steps.busy)-1] += j.pace.lastCommit.Sub(began) // time of the results step
	return nil
}

// finishCommits waits until at most so many commits are pending. It also takes note of the others that are durable.
func (j *Job) finishCommits(most int) error {
	for s := &j.store; len(s.pending) > most || len(s.pending) > 0 && isClosed(s.pending[0].done); {
		if err := s.finishOldest(); err != nil {
			return err
		}
		j.deferral.noteSaves()
		j.report(activity.Committed)
	}
	return nil
}

// nextCheckpoint returns the checkpoint of the next epoch, without the position in the state log.
func (j *Job) nextCheckpoint() (checkpoint.Checkpoint, error) {
	next := *j.latest()
	next.Epoch++
	next.Rows, next.CatchUp = j.epoch.rows, j.catchUp.saved()
	next.StateBytes = j.limits.stateBytes()
	next.Draining = j.draining && !j.changes.held()
	lasting, pending := j.flow.graph.Warnings()
	next.Warnings, next.Pending = j.withPending(j.warnings(lasting), pending)
	next.Warnings = j.limits.withWarnings(next.Warnings)
	var err error
	if next.Now, err = j.time.progress(); err != nil {
		return next, err
	}
	next.Advanced = nil
	if j.advanced != dataflow.MinTime {
		next.Advanced = new(int64(j.advanced))
	}
	next.OldestSession = nil
	if j.flow.sessions != nil {
		if t := j.flow.sessions.OldestStart(); t != dataflow.MaxTime {
			next.OldestSession = new(int64(t))
		}
	}
	now := j.clock.Now()
	if !j.plan.IsOnce() { // nobody sees its steps, and they would be most of the checkpoint
		addSteps(&next, j.flow.sources.steps(j.flow.graph), &j.epoch.steps, now.Sub(j.measured), now)
	}
	j.measured = now
	next.Sources = slices.Clone(next.Sources)
	readers := j.flow.sources.readers
	for i := range next.Sources {
		list := slices.Clone(next.Sources[i].Partitions)
		for p, r := range readers[:len(list)] {
			if r.source.Table {
				if err := r.checkDeletions(j.topics, list[p].Offset); err != nil {
					return next, err
				}
				if until := r.again; until > 0 {
					list[p].Again = &until
				} else {
					list[p].Again = nil
				}
			}
			if r.limit >= 0 && r.source.UntilEnd && r.stop >= 0 {
				list[p].Stop = new(r.stop)
			}
			list[p].NoteEmitted(j.changes.held())
			list[p].Offset, list[p].Idle, list[p].Guided = r.covered, r.marker, r.guided
			t := int64(r.highest)
			if r.highest != dataflow.MinTime {
				list[p].Highest = &t
			}
			list[p].AheadSince = nil
			if r.aheadSince != dataflow.MinTime {
				list[p].AheadSince = new(int64(r.aheadSince))
			}
		}
		next.Sources[i].Partitions, readers = list, readers[len(list):]
	}
	if r := next.Rows; r.In != r.Used+r.Filtered+r.Late+r.DeadLettered {
		return next, fault.New(fault.Internal, "internal", "query %q lost count of its rows: %+v", j.plan.Name, r)
	}
	return next, nil
}

// Limits of the warnings in a checkpoint.
const (
	MaxWarnings     = codecs.MaxMisfits
	maxWarningBytes = 1 << 10
)

// withWarning returns a sorted list with one more warning, if there is room for it.
func withWarning(all spec.Warnings, text string) spec.Warnings {
	text = output.Truncate(text, maxWarningBytes)
	at, found := slices.BinarySearch(all, text)
	if found || len(all) >= MaxWarnings {
		return all
	}
	return slices.Insert(slices.Clone(all), at, text)
}

// withPending adds the pending warnings of the operators to the lasting ones, and also returns those that it has added.
// While a partition has a backlog, it adds no new ones, because the records that they wait for may be in it.
func (j *Job) withPending(lasting spec.Warnings, pending []string) (all, added spec.Warnings) {
	all = lasting
	behind := j.flow.sources.hasBacklog()
	for _, text := range pending {
		text = output.Truncate(text, maxWarningBytes)
		if !slices.Contains(lasting, text) && (!behind || slices.Contains(j.store.latest().Pending, text)) {
			all, added = withWarning(all, text), withWarning(added, text)
		}
	}
	return all, added
}

// warnings returns the lasting warnings of the last checkpoint, of the plan, of the operators, and of the decoders
// since then, sorted by text.
func (j *Job) warnings(ofOperators []string) spec.Warnings {
	all := slices.DeleteFunc(slices.Clone(j.store.latest().Warnings), func(text string) bool {
		return slices.Contains(j.store.latest().Pending, text)
	})
	add := func(text string) { all = withWarning(all, text) }
	for _, text := range slices.Concat(j.plan.Notices, j.notices, ofOperators) {
		add(text)
	}
	for i, d := range j.flow.decoders {
		if d == nil {
			continue
		}
		for _, m := range d.Misfits() {
			add(fmt.Sprintf("topic %q: %s", j.flow.sources.readers[i].topic, m))
		}
	}
	for _, r := range j.flow.sources.readers {
		for _, m := range r.misfits {
			add(fmt.Sprintf("topic %q: %s", r.topic, m))
		}
	}
	for i, times := range j.flow.sources.times {
		if as, seems := times.Misread(i); seems != codecs.UnstatedUnit {
			add(sample.MisreadTimes(j.flow.sources.readers[i].topic, as, seems))
		}
	}
	return all
}
