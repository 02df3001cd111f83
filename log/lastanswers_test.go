package log_test

import (
	"testing"

	"leat/log"
	"leat/log/crashfs"
)

// TestRetentionOfAnIdleLogReadsNothing makes the calls that retention repeats every second.
func TestRetentionOfAnIdleLogReadsNothing(t *testing.T) {
	t.Parallel()
	read := 0
	files := countingFS{crashfs.New(1).FS(), &read}
	p := mustOpen(t, files, log.Options{})
	for i := range int64(10) {
		mustAppend(t, p, stamped(log.RaftIndex(i+1), 1000*i, -1))
	}
	mustClose(t, p)
	p = mustOpen(t, files, log.Options{}) // countingFS does not count the reads of files that it has created
	defer mustClose(t, p)
	for nowMs := int64(4001); nowMs <= 5000; nowMs += 333 {
		read = 0
		young, youngMs, err := p.FirstAtTime(nowMs)
		if err != nil || young != 5 || youngMs != 5000 {
			t.Fatalf("at %d ms: offset %d of %d ms, %v", nowMs, young, youngMs, err)
		}
		kept, err := p.OffsetKeeping(1)
		if err != nil || kept != 9 {
			t.Fatalf("the last byte is at offset %d, %v", kept, err)
		}
		if isFirst := nowMs == 4001; isFirst != (read > 0) {
			t.Errorf("at %d ms, %d bytes were read", nowMs, read)
		}
		p.Trim(young)
	}
}

// TestLastAnswersFollowChanges repeats the same questions after each kind of change.
func TestLastAnswersFollowChanges(t *testing.T) {
	t.Parallel()
	p := mustOpen(t, crashfs.New(1).FS(), log.Options{})
	check := func(after string, wantYoung, wantKept log.Offset) {
		t.Helper()
		if got, err := p.OffsetAtTime(1500); err != nil || got != wantYoung {
			t.Errorf("after %s, 1500 ms is at offset %d, want %d: %v", after, got, wantYoung, err)
		}
		if got, err := p.OffsetKeeping(1); err != nil || got != wantKept {
			t.Errorf("after %s, the last byte is at offset %d, want %d: %v", after, got, wantKept, err)
		}
	}
	mustAppend(t, p, stamped(1, 1000, -1))
	mustAppend(t, p, stamped(2, 2000, -1))
	check("two appends", 1, 1)
	if err := p.CutAfter(1); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, p, stamped(2, 1200, -1))
	check("a cut", 2, 1)
	mustAppend(t, p, stamped(3, 3000, -1, -1))
	check("a further append", 2, 2)
	p.Trim(3)
	check("a trim within a frame", 3, 3)
	mustClose(t, p)
	if _, err := p.OffsetAtTime(1500); err == nil {
		t.Error("a closed log answers")
	}
}
