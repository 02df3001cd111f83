package log_test

import (
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// recordOverhead is more than a frame adds to its only value.
const recordOverhead = 64

// unequalFrames returns a partition whose frames are read one by one, and roughly their size. Each has one record.
func unequalFrames(t *testing.T, w *watchedFS, count int) (p *log.Partition, h *history, stored int) {
	t.Helper()
	r := testenv.Rand(t)
	p, h = mustOpen(t, w, log.Options{IndexBytes: 1 << 10}), &history{}
	for range count {
		value := randomBytes(r, 2<<10+r.IntN(12<<10))
		mustAppend(t, p, h.growBy(value))
		stored += len(value) + recordOverhead
	}
	mustClose(t, p) // watchedFS does not count the reads of a file that it has created
	p = mustOpen(t, w, log.Options{IndexBytes: 1 << 10})
	t.Cleanup(func() { mustClose(t, p) })
	return p, h, stored
}

// TestTruncationBetweenFrames: if the file loses its end during a read, that read returns the frames that it has, and
// the next one reports the damage.
func TestTruncationBetweenFrames(t *testing.T) {
	t.Parallel()
	w := &watchedFS{FS: crashfs.New(1)}
	p, h, _ := unequalFrames(t, w, 10)
	file, err := w.FS.Open(listing(t, w, ".seg")[0])
	if err != nil {
		t.Fatal(err)
	}
	first, err := p.Read(0, len(h.batches[0].values[0])+recordOverhead, nil) // it notes the size of the next frame
	if err != nil {
		t.Fatal(err)
	}
	reads := 0
	w.reading = func() {
		if reads++; reads == 3 {
			if err := file.Truncate(1 << 10); err != nil {
				t.Error(err)
			}
		}
	}
	frames, err := p.Read(first.Next(), 1<<20, nil)
	if err == nil {
		err = h.compareFrames(frames, first.Next())
	}
	if err != nil || frames.Next() != first.Next()+2 {
		t.Fatalf("the read from %d has ended at %d, want two frames: %v", first.Next(), frames.Next(), err)
	}
	if _, err := p.Read(frames.Next(), 1<<20, nil); !isCorrupt(err) {
		t.Errorf("the next read has returned %v", err)
	}
}

// TestScanOfUnequalFrames: a scan reads large frames of different sizes only once, and each read returns all that fit.
func TestScanOfUnequalFrames(t *testing.T) {
	t.Parallel()
	const count, maxBytes = 200, 16 << 10
	w := &watchedFS{FS: crashfs.New(1)}
	p, h, stored := unequalFrames(t, w, count)
	w.bytes = 0
	for from := log.Offset(0); from < count; {
		frames, err := p.Read(from, maxBytes, nil)
		if err == nil {
			err = h.compareFrames(frames, from)
		}
		if err != nil {
			t.Fatal(err)
		}
		from = frames.Next()
		room := maxBytes - frames.SizeBytes()
		if room < 0 || from < count && room >= len(h.batches[from].values[0])+recordOverhead {
			t.Fatalf("the read that ends at offset %d has left room for %d bytes", from, room)
		}
	}
	if w.bytes < stored-count*recordOverhead || w.bytes > stored+2*maxBytes {
		t.Errorf("the scan has read %d bytes, and the frames have about %d", w.bytes, stored)
	}
}
