package engine

import (
	"context"
	"fmt"

	"leat/dataflow"
	"leat/log"
	"leat/queries/output"
)

// A job that follows cuts works in rounds: it reads to a cut, and then emits all changes. These may take several
// epochs, so Checkpoint.Whole tells the readers of the results where the last round ends. A job that fails before that
// leaves the rest of the changes in the state, and the first round of the next job includes them.

// rounds has the offsets in the results of a job that follows cuts.
type rounds struct {
	results log.Offset // of the first result of the current epoch
	whole   log.Offset // Checkpoint.Whole; it may be within the current epoch
	clockMs int64      // Checkpoint.WholeMs
	tables  string     // Checkpoint.WholeTables
}

// beginRounds is called when the transactions of earlier jobs have all been applied or refused.
func (j *Job) beginRounds() error {
	if j.catchUp.cuts = j.newCuts(); j.catchUp.cuts == nil {
		return nil
	}
	p, err := j.topics.Partition(output.Results.Topic(j.store.id), 0)
	if err != nil {
		return fmt.Errorf("look at the results: %w", err)
	}
	saved := &j.store.saved
	j.rounds = rounds{results: p.Next, whole: *saved.Whole, clockMs: saved.WholeMs, tables: saved.WholeTables}
	if j.plan.StopOnError { // a row that only a part of a transaction has must not stop the query
		j.gathers = 0
	}
	return j.catchUp.takeFirstCuts(j.sources.readers, j.topics)
}

// followCuts begins the next round if there is a newer cut. It also ends a round that needs no more records, as when a
// table has become whole.
func (j *Job) followCuts(ctx context.Context) error {
	c := &j.catchUp
	if c.cuts == nil {
		return nil
	}
	if !c.reading {
		if err := c.cuts.take(c.ends); err != nil {
			return err
		}
		if c.reading = !c.cuts.areReached(); c.reading && j.epoch.empty() {
			j.lastCommit = j.clock.Now() // or the time at rest would make an epoch due after the first table
		}
	}
	reached, err := c.update(j.sources.readers, j.topics)
	if err != nil || !reached {
		return err
	}
	return j.flush(ctx)
}

// inPass reports whether records of the current pass are left, so that no newer cut is taken.
func (c *catchUp) inPass() bool { return c.reading && c.Left > 0 }

// holdsBack reports whether a reader could not read the next record of its partition, even if it were woken for it.
func (c *catchUp) holdsBack(r *partitionReader) bool {
	return r.limit >= 0 && r.next >= r.limit && (c.inPass() || c.cuts.holdsBack(r))
}

// cutChanges is cuts.changes for a job that has nothing to read.
func (c *catchUp) cutChanges() (list []<-chan struct{}, outdated bool, err error) {
	if c.cuts == nil || c.inPass() {
		return nil, false, nil
	}
	return c.cuts.changes()
}

// endRound is called when all changes have been emitted.
func (j *Job) endRound() {
	if j.catchUp.cuts == nil {
		return
	}
	j.noteWhole(false)
	j.rounds.tables = j.tables
	clock := dataflow.MaxTime
	if j.graph.Timed() {
		clock = j.time.Time
	}
	for i := range j.plan.Sources {
		clock = min(clock, dataflow.Time(j.catchUp.cuts.clockOf(&j.plan.Sources[i])))
	}
	j.rounds.clockMs = max(j.rounds.clockMs, int64(clock))
}

// noteWhole moves rounds.whole to the end of the results so far, if these are whole. Rows that a watermark has released
// are whole too, unless other changes are held back.
func (j *Job) noteWhole(completed bool) {
	if j.catchUp.cuts != nil && (completed || !j.draining && !j.changes.held()) {
		j.rounds.whole = j.rounds.results + log.Offset(j.epoch.results.Count)
	}
}

// owesWhole reports whether a round has ended after the last epoch.
func (j *Job) owesWhole() bool {
	if j.catchUp.cuts == nil {
		return false
	}
	j.noteWhole(false)
	last := &j.store.saved
	if j.store.pending != nil {
		last = &j.store.pending.next
	}
	return j.rounds.whole > *last.Whole || j.rounds.tables != last.WholeTables
}

// commitWhole sets Whole in the checkpoint of an epoch that is about to be committed.
func (j *Job) commitWhole(next *Checkpoint) {
	if j.catchUp.cuts == nil {
		return
	}
	j.noteWhole(next.Completed)
	next.Whole, next.WholeMs, next.WholeTables = new(j.rounds.whole), j.rounds.clockMs, j.rounds.tables
	j.rounds.results += log.Offset(j.epoch.results.Count)
}
