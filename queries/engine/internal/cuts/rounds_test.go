package cuts

import (
	"testing"

	"leat/log"
	"leat/queries/stored/checkpoint"
)

// continued returns the rounds after a checkpoint whose last round ends at offset 7 of 10 results.
func continued() (*Rounds, *checkpoint.Checkpoint) {
	saved := &checkpoint.Checkpoint{Whole: new(log.Offset(7)), WholeMs: 100, WholeTables: "old"}
	return NewRounds(saved, 10, "new", nil), saved
}

func TestWhenResultsAreWhole(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job       Emission
		completed bool
		whole     log.Offset
	}{
		"all output is there":      {job: Emission{Results: 3}, whole: 13},
		"an earlier job wrote it":  {whole: 10},
		"changes are held back":    {job: Emission{Results: 3, Held: true}, whole: 7},
		"rows are being drained":   {job: Emission{Results: 3, Draining: true}, whole: 7},
		"the end of a bounded run": {job: Emission{Results: 3, Held: true}, completed: true, whole: 13},
	} {
		r, saved := continued()
		if got := r.EndedAfter(c.job, saved); !c.completed && got != (c.whole > 7) {
			t.Errorf("%s: a commit is due: %v", name, got)
		}
		next := checkpoint.Checkpoint{Completed: c.completed}
		r.Commit(c.job, &next)
		if *next.Whole != c.whole || next.WholeMs != 100 || next.WholeTables != "old" {
			t.Errorf("%s: Whole is %d at %d with the tables %q, want %d", name, *next.Whole, next.WholeMs, next.WholeTables, c.whole)
		}
	}
}

func TestRoundOfSeveralEpochs(t *testing.T) {
	t.Parallel()
	job := Emission{Results: 5, Draining: true, Held: true}
	r, last := continued()
	commit := func(whole log.Offset, ms int64, tables string) {
		t.Helper()
		last = &checkpoint.Checkpoint{}
		r.Commit(job, last)
		job.Results = 0
		if *last.Whole != whole || last.WholeMs != ms || last.WholeTables != tables || r.EndedAfter(job, last) {
			t.Errorf("Whole is %d at %d with the tables %q, want %d, %d, %q", *last.Whole, last.WholeMs, last.WholeTables, whole, ms, tables)
		}
	}
	commit(7, 100, "old")
	job.Results, job.Draining, job.Held = 2, false, false
	r.End(job, 200)
	job.Results, job.Held = 6, true // the next round begins in the same epoch
	commit(17, 200, "new")

	job.Held = false // the round ends without further rows, and the clock is unknown
	r.End(job, 0)
	if !r.EndedAfter(job, last) {
		t.Error("no commit is due")
	}
	commit(21, 200, "new")
}

// Readers wait for WholeTables after the columns of a table have changed, even if no row is different.
func TestRoundWithoutRowsHasTheTables(t *testing.T) {
	t.Parallel()
	r, last := continued()
	var job Emission
	r.Commit(job, last)
	r.End(job, 0)
	if !r.EndedAfter(job, last) {
		t.Error("no commit is due")
	}
}
