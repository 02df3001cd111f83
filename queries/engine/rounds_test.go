package engine

import (
	"errors"
	"slices"
	"testing"

	"leat/dataflow"
	"leat/log"
	"leat/queries/engine/activity"
	"leat/queries/engine/checkpoint"
)

// roundsJob is the environment of rounds.
type roundsJob struct {
	results        int
	draining, held bool
	clock          dataflow.Time
}

// continued returns the rounds after a checkpoint whose last round ends at offset 7 of 10 results.
func (j *roundsJob) continued() (*rounds, *checkpoint.Checkpoint) {
	saved := &checkpoint.Checkpoint{Whole: new(log.Offset(7)), WholeMs: 100, WholeTables: "old"}
	return newRounds(roundsEnv{
		results: func() int { return j.results }, draining: func() bool { return j.draining },
		held: func() bool { return j.held }, clock: func() dataflow.Time { return j.clock }, tables: "new",
	}, saved, 10), saved
}

func TestWhenResultsAreWhole(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job       roundsJob
		completed bool
		whole     log.Offset
	}{
		"all output is there":      {job: roundsJob{results: 3}, whole: 13},
		"an earlier job wrote it":  {whole: 10},
		"changes are held back":    {job: roundsJob{results: 3, held: true}, whole: 7},
		"rows are being drained":   {job: roundsJob{results: 3, draining: true}, whole: 7},
		"the end of a bounded run": {job: roundsJob{results: 3, held: true}, completed: true, whole: 13},
	} {
		r, saved := c.job.continued()
		if got := r.endedAfter(saved); !c.completed && got != (c.whole > 7) {
			t.Errorf("%s: a commit is due: %v", name, got)
		}
		next := checkpoint.Checkpoint{Completed: c.completed}
		r.commit(&next)
		if *next.Whole != c.whole || next.WholeMs != 100 || next.WholeTables != "old" {
			t.Errorf("%s: Whole is %d at %d with the tables %q, want %d", name, *next.Whole, next.WholeMs, next.WholeTables, c.whole)
		}
	}
}

func TestRoundOfSeveralEpochs(t *testing.T) {
	t.Parallel()
	job := &roundsJob{results: 5, draining: true, held: true, clock: 200}
	r, last := job.continued()
	commit := func(whole log.Offset, ms int64, tables string) {
		t.Helper()
		last = &checkpoint.Checkpoint{}
		r.commit(last)
		job.results = 0
		if *last.Whole != whole || last.WholeMs != ms || last.WholeTables != tables || r.endedAfter(last) {
			t.Errorf("Whole is %d at %d with the tables %q, want %d, %d, %q", *last.Whole, last.WholeMs, last.WholeTables, whole, ms, tables)
		}
	}
	commit(7, 100, "old")
	job.results, job.draining, job.held = 2, false, false
	r.end()
	job.results, job.held = 6, true // the next round begins in the same epoch
	commit(17, 200, "new")

	job.held, job.clock = false, 0 // the round ends without further rows, and the clock is unknown
	r.end()
	if !r.endedAfter(last) {
		t.Error("no commit is due")
	}
	commit(21, 200, "new")
}

// Readers wait for WholeTables after the columns of a table have changed, even if no row is different.
func TestRoundWithoutRowsHasTheTables(t *testing.T) {
	t.Parallel()
	r, last := (&roundsJob{}).continued()
	r.commit(last)
	r.end()
	if !r.endedAfter(last) {
		t.Error("no commit is due")
	}
}

// TestJobTellsRoundsThatItDrains: epochs that end in the middle of the operators' output are not whole, even if the job
// knows of no changes that they hold back.
func TestJobTellsRoundsThatItDrains(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.copied(1)
		r.options.EpochBytes = 1
		q := r.query("q", bankSums)
		left := 3
		emit := func(to dataflow.Sink) (done, moved bool, err error) {
			left--
			return left == 0, true, to.Rows(&dataflow.Batch{Source: -1, Selected: []int32{0}, Values: [][]byte{[]byte("{}")}})
		}
		r.adapt = func(j *Job) {
			j.status.send = func(a activity.Activity) {
				if a.Phase == activity.Resting && left == 3 {
					if err := errors.Join(j.drainer.drain(r.t.Context(), emit), j.flush(r.t.Context())); err != nil {
						r.t.Error(err)
					}
				}
			}
		}
		q.start()
		r.mu.Lock()
		defer r.mu.Unlock()
		if !slices.Equal(slices.Compact(slices.Clone(q.wholes)), []log.Offset{0, 1, 4}) || q.results != 4 {
			r.t.Errorf("Whole was at %v of %d results", q.wholes, q.results)
		}
	})
}
