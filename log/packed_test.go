package log_test

import (
	"bytes"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"leat/internal/fault"
	"leat/log"
	"leat/log/crashfs"
)

// packing writes and reads logs whose batches are packed with flate. The record at an offset is always the same.
type packing struct {
	unpacks atomic.Int64
	writer  *flate.Writer
}

func recordAt(offset log.Offset) (key, value []byte) {
	return fmt.Append(nil, "key ", offset), fmt.Append(nil, "the value of the record at offset ", offset)
}

func plainBlock(base log.Offset, count int) (b log.Block) {
	for i := range log.Offset(count) {
		b.Add(recordAt(base + i))
	}
	return b
}

func (k *packing) pack(base log.Offset, count int) *log.Packed {
	if k.writer == nil {
		k.writer, _ = flate.NewWriter(nil, flate.BestSpeed)
	}
	var out bytes.Buffer
	plain := plainBlock(base, count)
	k.writer.Reset(&out)
	_, _ = k.writer.Write(plain.Bytes)
	_ = k.writer.Close()
	return &log.Packed{Bytes: out.Bytes(), Count: count, UnpackedBytes: len(plain.Bytes)}
}

func (k *packing) options() log.Options {
	return log.Options{Root: "/", SegmentBytes: 2000, IndexBytes: 50, Unpacker: log.NewUnpacker(nil, "",
		func(dst []byte, p log.Packed) ([]byte, error) {
			k.unpacks.Add(1)
			plain, err := io.ReadAll(flate.NewReader(bytes.NewReader(p.Bytes)))
			return append(dst, plain...), err
		})}
}

// fill appends frames that mix records with small and large batches. Two frames in a row have the same time.
func (k *packing) fill(t testing.TB, p *log.Partition, seed uint64, frames int) {
	rng := rand.New(rand.NewPCG(seed, 1))
	for i := range frames {
		var block log.Block
		for range 1 + rng.IntN(3) {
			base := p.Next() + log.Offset(block.Count)
			if count := []int{0, 1, 3, 20, 160}[rng.IntN(5)]; count > 0 {
				block.AddPacked(k.pack(base, count))
			} else {
				block.Append(new(plainBlock(base, 2)))
			}
		}
		mustAppend(t, p, log.Batch{RaftIndex: p.LastRaftIndex() + 1, TimeMs: int64(i / 2), Blocks: []log.Block{block}})
	}
}

// readAll reads up to limit records with each call, checks them, and returns their offsets.
func readAll(p *log.Partition, from log.Offset, maxBytes, limit int) (offsets []log.Offset, err error) {
	var frames log.Frames
	for from < p.Next() {
		if frames, err = p.Read(from, maxBytes, frames.Bytes()); err != nil || frames.Empty() {
			return offsets, err
		}
		sent, err := log.StoredFrames(frames.Stored(), from) // as another node gets them
		if err != nil || sent.Next() != frames.Next() {
			return nil, fmt.Errorf("the frames from %d end at %d, not %d: %w", from, sent.Next(), frames.Next(), err)
		}
		c, before := frames.Records(from), len(offsets)
		for r, ok := c.Next(); ok && len(offsets)-before < limit; r, ok = c.Next() {
			if key, value := recordAt(r.Offset); !bytes.Equal(r.Key, key) || !bytes.Equal(r.Value, value) {
				return nil, fmt.Errorf("record %d is %q", r.Offset, r.Value)
			}
			offsets, from = append(offsets, r.Offset), r.Offset+1
		}
		if c.Err() != nil || len(offsets) == before {
			return nil, fmt.Errorf("no records at %d: %w", from, c.Err())
		}
	}
	return offsets, nil
}

// wantRecords fails unless a partition has all records from an offset on.
func wantRecords(t *testing.T, p *log.Partition, from log.Offset, maxBytes, limit int) {
	t.Helper()
	offsets, err := readAll(p, from, maxBytes, limit)
	if err != nil || len(offsets) != int(p.Next()-from) || len(offsets) > 0 && offsets[0] != from {
		t.Fatalf("from %d to %d, %d bytes at a time: %d records, %v", from, p.Next(), maxBytes, len(offsets), err)
	}
}

// packedCount returns how many records from an offset on are in packed batches.
func packedCount(t *testing.T, p *log.Partition, from log.Offset) (count int) {
	t.Helper()
	for from < p.Next() {
		frames, err := p.ReadPacked(from, 300, nil)
		if err != nil {
			t.Fatal(err)
		}
		for c := frames.Records(from); ; {
			if _, ok := c.Next(); ok {
				continue
			}
			batch, base, ok := c.NextPacked()
			if !ok {
				break
			}
			count += batch.Count - int(max(0, from-base))
		}
		from = frames.Next()
	}
	return count
}

