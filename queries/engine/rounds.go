package engine

import (
	"context"
	"fmt"

	"leat/dataflow"
	"leat/log"
	"leat/queries/engine/checkpoint"
	"leat/queries/results/output"
)

// A job that follows cuts works in rounds: it reads to a cut, and then emits all changes. These may take several
// epochs, so Checkpoint.Whole tells the readers of the results where the last round ends. A job that fails before that
// leaves the rest of the changes in the state, and the first round of the next job includes them.
//
// Invariants:
//
//  1. Whole never decreases, and is not after the results of its checkpoint.
//  2. Whole moves only while the operators hold back no changes, and are not in the middle of their output. At the end
//     of a bounded run, they hold nothing.
//  3. WholeMs never decreases. It and WholeTables change only at the end of a round.

// roundsEnv is what rounds need to know about their job.
type roundsEnv struct {
	results  func() int           // number of results in the current epoch
	draining func() bool          // the operators have emitted only a part of what is due
	held     func() bool          // the operators hold back changes
	clock    func() dataflow.Time // of the database, up to which the job has read; 0 or less if it is unknown
	tables   string               // Config.Tables
}

// rounds has the offsets in the results of a job that follows cuts. It is nil for other jobs.
type rounds struct {
	env     roundsEnv
	first   log.Offset // of the first result of the current epoch
	whole   log.Offset // Checkpoint.Whole; it may be within the current epoch
	clockMs int64      // Checkpoint.WholeMs
	tables  string     // Checkpoint.WholeTables
}

// newRounds continues the rounds of a checkpoint, whose results end at an offset.
func newRounds(env roundsEnv, saved *checkpoint.Checkpoint, end log.Offset) *rounds {
	return &rounds{env: env, first: end, whole: *saved.Whole, clockMs: saved.WholeMs, tables: saved.WholeTables}
}

// end is called when all changes have been emitted.
func (r *rounds) end() {
	if r == nil {
		return
	}
	r.noteWhole(false)
	r.clockMs, r.tables = max(r.clockMs, int64(r.env.clock())), r.env.tables
}

// noteWhole moves r.whole to the end of the results so far, if these are whole. Rows that a watermark has released are
// whole too, unless other changes are held back.
func (r *rounds) noteWhole(completed bool) {
	if completed || !r.env.draining() && !r.env.held() {
		r.whole = r.first + log.Offset(r.env.results())
	}
}

// endedAfter reports whether a round has ended that a checkpoint does not have.
func (r *rounds) endedAfter(last *checkpoint.Checkpoint) bool {
	if r == nil {
		return false
	}
	r.noteWhole(false)
	return r.whole > *last.Whole || r.tables != last.WholeTables
}

// commit sets Whole in the checkpoint of the current epoch. The next epoch begins with the call.
func (r *rounds) commit(next *checkpoint.Checkpoint) {
	if r == nil {
		return
	}
	r.noteWhole(next.Completed)
	next.Whole, next.WholeMs, next.WholeTables = new(r.whole), r.clockMs, r.tables
	r.first += log.Offset(r.env.results())
}

// beginRounds is called when the transactions of earlier jobs have all been applied or refused.
func (j *Job) beginRounds() error {
	if !j.followsCuts {
		return nil
	}
	saved := &j.store.saved
	p, err := j.topics.Partition(output.Results.Topic(j.store.id), 0)
	if err != nil {
		return fmt.Errorf("look at the results: %w", err)
	}
	j.rounds = newRounds(roundsEnv{
		results:  func() int { return j.epoch.results.Count },
		draining: func() bool { return j.drainer.active },
		held:     j.changes.held,
		clock:    func() dataflow.Time { return min(j.time.limit(), j.catchUp.cuts.clockOfAll(j.plan.Sources)) },
		tables:   j.tables,
	}, saved, p.Next)
	if j.plan.StopOnError { // a row that only a part of a transaction has must not stop the query
		j.flow.gathers = 0
	}
	return j.catchUp.follow(newCuts(j.topics, j.store.docs, j.flow.sources.readers, saved))
}

// followCuts begins the next round if there is a newer cut. It also ends a round that needs no more records, as when a
// table has become whole.
func (j *Job) followCuts(ctx context.Context) error {
	if j.rounds == nil {
		return nil
	}
	if began, err := j.catchUp.takeNewerCuts(); err != nil {
		return err
	} else if began && j.epoch.empty() {
		j.pace.lastCommit = j.clock.Now() // or the time at rest would make an epoch due after the first table
	}
	reached, err := j.catchUp.update()
	if err != nil || !reached {
		return err
	}
	return j.flush(ctx)
}

// owesWhole reports whether a round has ended after the last epoch.
func (j *Job) owesWhole() bool { return j.rounds.endedAfter(j.store.latest()) }
