package log_test

import (
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// TestScanOfUnequalFrames: a scan reads large frames of different sizes only once, and each read returns all that fit.
func TestScanOfUnequalFrames(t *testing.T) {
	t.Parallel()
	const count, maxBytes, overhead = 200, 16 << 10, 64 // overhead is more than a frame adds to its value
	w, r := &watchedFS{FS: crashfs.New(1)}, testenv.Rand(t)
	p, h := mustOpen(t, w, log.Options{IndexBytes: 1 << 10}), &history{}
	stored := 0
	for range count {
		value := randomBytes(r, 2<<10+r.IntN(12<<10))
		b := batch{base: h.next, raftIndex: h.raftIndex + 1, timeMs: 7}
		b.keys, b.values, b.headers = append(b.keys, nil), append(b.values, value), append(b.headers, nil)
		h.batches, h.next, h.raftIndex = append(h.batches, b), b.end(), b.raftIndex
		var block log.Block
		block.Add(nil, value)
		mustAppend(t, p, log.Batch{RaftIndex: b.raftIndex, TimeMs: b.timeMs, Blocks: []log.Block{block}})
		stored += len(value) + overhead
	}
	mustClose(t, p) // watchedFS does not count the reads of a file that it has created
	p = mustOpen(t, w, log.Options{IndexBytes: 1 << 10})
	defer mustClose(t, p)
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
		if room < 0 || from < count && room >= len(h.batches[from].values[0])+overhead {
			t.Fatalf("the read that ends at offset %d has left room for %d bytes", from, room)
		}
	}
	if w.bytes < stored-count*overhead || w.bytes > stored+2*maxBytes {
		t.Errorf("the scan has read %d bytes, and the frames have about %d", w.bytes, stored)
	}
}
