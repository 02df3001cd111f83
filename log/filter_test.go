package log_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// hiding returns a filter that hides the offsets at which hidden is true, and ends with it.
func hiding(hidden []bool) log.Filter {
	return log.Filter{End: log.Offset(len(hidden)), Hidden: func(from, to log.Offset) (begin, end log.Offset) {
		for begin = from; begin < to && !hidden[begin]; begin++ {
		}
		for end = begin; end < to && hidden[end]; end++ {
		}
		return begin, end
	}}
}

// readFiltered returns the offsets of the records from an offset on, as another node gets them.
func readFiltered(t *testing.T, p *log.Partition, f log.Filter, from log.Offset, size int, unpack bool) (all []log.Offset) {
	t.Helper()
	for buf := []byte(nil); from < f.End; {
		frames, err := p.ReadFiltered(f, from, size, buf, unpack)
		buf = frames.Bytes()
		if err == nil {
			frames, err = log.DecodeFrames(frames.Encode(), from)
		}
		before, c := len(all), frames.Records(from)
		for {
			if r, ok := c.Next(); ok {
				if _, value := recordAt(r.Offset); !bytes.Equal(r.Value, value) {
					t.Fatalf("record %d is %q", r.Offset, r.Value)
				}
				all = append(all, r.Offset)
			} else if batch, base, ok := c.NextPacked(); ok && !unpack {
				for offset := max(from, base); offset < base+log.Offset(batch.Count); offset++ {
					all = append(all, offset)
				}
			} else {
				break
			}
		}
		next := frames.Next()
		if err != nil || c.Err() != nil || next > f.End || len(all) == before && next != f.End || f.Skip(next) != next {
			t.Fatalf("%d records from %d to %d of %d: %v, %v", len(all)-before, from, next, f.End, err, c.Err())
		}
		from = next
	}
	return all
}

// A reader of a backlog must not pay at every read for the aborted transactions that are far ahead of it.
func TestSkipDoesNotLookAhead(t *testing.T) {
	t.Parallel()
	var searched log.Offset
	f := log.Filter{End: 1 << 40, Hidden: func(from, to log.Offset) (begin, end log.Offset) {
		searched += to - from
		return to, to
	}}
	if got := f.Skip(7); got != 7 || searched != 1 {
		t.Errorf("Skip(7) returns %d and searches %d offsets, want 7 and 1", got, searched)
	}
}

// TestReadFiltered hides batches and records in the middle of frames, before and after a compaction.
func TestReadFiltered(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 5) {
		var k packing
		rng, p := rand.New(rand.NewPCG(seed, 7)), mustOpen(t, crashfs.New(seed).FS(), k.options())
		var hidden []bool
		var ends []int
		for i := range log.RaftIndex(25) {
			var block log.Block
			for range 1 + rng.IntN(4) {
				base, count := log.Offset(len(hidden)), []int{1, 3, 20}[rng.IntN(3)]
				if rng.IntN(2) == 0 {
					block.AddPacked(k.pack(base, count))
				} else {
					block.Append(new(plainBlock(base, count)))
				}
				hidden = append(hidden, slices.Repeat([]bool{rng.IntN(2) == 0}, count)...)
				ends = append(ends, len(hidden))
			}
			mustAppend(t, p, log.Batch{RaftIndex: i + 1, Blocks: []log.Block{block}})
		}
		for round := range 40 {
			if round == 20 {
				sealed := p.Sealed(p.Next(), p.LastRaftIndex()).Ends
				if _, err := p.Rewrite(log.Rewriting{End: sealed[len(sealed)-1], Pace: func(int) error { return nil },
					Drop: func(r *log.Record) bool { return r.Offset%30 < 20 }}); err != nil {
					t.Fatal(err)
				}
			}
			f := hiding(hidden[:ends[rng.IntN(len(ends))]])
			from := log.Offset(rng.IntN(int(f.End)))
			got := readFiltered(t, p, f, from, []int{1, 300, 1 << 16}[round%3], round%2 == 0)
			want, err := readAll(p, from, 1<<16, 1<<16)
			want = slices.DeleteFunc(want, func(o log.Offset) bool { return o >= f.End || hidden[o] })
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("from %d to %d: %v, want %v, %v; %s", from, f.End, got, want, err, rerun(t, seed))
			}
		}
	}
}

// TestHiddenRecordsCostNothing checks that a hidden batch is not unpacked, and that a hidden range need not even exist.
func TestHiddenRecordsCostNothing(t *testing.T) {
	t.Parallel()
	var k packing
	p, block := mustOpen(t, crashfs.New(1).FS(), k.options()), plainBlock(0, 1)
	block.AddPacked(k.pack(1, 2))
	block.Add(recordAt(3))
	mustAppend(t, p, log.Batch{RaftIndex: 1, Blocks: []log.Block{block}})
	f := hiding([]bool{false, true, true, false})
	if got := readFiltered(t, p, f, 0, 1<<16, true); len(got) != 2 || k.unpacks.Load() != 0 {
		t.Errorf("records %v, and %d batches unpacked", got, k.unpacks.Load())
	}
	p.Trim(3)
	if got := readFiltered(t, p, f, 1, 1<<16, true); len(got) != 1 {
		t.Errorf("after hidden records were trimmed: %v", got)
	}
	if _, err := p.ReadFiltered(f, 0, 1, nil, true); fault.KindOf(err) != fault.OutOfRange {
		t.Errorf("after a visible record was trimmed: %v", err)
	}
}

func TestDecodeTruncatedFrames(t *testing.T) {
	t.Parallel()
	encoded := log.MemoryFrames(nil, 5, 0, plainBlock(5, 3)).Encode()
	for _, size := range []int{0, len(encoded) - 9, len(encoded) - 8, len(encoded) - 1} {
		if _, err := log.DecodeFrames(encoded[:size], 6); fault.KindOf(err) != fault.Corrupt {
			t.Errorf("%d of %d bytes: %v", size, len(encoded), err)
		}
	}
}

// TestSearchFiltered runs the searches in order, because none may be misled by what an earlier one has remembered.
func TestSearchFiltered(t *testing.T) {
	t.Parallel()
	p := mustOpen(t, crashfs.New(1).FS(), log.Options{})
	mustAppend(t, p, stamped(1, 0, 10, 90, 20, 50))
	hidden := []bool{false, true, false, false}
	for i, c := range []struct {
		filter log.Filter
		ms     int64
		want   log.Offset
	}{
		{hiding(hidden[:3]), 15, 2}, {hiding(hidden[:3]), 30, -1}, {hiding(hidden[:3]), log.LargestTimestamp, 2},
		{hiding(hidden), 30, 3}, {hiding(hidden), log.LargestTimestamp, 3}, {hiding(nil), log.LargestTimestamp, -1},
		{log.Unfiltered(), 60, 1}, {log.Unfiltered(), log.LargestTimestamp, 1},
	} {
		if found, err := p.SearchTimestamp(c.filter, c.ms); err != nil || found.Pending || found.Offset != c.want {
			t.Errorf("search %d: %+v, %v, want offset %d", i, found, err, c.want)
		}
	}
}
