package cuts

import (
	"testing"

	"leat/dataflow"
	"leat/log"
	"leat/queries/stored/checkpoint"
)

// roundsJob is the environment of rounds.
type roundsJob struct {
	results        int
	draining, held bool
	clock          dataflow.Time
}

// continued returns the rounds after a checkpoint whose last round ends at offset 7 of 10 results.
func (j *roundsJob) continued() (*Rounds, *checkpoint.Checkpoint) {
	saved := &checkpoint.Checkpoint{Whole: new(log.Offset(7)), WholeMs: 100, WholeTables: "old"}
	return NewRounds(RoundsEnv{
		Results: func() int { return j.results }, Draining: func() bool { return j.draining },
		Held: func() bool { return j.held }, Clock: func() dataflow.Time { return j.clock }, Tables: "new",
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
		if got := r.EndedAfter(saved); !c.completed && got != (c.whole > 7) {
			t.Errorf("%s: a commit is due: %v", name, got)
		}
		next := checkpoint.Checkpoint{Completed: c.completed}
		r.Commit(&next)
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
		r.Commit(last)
		job.results = 0
		if *last.Whole != whole || last.WholeMs != ms || last.WholeTables != tables || r.EndedAfter(last) {
			t.Errorf("Whole is %d at %d with the tables %q, want %d, %d, %q", *last.Whole, last.WholeMs, last.WholeTables, whole, ms, tables)
		}
	}
	commit(7, 100, "old")
	job.results, job.draining, job.held = 2, false, false
	r.End()
	job.results, job.held = 6, true // the next round begins in the same epoch
	commit(17, 200, "new")

	job.held, job.clock = false, 0 // the round ends without further rows, and the clock is unknown
	r.End()
	if !r.EndedAfter(last) {
		t.Error("no commit is due")
	}
	commit(21, 200, "new")
}

// Readers wait for WholeTables after the columns of a table have changed, even if no row is different.
func TestRoundWithoutRowsHasTheTables(t *testing.T) {
	t.Parallel()
	r, last := (&roundsJob{}).continued()
	r.Commit(last)
	r.End()
	if !r.EndedAfter(last) {
		t.Error("no commit is due")
	}
}
