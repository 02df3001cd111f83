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

// Emission says how far a job has got with its output.
type Emission struct {
	Results  int  // number of results in the current epoch
	Draining bool // the operators are partway through emitting their pending output
	// Held is true if the operators have changes that they have not emitted. For a job whose result is a stream, it is
	// true while the job is between two cuts.
	Held bool
}

// Rounds tracks where the rounds of a job end in its results. It is nil if the job's inputs have no cuts.
type Rounds struct {
	pins       *Pins  // nil if the job ignores pins
	planTables string // identifies the table schemas of the job's plan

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
// result. tables identifies the schemas of the source tables that the job's plan reads; see Checkpoint.WholeTables.
func NewRounds(saved *checkpoint.Checkpoint, resultsEnd log.Offset, tables string, pins *Pins) *Rounds {
	return &Rounds{
		pins: pins, planTables: tables,
		first: resultsEnd, whole: *saved.Whole, clockMs: saved.WholeMs, tables: saved.WholeTables,
		wholeFrom: saved.WholeFrom, partial: resultsEnd > *saved.Whole, moments: saved.Moments,
	}
}

// End ends the round. It is called when all changes have been emitted. clock is the database time up to which the job
// has read, or 0 or less if that is unknown.
func (r *Rounds) End(e Emission, clock dataflow.Time) {
	if r == nil {
		return
	}
	r.markRoundEnd(e, false)
	r.clockMs, r.tables = max(r.clockMs, int64(clock)), r.planTables
}

// markRoundEnd records the current result offset as the end of a round. It is a no-op while the operators have pending
// output, unless completed is true, which means that the query has finished.
//
// A round can also end between two cuts, when a watermark has triggered output and no other changes are pending.
func (r *Rounds) markRoundEnd(e Emission, completed bool) {
	if completed || !e.Draining && !e.Held {
		r.whole = r.first + log.Offset(e.Results)
		if r.partial {
			r.wholeFrom, r.partial = r.whole, false
		}
	}
}

// NoteMoment records the result offset that corresponds to a pinned moment. The job calls it after reaching a cut and
// emitting the changes up to that cut. momentMs is 0 if the cut belongs to no moment.
func (r *Rounds) NoteMoment(e Emission, momentMs int64) {
	if r == nil || momentMs == 0 || r.pins == nil || e.Held {
		return
	}
	if n := len(r.moments); n == 0 || r.moments[n-1].Ms < momentMs {
		r.markRoundEnd(e, false)
		r.moments = append(slices.Clip(r.moments), checkpoint.MomentEnd{Ms: momentMs, End: r.whole, ClockMs: r.clockMs})
	}
}

// Describe stores the result offset of each pinned moment in cp.Moments, and drops moments that are no longer pinned.
// Unlike Commit, it may be called for an epoch that will not be committed.
func (r *Rounds) Describe(cp *checkpoint.Checkpoint) {
	if r == nil || len(r.moments) == 0 {
		return
	}
	pinned := r.pins.list()
	r.moments = slices.DeleteFunc(slices.Clone(r.moments), func(m checkpoint.MomentEnd) bool {
		return !slices.Contains(pinned, m.Ms)
	})
	cp.Moments = r.moments
}

// EndedAfter reports whether a round has ended since the given checkpoint was made.
func (r *Rounds) EndedAfter(e Emission, last *checkpoint.Checkpoint) bool {
	if r == nil {
		return false
	}
	r.markRoundEnd(e, false)
	return r.whole > *last.Whole || r.tables != last.WholeTables
}

// Commit stores the end of the last round in cp, the checkpoint of the current epoch, and begins the next epoch.
func (r *Rounds) Commit(e Emission, cp *checkpoint.Checkpoint) {
	if r == nil {
		return
	}
	r.markRoundEnd(e, cp.Completed)
	cp.Whole, cp.WholeMs, cp.WholeTables = new(r.whole), r.clockMs, r.tables
	r.first += log.Offset(e.Results)
	r.partial = r.first > r.whole
	if r.pins == nil {
		cp.WholeFrom = r.wholeFrom
	}
}
