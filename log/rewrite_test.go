package log_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/log"
	"leat/log/crashfs"
)

// The sealed segment of these tests has sealedRecords frames of equal size, so that the position of a frame in the old
// file is that of another frame in the new one. Rewrite removes the first droppedRecords.
const sealedRecords, droppedRecords = 20, 3

// writeSealed appends a record for each millisecond, seals the segment, and appends one more.
func writeSealed(t *testing.T, p *log.Partition) {
	t.Helper()
	for i := range sealedRecords + 1 {
		if i == sealedRecords {
			if err := p.Seal(); err != nil {
				t.Fatal(err)
			}
		}
		b := log.Batch{RaftIndex: 1, TimeMs: int64(i), Blocks: make([]log.Block, 1)}
		b.Blocks[0].Add(nil, make([]byte, 10))
		mustAppend(t, p, b)
	}
	mustSync(t, p)
}

func dropFirst(p *log.Partition) error {
	_, err := p.Rewrite(log.Rewriting{
		End: sealedRecords, Pace: func(int) error { return nil },
		Drop: func(r *log.Record) bool { return r.Offset < droppedRecords },
	})
	return err
}

// readsRecord returns an error unless a read at an offset begins with that record.
func readsRecord(p *log.Partition, at log.Offset) error {
	frames, err := p.Read(at, 1, nil)
	if err != nil {
		return err
	}
	records := frames.Records(at)
	if r, _ := records.Next(); r.Offset != at {
		return fmt.Errorf("a read at offset %d begins with record %d", at, r.Offset)
	}
	return nil
}

// TestReadAfterTheSwap reads when the new file has just got its name, and after each later step of Rewrite.
func TestReadAfterTheSwap(t *testing.T) {
	t.Parallel()
	next := log.Offset(droppedRecords)
	for name, read := range map[string]func(*log.Partition) error{
		"the last record":         func(p *log.Partition) error { return readsRecord(p, sealedRecords-1) },
		"a reader that continues": func(p *log.Partition) error { next++; return readsRecord(p, next) },
		"a time": func(p *log.Partition) error {
			if at, err := p.OffsetAtTime(sealedRecords - 1); err != nil || at != sealedRecords-1 {
				return errors.Join(err, fmt.Errorf("the time of the last record is at offset %d", at))
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			var p *log.Partition
			disk, reading := crashfs.New(1), false
			check := func(op crashfs.Op) {
				if reading {
					return
				}
				reading = true
				if err := read(p); err != nil {
					t.Errorf("before %v: %v", op, err)
				}
				reading = false
			}
			p = mustOpen(t, disk, log.Options{IndexBytes: 100, Exclusive: func(replace func() error) error {
				err := replace()
				check(crashfs.Op{})
				disk.Before(check)
				return err
			}})
			writeSealed(t, p)
			if err := errors.Join(dropFirst(p), read(p)); err != nil {
				t.Error(err)
			}
		})
	}
}

// openingFS calls a function once, before the next segment is opened.
type openingFS struct {
	log.FS
	before func()
}

func (o *openingFS) Open(name string) (log.File, error) {
	if before := o.before; before != nil && strings.HasSuffix(name, ".seg") {
		o.before = nil
		before()
	}
	return o.FS.Open(name)
}

// TestSwapDuringARead: a reader has found its position in the old file. The cache has closed that file, so the reader
// opens the new one.
func TestSwapDuringARead(t *testing.T) {
	t.Parallel()
	files := &openingFS{FS: crashfs.New(1)}
	p := mustOpen(t, log.NewFileCache(files, 2), log.Options{})
	writeSealed(t, p)
	if err := readsRecord(p, 9); err != nil {
		t.Fatal(err)
	}
	for range 3 { // the files of these segments push the first one out of the cache
		b := log.Batch{RaftIndex: 1, Blocks: make([]log.Block, 1)}
		b.Blocks[0].Add(nil, nil)
		mustAppend(t, p, b)
		if err := p.Seal(); err != nil {
			t.Fatal(err)
		}
	}
	files.before = func() {
		if err := dropFirst(p); err != nil {
			t.Error(err)
		}
	}
	if err := readsRecord(p, 10); err != nil || files.before != nil {
		t.Errorf("%v; the file was opened again: %v", err, files.before == nil)
	}
}

