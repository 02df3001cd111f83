package sweep

import (
	"context"
	"testing"
	"time"

	"leat/log"
	"leat/queries/stored/checkpoint"
)

// fakeRun reads one partition. It starts in a state in which a sweep may begin.
type fakeRun struct {
	epoch     uint64
	read      []checkpoint.PartitionProgress
	completed bool
	end       log.Offset // of the partition
	patience  time.Duration
	open      bool // a window that an earlier version has closed
	settled   uint64
	results   log.Offset
	down      string // the method that fails
}

func newFakeRun() *fakeRun {
	return &fakeRun{epoch: 5, read: []checkpoint.PartitionProgress{{Offset: 10}}, end: 10, settled: 5, results: 7}
}

func (f *fakeRun) checkpoint() (checkpoint.Checkpoint, bool) {
	saved := checkpoint.Checkpoint{Epoch: f.epoch, Completed: f.completed}
	if f.read != nil {
		saved.Sources = []checkpoint.SourceProgress{{Partitions: f.read}}
	}
	return saved, f.down != "checkpoint"
}

func (f *fakeRun) sourceEnds(context.Context, bool) [][]log.Offset {
	if f.down == "sourceEnds" {
		return nil
	}
	return [][]log.Offset{{f.end}}
}

func (f *fakeRun) markerPatience(*checkpoint.Checkpoint) time.Duration { return f.patience }
func (f *fakeRun) closedFewerWindows(*checkpoint.Checkpoint) bool      { return f.open }
func (f *fakeRun) isSettled(epoch uint64) bool                         { return f.settled >= epoch }

func (f *fakeRun) resultsEnd(context.Context) (log.Offset, bool) {
	return f.results, f.down != "resultsEnd"
}

func TestWhatDelaysASweep(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(f *fakeRun)
		ready  bool
	}{
		"nothing":                      {func(*fakeRun) {}, true},
		"the job has not begun":        {func(f *fakeRun) { f.read = nil }, false},
		"a record has not been read":   {func(f *fakeRun) { f.read[0].Offset = 9 }, false},
		"a partition is new":           {func(f *fakeRun) { f.read = f.read[:0] }, false},
		"a table is being read again":  {func(f *fakeRun) { f.read[0].Again = new(log.Offset(12)) }, false},
		"a bounded source has ended":   {func(f *fakeRun) { f.read[0] = checkpoint.PartitionProgress{Offset: 4, Stop: new(log.Offset(4))} }, true},
		"a window waits for a marker":  {func(f *fakeRun) { f.patience, f.open = time.Second, true }, false},
		"no marker will close it":      {func(f *fakeRun) { f.open = true }, true},
		"the windows are closed":       {func(f *fakeRun) { f.patience = time.Second }, true},
		"changes are held back":        {func(f *fakeRun) { f.settled = 4 }, false},
		"the run has completed":        {func(f *fakeRun) { f.completed, f.settled, f.end = true, 0, 99 }, true},
		"the checkpoint is unreadable": {func(f *fakeRun) { f.down = "checkpoint" }, false},
		"a source is down":             {func(f *fakeRun) { f.down = "sourceEnds" }, false},
		"the results are down":         {func(f *fakeRun) { f.down = "resultsEnd" }, false},
	} {
		var r readiness
		f, now := newFakeRun(), time.Unix(1, 0)
		c.change(f)
		if end, ok := r.check(t.Context(), f, now); ok != c.ready || ok && end != 7 {
			t.Errorf("%s: ready %v at offset %d", name, ok, end)
		}
		f = newFakeRun()
		f.results = 8
		if end, ok := r.check(t.Context(), f, now); !ok || (end == 7) != c.ready {
			t.Errorf("%s, afterwards: ready %v at offset %d", name, ok, end)
		}
	}
}

// The job never reaches the end of its source, and always has changes of its last epoch to emit.
func TestSteadyLoadDoesNotPutOffASweep(t *testing.T) {
	t.Parallel()
	var r readiness
	f, now := newFakeRun(), time.Unix(1, 0)
	f.end, f.settled, f.patience, f.open = 11, 4, 2*time.Second, true
	for _, step := range []string{"reading", "waiting for a marker", "still waiting", "emitting"} {
		if _, ok := r.check(t.Context(), f, now); ok {
			t.Fatalf("ready while the job is %s", step)
		}
		f.epoch, f.settled, f.end, f.results, now = f.epoch+1, f.settled+1, f.end+1, f.results+1, now.Add(time.Second)
		f.read[0].Offset++
	}
	if end, ok := r.check(t.Context(), f, now); !ok || end != f.results {
		t.Errorf("ready %v at offset %d of %d", ok, end, f.results)
	}
}
