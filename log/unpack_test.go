package log_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// valueBytes is the size of the values of a generator.
const valueBytes = 1000

// generator stands in for a codec: a batch has only its first offset, and each value begins with its own.
type generator struct {
	*log.Unpacker
	unpacks atomic.Int64
}

func newGenerator(dir string) *generator {
	g := new(generator)
	g.Unpacker = log.NewUnpacker(log.OS(), dir, func(dst []byte, p log.Packed) ([]byte, error) {
		g.unpacks.Add(1)
		runtime.Gosched() // so that readers overlap
		return generated(dst, log.Offset(binary.BigEndian.Uint64(p.Bytes)), p.Count).Bytes, nil
	})
	return g
}

func generated(dst []byte, base log.Offset, count int) log.Block {
	block, value := log.Block{Bytes: dst}, make([]byte, valueBytes)
	for i := range count {
		binary.BigEndian.PutUint64(value, uint64(base)+uint64(i))
		block.Add(nil, value)
	}
	return block
}

// partition returns a partition with batches of count records, which take storedBytes each. With 0 they are not packed.
func (g *generator) partition(t *testing.T, batches, count, storedBytes int) *log.Partition {
	p := mustOpen(t, yielding{crashfs.New(1)}, log.Options{Root: "/", Unpacker: g.Unpacker})
	t.Cleanup(func() { must(t, p.Close()) })
	for range batches {
		var block log.Block
		if storedBytes == 0 {
			block = generated(nil, p.Next(), count)
		} else {
			stored := make([]byte, storedBytes)
			binary.BigEndian.PutUint64(stored, uint64(p.Next()))
			block.AddPacked(&log.Packed{Bytes: stored, Count: count, UnpackedBytes: count * (valueBytes + 3)})
		}
		mustAppend(t, p, log.Batch{Blocks: []log.Block{block}})
	}
	return p
}

// yielding is a file system whose reads let other goroutines run, as system calls do.
type yielding struct{ log.FS }

type yieldingFile struct{ log.File }

func (y yielding) Create(name string) (log.File, error) {
	f, err := y.FS.Create(name)
	return yieldingFile{f}, err
}

func (f yieldingFile) ReadAt(b []byte, at int64) (int, error) {
	runtime.Gosched()
	return f.File.ReadAt(b, at)
}

// position is a reader of a generator's partition.
type position struct {
	p    *log.Partition
	next log.Offset
	buf  []byte
}

// step reads once and checks the records.
func (r *position) step(maxBytes int) error {
	frames, err := r.p.Read(r.next, maxBytes, r.buf)
	if err != nil {
		return err
	}
	c, from := frames.Records(r.next), r.next
	for record, ok := c.Next(); ok; record, ok = c.Next() {
		if record.Offset != r.next || len(record.Value) != valueBytes ||
			!bytes.HasPrefix(record.Value, binary.BigEndian.AppendUint64(nil, uint64(r.next))) {
			return fmt.Errorf("record %d is %d, with %.8x", r.next, record.Offset, record.Value)
		}
		r.next++
	}
	r.buf = frames.Bytes()
	if c.Err() != nil || r.next == from {
		return fmt.Errorf("no records at %d: %w", from, c.Err())
	}
	return nil
}

// TestReadersShareABatch: many readers that want a few records of one batch at the same time cause it to be unpacked
// once, and none of them allocates its size. The test measures the whole process, so it is not parallel.
func TestReadersShareABatch(t *testing.T) {
	const readers, maxBytes = 40, 16 << 10
	for name, c := range map[string]struct{ count, storedBytes int }{
		"compressed well":   {8000, 8000},
		"compressed little": {8000, 6 << 20},
		"one megabyte":      {1000, 1000},
		"not packed":        {8000, 0},
	} {
		g := newGenerator("")
		p := g.partition(t, 1, c.count, c.storedBytes)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		var running sync.WaitGroup
		for range readers {
			running.Go(func() {
				if err := (&position{p: p}).step(maxBytes); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		running.Wait()
		runtime.ReadMemStats(&after)
		allocated, most := int(after.TotalAlloc-before.TotalAlloc), 3*c.count*valueBytes+readers*8*maxBytes
		if g.unpacks.Load() > 1 || allocated > most {
			t.Errorf("%s: it was unpacked %d times, and %d bytes were allocated", name, g.unpacks.Load(), allocated)
		}
	}
}

// TestReadersTakeTurns: each batch is unpacked once for readers that take turns, even if the batches that they are
// within do not fit into memory together.
func TestReadersTakeTurns(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const count, maxBytes = 12_000, 1 << 20
	for name, c := range map[string]struct{ partitions, batches, readers int }{
		"many partitions":           {7, 2, 1},
		"a reader behind the other": {1, 3, 2},
	} {
		dir := t.TempDir()
		g := newGenerator(dir)
		var readers []*position
		for range c.partitions {
			p := g.partition(t, c.batches, count, count)
			for range c.readers {
				readers = append(readers, &position{p: p})
			}
		}
		const lag = 6 // in turns
		for turn := 0; readers[len(readers)-1].next < log.Offset(c.batches*count); turn++ {
			for i, r := range readers {
				if turn >= i%c.readers*lag && r.next < r.p.Next() {
					must(t, r.step(maxBytes))
				}
			}
		}
		if got, want := g.unpacks.Load(), int64(c.partitions*c.batches); got != want {
			t.Errorf("%s: %d batches were unpacked %d times", name, want, got)
		}
		if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
			t.Errorf("%s: the directory has %v, %v", name, files, err)
		}
	}
}