// restored returns a log with the records of a snapshot. Those of one time are in one frame.
func restored(t *testing.T, k *packing, p *log.Partition, from log.Offset) *log.Partition {
	t.Helper()
	to := mustOpen(t, crashfs.New(1), k.options())
	to.Continue(from)
	var batches []log.Batch
	err := p.Snapshot(from).Read(func(_ log.Offset, timeMs int64, b log.Block) error {
		if len(batches) == 0 || batches[len(batches)-1].TimeMs != timeMs {
			batches = append(batches, log.Batch{TimeMs: timeMs})
		}
		sent, last := log.Block{Count: b.Count, Bytes: slices.Clone(b.Bytes)}, &batches[len(batches)-1]
		err := sent.Check()
		last.Blocks = append(last.Blocks, sent)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range batches {
		mustAppend(t, to, b)
	}
	return to
}

// TestPackedReads begins and ends reads and snapshots anywhere, also within batches.
func TestPackedReads(t *testing.T) {
	t.Parallel()
	var k packing
	p := mustOpen(t, crashfs.New(1), k.options())
	k.fill(t, p, 1, 12)
	for from := log.Offset(0); from < p.Next(); from += 37 {
		for _, maxBytes := range []int{1, 700, 1 << 20} {
			wantRecords(t, p, from, maxBytes, 1+int(from)%200)
		}
		before := k.unpacks.Load()
		to := restored(t, &k, p, from)
		if got, want := packedCount(t, to, from), packedCount(t, p, from); got != want || k.unpacks.Load() != before {
			t.Fatalf("a snapshot from %d has %d packed records of %d, or has unpacked some", from, got, want)
		}
		wantRecords(t, to, from, 500, 1000)
	}
}

// TestPackedSlowReaders take one record with each call, and do not cause a batch to be unpacked for each.
func TestPackedSlowReaders(t *testing.T) {
	t.Parallel()
	var k packing
	p := mustOpen(t, crashfs.New(1), k.options())
	for _, count := range []int{100, 1000, 1000} {
		var block log.Block
		block.AddPacked(k.pack(p.Next(), count))
		mustAppend(t, p, log.Batch{Blocks: []log.Block{block}})
	}
	wantRecords(t, p, 0, 100, 1)
	if n := k.unpacks.Load(); n > 4 {
		t.Errorf("three batches were unpacked %d times", n)
	}
}

// TestPackedPowerCut keeps what was synced, and whole frames of the rest.
func TestPackedPowerCut(t *testing.T) {
	t.Parallel()
	var k packing
	disk := crashfs.New(2)
	p := mustOpen(t, disk, k.options())
	k.fill(t, p, 2, 4)
	o := k.options()
	o.Synced = mustSync(t, p)
	k.fill(t, p, 3, 4)
	for range 20 {
		after := mustOpen(t, disk.Crash(), o)
		if after.Next() < o.Synced.Next {
			t.Fatalf("the log ends at %d, and was synced up to %d", after.Next(), o.Synced.Next)
		}
		k.fill(t, after, 4, 1)
		wantRecords(t, after, 0, 1000, 1000)
	}
}

// TestPackedDamage flips bits all over the segments. A read reports that, or repairs it with a replica that has the
// same batches in other frames. The batches stay packed.
func TestPackedDamage(t *testing.T) {
	t.Parallel()
	var k packing
	disk := crashfs.New(1)
	p := mustOpen(t, disk, k.options())
	k.fill(t, p, 5, 8)
	point, packed := mustSync(t, p), packedCount(t, p, 0)
	replicas := []*log.Partition{nil, p, restored(t, &k, p, 0)}
	for _, file := range listing(t, disk, ".seg") {
		good := content(t, disk, file)
		for at := 60; at < len(good); at += 97 {
			for _, replica := range replicas {
				files, o := copied(t, disk), k.options()
				o.Synced = point
				if replica != nil {
					o.Repair = from(replica)
				}
				damaged := mustOpen(t, files, o)
				f, err := files.Open(file)
				must(t, err)
				_, err = f.WriteAt([]byte{good[at] ^ 4}, int64(at))
				must(t, err)
				if replica == nil {
					if _, err := readAll(damaged, 0, 1000, 1000); !isCorrupt(err) {
						t.Fatalf("byte %d of %s: %v", at, file, err)
					}
					continue
				}
				wantRecords(t, damaged, 0, 1000, 1000)
				if packedCount(t, damaged, 0) != packed {
					t.Fatalf("byte %d of %s: batches were unpacked", at, file)
				}
			}
		}
	}
}

// TestPackedRepairJoinsFrames repairs one frame with two of the replica, of which only the first has a batch.
func TestPackedRepairJoinsFrames(t *testing.T) {
	t.Parallel()
	var k packing
	blocks := []log.Block{{}, plainBlock(20, 2)}
	blocks[0].AddPacked(k.pack(0, 20))
	disk, o := crashfs.New(1), k.options()
	replica := mustOpen(t, crashfs.New(1), o)
	mustAppend(t, replica, log.Batch{Blocks: blocks[:1]})
	mustAppend(t, replica, log.Batch{Blocks: blocks[1:]})
	o.Repair = from(replica)
	p := mustOpen(t, disk, o)
	mustAppend(t, p, log.Batch{Blocks: blocks})
	f, err := disk.Open(listing(t, disk, ".seg")[0])
	must(t, err)
	_, err = f.WriteAt([]byte("damage"), 120)
	must(t, err)
	wantRecords(t, p, 0, 1000, 1000)
}

// TestPackedRewrite removes records from some batches. The others stay packed, also when a replica takes them.
func TestPackedRewrite(t *testing.T) {
	t.Parallel()
	var k packing
	disk, o := crashfs.New(1), k.options()
	replica := mustOpen(t, crashfs.New(1), o)
	o.Repair = from(replica)
	p := mustOpen(t, disk, o)
	k.fill(t, p, 6, 12)
	k.fill(t, replica, 6, 12)
	must(t, p.Seal())
	mustSync(t, p)
	wantRecords(t, p, 0, 1, 1) // batches that it keeps unpacked must not outlast the rewriting
	drop := func(r *log.Record) bool { return r.Offset < p.Next()/2 && r.Offset%7 < 2 }
	_, err := p.Rewrite(log.Rewriting{End: p.Next(), Drop: drop, Pace: func(int) error { return nil }})
	must(t, err)
	var want []log.Offset
	for offset := range p.Next() {
		if !drop(&log.Record{Offset: offset}) {
			want = append(want, offset)
		}
	}
	if got, err := readAll(p, 0, 1, 5); err != nil || !slices.Equal(got, want) {
		t.Fatalf("%d records of %d, %v", len(got), len(want), err)
	}
	last := p.Next() * 3 / 4
	if got, want := packedCount(t, p, last), packedCount(t, replica, last); got != want || got == 0 {
		t.Errorf("%d records are still packed, expected %d", got, want)
	}
	f, err := disk.Open(listing(t, disk, ".seg")[0])
	must(t, err)
	_, err = f.WriteAt([]byte("damage"), 200)
	must(t, err)
	if got, err := readAll(p, 0, 1<<20, 1000); err != nil || len(got) <= len(want) {
		t.Fatalf("after the exchange of a segment: %d records, %v", len(got), err)
	}
}

// TestPackedUnreadable reports a batch that cannot be unpacked, after the records before it.
func TestPackedUnreadable(t *testing.T) {
	t.Parallel()
	var k packing
	for kind, o := range map[fault.Kind]log.Options{fault.Corrupt: k.options(), fault.Unsupported: {}} {
		p := mustOpen(t, crashfs.New(1), o)
		block := plainBlock(0, 2)
		block.AddPacked(&log.Packed{Bytes: []byte("\xffno flate"), Count: 3, UnpackedBytes: 100})
		mustAppend(t, p, log.Batch{Blocks: []log.Block{block}})
		if offsets, err := readAll(p, 0, 1000, 1000); len(offsets) != 2 || fault.KindOf(err) != kind {
			t.Errorf("%d records, %v", len(offsets), err)
		}
	}
}

// FuzzPackedBlock appends any well-formed block. It can be cut anywhere, and is read without a panic.
func FuzzPackedBlock(f *testing.F) {
	var k packing
	block := plainBlock(0, 1)
	block.AddPacked(k.pack(1, 30))
	block.AddPacked(&log.Packed{Bytes: k.pack(29, 5).Bytes, Skipped: 2, Count: 3, UnpackedBytes: 500, Keyless: true})
	f.Add(block.Count, block.Bytes, uint8(5))
	f.Add(block.Count-1, block.Bytes, uint8(0))
	f.Add(block.Count, block.Bytes[:len(block.Bytes)-1], uint8(32))
	for _, claim := range []log.Packed{{Count: 1, UnpackedBytes: 1 << 30}, {Count: 1 << 20, UnpackedBytes: 1 << 22}} {
		claim.Bytes = []byte("x")
		if b := (log.Block{Count: claim.Count, Bytes: claim.AppendTo(nil)}); b.Check() == nil {
			f.Errorf("%+v is accepted", claim)
		}
		f.Add(claim.Count, claim.AppendTo(nil), uint8(0))
	}
	f.Fuzz(func(t *testing.T, count int, data []byte, cut uint8) {
		block := log.Block{Count: count, Bytes: data}
		if block.Check() != nil || int(cut) >= count {
			return
		}
		rest, err := block.After(int(cut))
		if err = errors.Join(err, rest.Check()); err != nil || rest.Count != count-int(cut) {
			t.Fatalf("%d records after %d of %d, %v", rest.Count, cut, count, err)
		}
		p := mustOpen(t, crashfs.New(1), k.options())
		p.Continue(log.Offset(cut))
		mustAppend(t, p, log.Batch{Blocks: []log.Block{rest}})
		_, _ = readAll(p, log.Offset(cut), 100, 1000)
	})
}
