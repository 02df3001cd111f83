package log

import (
	"bytes"
	"fmt"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

// smallCache has room for two of its batches in memory. Each of them takes several pages of the file.
type smallCache struct {
	unpacking
}

const smallCacheRecords = 300

func smallCacheValue(offset Offset) []byte { return fmt.Appendf(nil, "%1000d", offset) }

func newSmallCache(dir string) *smallCache {
	u := NewUnpacker(OS(), dir, func(dst []byte, p Packed) ([]byte, error) {
		block := Block{Bytes: dst}
		for i := range Offset(p.Count) {
			block.Add(nil, smallCacheValue(Offset(p.Bytes[0])*smallCacheRecords+i))
		}
		return block.Bytes, nil
	})
	u.SetLimit(func() int64 { return 700_000 * unpackerBytes / cacheBytes })
	return &smallCache{unpacking{Unpacker: u, indexBytes: 4 << 10}}
}

// check reads at an offset, and returns the offset after the records.
func (c *smallCache) check(t *testing.T, from Offset) Offset {
	number := from / smallCacheRecords
	r := run{base: number * smallCacheRecords, block: Block{Count: smallCacheRecords}}
	r.packed = Packed{Bytes: []byte{byte(number)}, Count: smallCacheRecords, UnpackedBytes: smallCacheRecords * 1003}
	c.cache.pass(&c.cached, from)
	frames, err := c.readShared(&r, from, 50_000, 0, nil)
	records := frames.Records(from)
	for record, ok := records.Next(); ok; record, ok = records.Next() {
		if record.Offset != from || !bytes.Equal(record.Value, smallCacheValue(from)) {
			t.Errorf("record %d is %d: %q", from, record.Offset, bytes.TrimSpace(record.Value))
		}
		from++
	}
	if err != nil || records.Err() != nil || from != frames.Next() {
		t.Errorf("the records end at %d, not %d: %v, %v", from, frames.Next(), err, records.Err())
	}
	return from
}

// held returns the bytes of the cache in memory and in the file.
func (c *smallCache) held() (memory, file int) {
	c.cache.mu.Lock()
	defer c.cache.mu.Unlock()
	c.cache.file.mu.Lock()
	defer c.cache.file.mu.Unlock()
	return c.cache.bytes, c.cache.file.pages * spillPageBytes
}

// TestCacheUnderPressure: readers get their records while batches are moved and dropped, also if there can be no file.
func TestCacheUnderPressure(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{t.TempDir(), filepath.Join(t.TempDir(), "missing")} {
		c := newSmallCache(dir)
		var running sync.WaitGroup
		for reader := range Offset(8) {
			running.Go(func() {
				for at := reader * 250; at < reader*250+2*smallCacheRecords && !t.Failed(); {
					at = c.check(t, at)
					if reader == 0 {
						c.close()
					}
				}
			})
		}
		running.Wait()
		if memory, _ := c.held(); memory > c.cache.limit() {
			t.Errorf("%d bytes are in memory", memory)
		}
		c.close()
		if memory, file := c.held(); memory+file > 0 {
			t.Errorf("after the partition is closed, %d bytes are in memory and %d in the file", memory, file)
		}
	}
}

// TestCacheFile: only batches that readers are within go to the file. Damage to it is not passed on, and it disappears
// when nobody reads.
func TestCacheFile(t *testing.T) {
	t.Parallel()
	c := newSmallCache(t.TempDir())
	for at := Offset(0); at < 5*smallCacheRecords && !t.Failed(); {
		at = c.check(t, at)
	}
	if _, file := c.held(); file > 0 {
		t.Errorf("a single reader has caused a file of %d bytes", file)
	}
	for batch := range Offset(5) {
		c.check(t, batch*smallCacheRecords+1)
	}
	_, size := c.held()
	if size == 0 {
		t.Fatal("there is no file")
	}
	if _, err := c.cache.file.file.WriteAt(bytes.Repeat([]byte{1}, size), 0); err != nil {
		t.Fatal(err)
	}
	for batch := range Offset(5) {
		c.check(t, batch*smallCacheRecords+100)
	}
	c.DropIdle()
	if memory, file := c.held(); memory == 0 || file == 0 {
		t.Error("batches that were just read have been dropped")
	}
	c.DropIdle()
	if memory, file := c.held(); memory+file > 0 {
		t.Errorf("without readers, %d bytes are in memory and %d in the file", memory, file)
	}
}

// TestCacheShrinks: the cache follows a falling limit, and batches above the limit are still read.
func TestCacheShrinks(t *testing.T) {
	t.Parallel()
	c := newSmallCache(t.TempDir())
	defer c.close()
	limit := int64(1 << 56)
	c.SetLimit(func() int64 { return limit })
	for batch := range Offset(5) {
		c.check(t, batch*smallCacheRecords+1)
	}
	for _, limit = range []int64{1_000_000, 1000} {
		before := c.MemoryBytes()
		c.Shrink()
		if after := c.MemoryBytes(); before <= limit || after > limit {
			t.Errorf("limit %d: shrank from %d to %d bytes", limit, before, after)
		}
		for batch := range Offset(6) {
			c.check(t, batch*smallCacheRecords+100)
		}
	}
	c.check(t, 7*smallCacheRecords)
	if held := c.MemoryBytes(); held > limit {
		t.Errorf("%d bytes are in memory", held)
	}
}

// TestAllowance: a caller waits for those before it, and one that wants more than the limit is served alone.
func TestAllowance(t *testing.T) {
	t.Parallel()
	a := newAllowance(func() int { return 10 })
	var held atomic.Int64
	var running sync.WaitGroup
	for i := range 200 {
		running.Go(func() {
			size := 1 + i%12
			defer a.reserve(size)()
			defer held.Add(-int64(size))
			if sum := held.Add(int64(size)); sum > int64(max(size, a.limit())) {
				t.Errorf("%d bytes are held", sum)
			}
			runtime.Gosched()
		})
	}
	running.Wait()
}

func TestBufferPoolSizes(t *testing.T) {
	t.Parallel()
	var pool bufferPool
	for size := 0; size < 5000; size++ {
		b := pool.get(size)
		if len(b) > 0 || cap(b) < size || cap(b) > 2*size+5 {
			t.Fatalf("%d bytes with room for %d instead of %d", len(b), cap(b), size)
		}
		pool.put(make([]byte, 1, size+1))
	}
}
