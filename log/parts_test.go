package log_test

import (
	"errors"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// TestRecordsOfALargeBatch: from the third read on, a record of a large batch costs about as much as one of a small
// batch, wherever it is. Damage is still found.
func TestRecordsOfALargeBatch(t *testing.T) {
	t.Parallel()
	w, r := &watchedFS{FS: crashfs.New(1)}, testenv.Rand(t)
	p, h := mustOpen(t, w, log.Options{IndexBytes: 1 << 10}), &history{}
	mustAppend(t, p, h.grow(r))
	const records = 5000
	values := make([][]byte, records)
	for i := range values {
		values[i] = randomBytes(r, r.IntN(100))
	}
	mustAppend(t, p, h.growBy(values...))
	b := h.batches[len(h.batches)-1]
	mustAppend(t, p, h.grow(r))
	mustClose(t, p)

	p = mustOpen(t, w, log.Options{IndexBytes: 1 << 10})
	h.mustRead(t, p, b.base)
	h.mustRead(t, p, b.base)
	for range 200 {
		w.bytes = 0
		h.mustRead(t, p, b.base+log.Offset(r.IntN(records)))
		if w.bytes > 2<<10 {
			t.Fatalf("%d bytes were read for one record", w.bytes)
		}
	}
	for _, maxBytes := range []int{1, 5000, 1 << 20} {
		if err := h.compare(p, 0, maxBytes); err != nil {
			t.Errorf("in reads of %d bytes: %v", maxBytes, err)
		}
	}
	mustClose(t, p)

	name := listing(t, w, ".seg")[0]
	p = mustOpen(t, w, log.Options{IndexBytes: 1 << 10})
	h.mustRead(t, p, b.base)
	h.mustRead(t, p, b.base)
	f, err := w.FS.Open(name)
	if err == nil {
		_, err = f.WriteAt([]byte{0xFF, 0xFF, 0xFF, 0xFF}, 100_000)
	}
	if err != nil {
		t.Fatal(err)
	}
	failed := 0
	for at := b.base; at < b.end(); at += 7 {
		frames, err := p.Read(at, 1, nil)
		if err == nil {
			err = h.compareFrames(frames, at)
		}
		if isCorrupt(err) {
			failed++
		} else if err != nil {
			t.Fatal(errors.Join(err, fault.As(err)))
		}
	}
	if failed == 0 {
		t.Error("the damage was not found")
	}
	mustClose(t, p)
}
