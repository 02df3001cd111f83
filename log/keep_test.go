package log_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// The newest frames that fit are kept, over segments, trims and the empty log.
func TestOffsetKeeping(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 50) {
		rng := rand.New(rand.NewPCG(seed, 3))
		p, err := log.Open("/p", log.Options{FS: crashfs.New(seed).FS(), SegmentBytes: 600, IndexBytes: 128})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := p.OffsetKeeping(0); got != 0 || err != nil {
			t.Fatalf("of an empty log: %d, %v", got, err)
		}
		var ends []int64 // bytes before each frame, then all
		var bases []log.Offset
		for i := range 40 {
			ends = append(ends, p.SizeBytes())
			bases = append(bases, p.Next())
			var b log.Block
			for range 1 + rng.IntN(3) {
				b.Add(nil, make([]byte, rng.IntN(80)))
			}
			if _, err := p.Append(log.Batch{RaftIndex: log.RaftIndex(i + 1), Blocks: []log.Block{b}}); err != nil {
				t.Fatal(err)
			}
		}
		total := p.SizeBytes()
		first := bases[rng.IntN(20)]
		p.Trim(first)
		for keep := int64(0); keep < total+100; keep += 7 {
			got, err := p.OffsetKeeping(keep)
			if err != nil {
				t.Fatal(err)
			}
			if msg := checkKept(got, keep, total, first, p.Next(), bases, ends); msg != "" {
				t.Fatalf("seed %d: keeping %d of %d bytes from %d: %s", seed, keep, total, got, msg)
			}
		}
		if err := p.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// checkKept holds an answer against the frames' places. Segment headers make a
// frame's share uncertain by one header for each segment.
func checkKept(got log.Offset, keep, total int64, first, next log.Offset, bases []log.Offset, ends []int64) string {
	const headers = 64 * 16
	if got < first || got >= next {
		return fmt.Sprintf("outside %d to %d", first, next-1)
	}
	for i, base := range bases {
		size := total - ends[i]
		if base == got && got > first && size < keep {
			return fmt.Sprintf("it keeps only %d bytes", size)
		}
		if i > 0 && bases[i-1] == got && got > first && size > keep+headers {
			return fmt.Sprintf("%d bytes would have been enough", size)
		}
	}
	return ""
}

// A frame larger than the bound is kept as long as it is the last one, also behind a
// segment that was begun after it.
func TestOffsetKeepingLastFrame(t *testing.T) {
	t.Parallel()
	p, err := log.Open("/p", log.Options{FS: crashfs.New(1).FS(), SegmentBytes: 1000})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		var b log.Block
		for range 10 {
			b.Add(nil, make([]byte, 300))
		}
		if _, err := p.Append(log.Batch{RaftIndex: log.RaftIndex(i + 1), Blocks: []log.Block{b}}); err != nil {
			t.Fatal(err)
		}
		for _, keep := range []int64{0, 1, 64, 128, 2000} {
			if got, err := p.OffsetKeeping(keep); err != nil || got != log.Offset(10*i) {
				t.Fatalf("after frame %d, keeping %d bytes: from %d, %v", i, keep, got, err)
			}
		}
	}
	p.Trim(29) // an empty segment is begun behind the trimmed records
	if _, err := p.DropTrimmed(p.First()); err != nil {
		t.Fatal(err)
	}
	for _, keep := range []int64{0, 64, 100} {
		if got, err := p.OffsetKeeping(keep); err != nil || got != 29 {
			t.Fatalf("behind an empty segment, keeping %d bytes: from %d, %v", keep, got, err)
		}
	}
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
}
