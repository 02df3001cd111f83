package cuts

import (
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/queries/engine/checkpoint"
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
//  4. The end of a pinned moment is in the checkpoint of any epoch that has read beyond it, as long as it is pinned.

// RoundsEnv is what rounds need to know about their job.
type RoundsEnv struct {
	Results  func() int           // number of results in the current epoch
	Draining func() bool          // the operators have emitted only a part of what is due
	Held     func() bool          // the operators hold back changes, or a stream is between two cuts
	Pinned   func() []int64       // see chooser
	Clock    func() dataflow.Time // of the database, up to which the job has read; 0 or less if it is unknown
	Tables   string               // Config.Tables
}

// Rounds has the offsets in the results of a job that follows cuts. It is nil for other jobs.
type Rounds struct {
	env     RoundsEnv
	first   log.Offset // of the first result of the current epoch
	whole   log.Offset // Checkpoint.Whole; it may be within the current epoch
	clockMs int64      // Checkpoint.WholeMs
	tables  string     // Checkpoint.WholeTables

	wholeFrom log.Offset // Checkpoint.WholeFrom
	partial   bool       // an epoch has ended after whole
	moments   []checkpoint.MomentEnd
}

// NewRounds continues the rounds of a checkpoint, whose results end at an offset.
func NewRounds(env RoundsEnv, saved *checkpoint.Checkpoint, end log.Offset) *Rounds {
	return &Rounds{
		env: env, first: end, whole: *saved.Whole, clockMs: saved.WholeMs, tables: saved.WholeTables,
		wholeFrom: saved.WholeFrom, partial: end > *saved.Whole, moments: saved.Moments,
	}
}

// End is called when all changes have been emitted.
func (r *Rounds) End() {
	if r == nil {
		return
	}
	r.noteWhole(false)
	r.clockMs, r.tables = max(r.clockMs, int64(r.env.Clock())), r.env.Tables
}

// noteWhole moves r.whole to the end of the results so far, if these are whole. Rows that a watermark has released are
// whole too, unless other changes are held back.
func (r *Rounds) noteWhole(completed bool) {
	if completed || !r.env.Draining() && !r.env.Held() {
		r.whole = r.first + log.Offset(r.env.Results())
		if r.partial {
			r.wholeFrom, r.partial = r.whole, false
		}
	}
}

// NoteMoment is called when the job has read to a cut and has emitted what is due. momentMs is 0 if the cut has no
// moment.
func (r *Rounds) NoteMoment(momentMs int64) {
	if r == nil || momentMs == 0 || r.env.Pinned == nil || r.env.Held() {
		return
	}
	if n := len(r.moments); n == 0 || r.moments[n-1].Ms < momentMs {
		r.noteWhole(false)
		r.moments = append(slices.Clip(r.moments), checkpoint.MomentEnd{Ms: momentMs, End: r.whole, ClockMs: r.clockMs})
	}
}

// Describe sets the moments in the checkpoint of the current epoch, which may be skipped. It forgets those that are no
// longer pinned.
func (r *Rounds) Describe(next *checkpoint.Checkpoint) {
	if r == nil || len(r.moments) == 0 {
		return
	}
	pinned := r.env.Pinned()
	r.moments = slices.DeleteFunc(slices.Clone(r.moments), func(m checkpoint.MomentEnd) bool {
		return !slices.Contains(pinned, m.Ms)
	})
	next.Moments = r.moments
}

// EndedAfter reports whether a round has ended that a checkpoint does not have.
func (r *Rounds) EndedAfter(last *checkpoint.Checkpoint) bool {
	if r == nil {
		return false
	}
	r.noteWhole(false)
	return r.whole > *last.Whole || r.tables != last.WholeTables
}

// Commit sets Whole in the checkpoint of the current epoch. The next epoch begins with the call.
func (r *Rounds) Commit(next *checkpoint.Checkpoint) {
	if r == nil {
		return
	}
	r.noteWhole(next.Completed)
	next.Whole, next.WholeMs, next.WholeTables = new(r.whole), r.clockMs, r.tables
	r.first += log.Offset(r.env.Results())
	r.partial = r.first > r.whole
	if r.env.Pinned == nil {
		next.WholeFrom = r.wholeFrom
	}
}
