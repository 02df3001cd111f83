package statecopy

import (
	"encoding/binary"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"leat/queries/node/localstore"
)

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it cannot fail with these arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkCopy writes 3 million entries in random order to a copy with a cache of 32 MiB, and reads some. It reports
// processor time, which includes compactions.
func BenchmarkCopy(b *testing.B) {
	const entries, reads = 3_000_000, 100_000
	keyOf := func(dst []byte, n uint64) []byte {
		hash := n * 0x9E3779B97F4A7C15
		return binary.BigEndian.AppendUint64(append(dst[:0], byte(hash>>56), 1, 0, 2), hash>>8&0xFFFFFFFF)
	}
	for b.Loop() {
		folder := localstore.NewFolder(localstore.Config{Dir: b.TempDir(), MemoryBytes: 32 << 20, OpenFiles: 256})
		store, err := folder.Open("s", storeOptions())
		must(b, err)
		began := processorTime()
		report := func(unit string, n int) {
			b.ReportMetric(float64(processorTime()-began)/float64(n), unit)
			began = processorTime()
		}
		var r run
		var key, value []byte
		for n := range uint64(entries) {
			key, value = keyOf(key, n), binary.BigEndian.AppendUint64(value[:0], n*7919%400000)
			value = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(value, n%7), n*31%8900)
			r.add(key, value, false)
			if r.bytes() >= 16<<20 || n == entries-1 {
				must(b, r.write(b.Context(), store, position{}))
				r.reset()
			}
		}
		for last := time.Duration(0); processorTime()-last > 5*time.Millisecond; time.Sleep(300 * time.Millisecond) {
			last = processorTime() // until the compactions have ended
		}
		report("ns/write", entries)
		c, err := store.NewCursor(nil, nil)
		must(b, err)
		for i, unit := range []string{"ns/read", "ns/absent"} {
			for range reads {
				key = keyOf(key, uint64(i*entries)+rand.Uint64N(entries))
				c.SeekPrefixGE(key)
			}
			report(unit, reads)
		}
		b.ReportMetric(float64(store.DiskBytes())/entries, "bytes/entry")
		must(b, c.Close())
		store.Close()
	}
}
