package cuts

import (
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/queries/stored/checkpoint"
)

// A job whose inputs have cuts works in rounds: it reads to a cut, and then emits all changes. A round may span several
// epochs, so the committed results may end in mid-round. Checkpoint.Whole tells downstream queries the result
// offset at which the last complete round ends. If a job fails within a round, the remaining changes stay in the state,
// and the next job emits them in its first round.
//
// Invariants:
//
//  1. Checkpoint.Whole never decreases, and never exceeds the end offset of the results at that checkpoint.
//  2. Checkpoint.Whole advances only when the operators have no pending output, or when a bounded query completes.
//  3. Checkpoint.WholeMs is the source database's time at the last complete round. It never decreases.
//  4. Checkpoint.WholeMs and Checkpoint.WholeTables (the round's table schemas) change only at the end of a round.
//  5. Once the job has reached a pinned moment, every checkpoint records the result offset of that moment, until the
//     pin is released.

// RoundsEnv is what Rounds needs to know about its job.
type RoundsEnv struct {
	Results  func() int  // number of results in the current epoch
	Draining func() bool // reports whether the operators are partway through emitting their pending output
	// Held reports whether the operators have changes that they have not emitted. For a job whose result is a stream,
	// it reports whether the job is between two cuts.
	Held   func() bool
	Pinned func() []int64       // returns the pinned moments; nil if the job ignores pins
	Clock  func() dataflow.Time // the database time up to which the job has read; 0 or less if unknown
	// Tables identifies the schemas of the source tables that the job's plan reads; see Checkpoint.WholeTables.
	Tables string
}

// Rounds tracks where the rounds of a job end in its results. It is nil if the job's inputs have no cuts.
type Rounds struct {
	env   RoundsEnv
	first log.Offset // the offset of the first result of the current epoch
	// whole is the result offset at which the last complete round ends. The epoch that contains that offset may not be
	// committed yet.
	whole   log.Offset
	clockMs int64  // the source database's time at the end of the last complete round
	tables  string // identifies the table schemas that the last complete round used

	// wholeFrom is the result offset from which epoch boundaries are also round boundaries. This holds up to the end of
	// the last complete round.
	wholeFrom log.Offset
	partial   bool // an epoch has been committed in the middle of the current round
	moments   []checkpoint.MomentEnd
}

// NewRounds returns a Rounds that continues from the saved checkpoint. resultsEnd is the offset after the query's last
// result.
func NewRounds(env RoundsEnv, saved *checkpoint.Checkpoint, resultsEnd log.Offset) *Rounds {
	return &Rounds{
		env: env, first: resultsEnd, whole: *saved.Whole, clockMs: saved.WholeMs, tables: saved.WholeTables,
		wholeFrom: saved.WholeFrom, partial: resultsEnd > *saved.Whole, moments: saved.Moments,
	}
}

// End ends the round. It is called when all changes have been emitted.
func (r *Rounds) End() {
	if r == nil {
		return
	}
	r.markRoundEnd(false)
	r.clockMs, r.tables = max(r.clockMs, int64(r.env.Clock())), r.env.Tables
}

// markRoundEnd records the current result offset as the end of a round. It is a no-op while the operators have pending
// output, unless completed is true, which means that the query has finished.
//
// A round can also end between two cuts, when a watermark has triggered output and no other changes are pending.
func (r *Rounds) markRoundEnd(completed bool) {
	if completed || !r.env.Draining() && !r.env.Held() {
		r.whole = r.first + log.Offset(r.env.Results())
		if r.partial {
			r.wholeFrom, r.partial = r.whole, false
		}
	}
}

// NoteMoment records the result offset that corresponds to a pinned moment. The job calls it after reaching a cut and
// emitting the changes up to that cut. momentMs is 0 if the cut belongs to no moment.
func (r *Rounds) NoteMoment(momentMs int64) {
	if r == nil || momentMs == 0 || r.env.Pinned == nil || r.env.Held() {
		return
	}
	if n := len(r.moments); n == 0 || r.moments[n-1].Ms < momentMs {
		r.markRoundEnd(false)
		r.moments = append(slices.Clip(r.moments), checkpoint.MomentEnd{Ms: momentMs, End: r.whole, ClockMs: r.clockMs})
	}
}

// Describe stores the result offset of each pinned moment in cp.Moments, and drops moments that are no longer pinned.
// Unlike Commit, it may be called for an epoch that will not be committed.
func (r *Rounds) Describe(cp *checkpoint.Checkpoint) {
	if r == nil || len(r.moments) == 0 {
		return
	}
	pinned := r.env.Pinned()
	r.moments = slices.DeleteFunc(slices.Clone(r.moments), func(m checkpoint.MomentEnd) bool {
		return !slices.Contains(pinned, m.Ms)
	})
	cp.Moments = r.moments
}

// EndedAfter reports whether a round has ended since the given checkpoint was made.
func (r *Rounds) EndedAfter(last *checkpoint.Checkpoint) bool {
	if r == nil {
		return false
	}
	r.markRoundEnd(false)
	return r.whole > *last.Whole || r.tables != last.WholeTables
}

// Commit stores the end of the last round in cp, the checkpoint of the current epoch, and begins the next epoch.
func (r *Rounds) Commit(cp *checkpoint.Checkpoint) {
	if r == nil {
		return
	}
	r.markRoundEnd(cp.Completed)
	cp.Whole, cp.WholeMs, cp.WholeTables = new(r.whole), r.clockMs, r.tables
	r.first += log.Offset(r.env.Results())
	r.partial = r.first > r.whole
	if r.env.Pinned == nil {
		cp.WholeFrom = r.wholeFrom
	}
}