// TestRepairDuringRewrite: a reader has a rewritten segment replaced by that of another replica, while Rewrite is
// writing its own replacement for it.
func TestRepairDuringRewrite(t *testing.T) {
	t.Parallel()
	other := mustOpen(t, crashfs.New(1), log.Options{})
	writeSealed(t, other)
	disk, repairs := crashfs.New(1), 0
	p := mustOpen(t, disk, log.Options{Repair: func(d log.Damage, fill func([]byte) error) error {
		repairs++
		frames, err := other.ReadStored(d.From, 1<<20, nil)
		return errors.Join(err, fill(frames.Stored()))
	}})
	writeSealed(t, p)
	if err := dropFirst(p); err != nil {
		t.Fatal(err)
	}
	damaged := false
	_, err := p.Rewrite(log.Rewriting{
		End: sealedRecords, Drop: func(r *log.Record) bool { return r.Offset == droppedRecords },
		Pace: func(int) error {
			if damaged || !slices.ContainsFunc(listing(t, disk, ""), isTemporary) {
				return nil
			}
			damaged = true
			name := listing(t, disk, ".seg")[0]
			data := content(t, disk, name)
			data[len(data)-1]++
			overwrite(t, disk, name, data)
			return readsRecord(p, sealedRecords-1)
		},
	})
	if err == nil {
		t.Error("Rewrite has not noticed that the segment was replaced")
	}
	for at := range log.Offset(sealedRecords) {
		if err := readsRecord(p, at); err != nil {
			t.Error(err)
		}
	}
	if repairs != 1 {
		t.Errorf("%d repairs, want 1", repairs)
	}
}

func isTemporary(name string) bool { return strings.HasSuffix(name, ".tmp") }

// writeSegments appends a sealed segment for each count, with one frame of that many records.
func writeSegments(t *testing.T, p *log.Partition, counts ...int) {
	t.Helper()
	for _, count := range counts {
		mustAppend(t, p, log.Batch{RaftIndex: p.LastRaftIndex() + 1, Blocks: []log.Block{plainBlock(p.Next(), count)}})
		must(t, p.Seal())
	}
	mustSync(t, p)
}

func noPace(int) error { return nil }

func TestRewriteKeepsTheLastRecord(t *testing.T) {
	t.Parallel()
	for end, want := range map[log.Offset][]log.Offset{3: {2, 3, 4}, 5: {4}} {
		p := mustOpen(t, crashfs.New(1), log.Options{})
		writeSegments(t, p, 3, 2)
		_, err := p.Rewrite(log.Rewriting{End: end, Pace: noPace, Drop: func(*log.Record) bool { return true }})
		must(t, err)
		if got, err := readAll(p, 0, 1<<16, 1<<16); err != nil || !slices.Equal(got, want) {
			t.Errorf("rewritten up to %d: records %v, %v, want %v", end, got, err, want)
		}
	}
}

// TestReplacedByRecordsToCome repairs a segment from a replica that is further ahead, and in which a later record has
// replaced the last one. The replica lacks its last record until the later one arrives. That is no damage.
func TestReplacedByRecordsToCome(t *testing.T) {
	t.Parallel()
	ahead := mustOpen(t, crashfs.New(1), log.Options{})
	writeSegments(t, ahead, 2, 1)
	_, err := ahead.Rewrite(log.Rewriting{End: 3, Pace: noPace, Drop: func(r *log.Record) bool { return r.Offset == 1 }})
	must(t, err)

	disk := crashfs.New(1)
	p := mustOpen(t, disk, log.Options{Repair: from(ahead)})
	writeSegments(t, p, 2)
	_, err = p.Rewrite(log.Rewriting{End: 2, Pace: noPace, Drop: func(*log.Record) bool { return false }})
	must(t, err)
	name := listing(t, disk, ".seg")[0]
	data := content(t, disk, name)
	data[len(data)-1]++
	overwrite(t, disk, name, data)
	if _, err := p.Read(1, 100, nil); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("before the later record: %v", err)
	}
	writeSegments(t, p, 1)
	if frames, err := p.Read(1, 100, nil); err != nil || frames.Next() != 3 {
		t.Errorf("after it: up to %d, %v", frames.Next(), err)
	}
}

// TestCopyDuringRewrite reads for another replica while only the first of two segments has been rewritten. That one has
// lost its last record, and the first frame of the other was not written after a gap.
func TestCopyDuringRewrite(t *testing.T) {
	t.Parallel()
	p := mustOpen(t, crashfs.New(1), log.Options{SegmentBytes: 100})
	writeSegments(t, p, 3, 3)
	interrupted := errors.New("interrupted")
	_, err := p.Rewrite(log.Rewriting{
		End: p.Next(), Drop: func(r *log.Record) bool { return r.Offset == 2 },
		Pace: func(int) error {
			if p.Sealed(p.Next(), p.LastRaftIndex()).Compact > 0 {
				return interrupted
			}
			return nil
		},
	})
	if !errors.Is(err, interrupted) {
		t.Fatalf("both segments were rewritten at once: %v", err)
	}
	want := []log.Offset{0, 1, 3, 4, 5}
	if got, err := readAll(p, 0, 1<<16, 1<<16); err != nil || !slices.Equal(got, want) {
		t.Errorf("records %v, %v, want %v", got, err, want)
	}
}
