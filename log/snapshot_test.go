package log_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// TestSnapshot: a snapshot has the records from an offset and a time on that were there when it was made, also after
// they were trimmed and the partition was closed.
func TestSnapshot(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 100) {
		rng := rand.New(rand.NewPCG(seed, 4))
		p, err := log.Open("/p", log.Options{FS: crashfs.New(seed).FS(), SegmentBytes: 600, IndexBytes: 128})
		if err != nil {
			t.Fatal(err)
		}
		timeMs := int64(0)
		var times []int64 // of each record
		grow := func() {
			var b log.Block
			for range 1 + rng.IntN(3) {
				b.Add(nil, fmt.Append(nil, len(times)))
				times = append(times, timeMs)
			}
			if _, err := p.Append(log.Batch{TimeMs: timeMs, Blocks: []log.Block{b}}); err != nil {
				t.Fatal(err)
			}
			timeMs += rng.Int64N(3)
		}
		for range rng.IntN(60) {
			grow()
		}
		from, since := rng.IntN(len(times)+1), rng.Int64N(timeMs+2)
		s := p.Snapshot(log.Offset(from))
		end := len(times)
		grow()
		p.Trim(p.Next())
		if rng.IntN(2) == 0 {
			if err := p.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if rng.IntN(2) == 0 {
			if err := s.Skip(since); err != nil {
				t.Fatal(err)
			}
			for from < end && times[from] < since {
				from++
			}
		}
		size, read := s.SizeBytes(), int64(0)
		err = s.Read(func(base log.Offset, timeMs int64, b log.Block) error {
			records := b.Records(base, timeMs)
			for r, ok := records.Next(); ok; r, ok = records.Next() {
				if int(r.Offset) != from || string(r.Value) != fmt.Sprint(from) || r.TimeMs != times[from] {
					t.Fatalf("seed %d: %d %q at %d ms, want %d at %d ms", seed, r.Offset, r.Value, r.TimeMs, from, times[from])
				}
				from++
			}
			read += int64(len(b.Bytes))
			return records.Err()
		})
		if err != nil || from != end {
			t.Fatalf("seed %d: it ends at %d, want %d: %v", seed, from, end, err)
		}
		if size < read {
			t.Errorf("seed %d: a size of %d bytes, and %d were read", seed, size, read)
		}
	}
}
