package localstore

import (
	"bytes"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// Options describe a store.
type Options struct {
	// Format names the layout of the keys and values, such as "state.1". A store that was written with another Format
	// is replaced with an empty one. It has to change whenever PrefixLen does.
	Format string
	// PrefixLen returns the length of the part of a key that Bloom filters and Cursor.SeekPrefixGE use. nil stands for
	// the whole key. It gets arbitrary bytes, also parts of keys. Keys must sort by their prefixes first, which they do
	// if a prefix has a fixed length or contains its length.
	PrefixLen func(key []byte) int
	// FewBatches says that the store is mostly written with Ingest, so that it needs little memory for batches.
	FewBatches bool
	// FewAbsent says that most keys that are looked for exist. The last level, which has most entries, then has no Bloom
	// filters, which would only take up the cache.
	FewAbsent bool
}

// The tables are tuned for processor time, see BenchmarkCopy in package statecopy. Compression would halve their size,
// but make a write and a read cost a third more.
const (
	bloomBitsPerKey = 10
	// Each compaction of new tables rewrites the whole first level. So that level is in proportion to the new tables,
	// whose size follows from the node's memory.
	minFirstLevel = 16 << 20
	maxFirstLevel = 512 << 20
)

func (s *pebbleStore) pebbleOptions(options Options) *pebble.Options {
	comparer := *pebble.DefaultComparer
	comparer.Name, comparer.ComparePointSuffixes = "leat."+options.Format, bytes.Compare
	if options.PrefixLen != nil {
		comparer.Split = options.PrefixLen
	}
	o := &pebble.Options{
		FS: s.files, Cache: s.folder.cache, FileCache: s.folder.tables, Comparer: &comparer, Logger: logger{s},
		FormatMajorVersion: pebble.FormatValueSeparation, DisableWAL: true,
		L0CompactionThreshold: 2 * int(s.scheduler.overlap), // Pebble begins at half of it
		LBaseMaxBytes:         min(max(4*s.folder.config.MemoryBytes, minFirstLevel), maxFirstLevel),
		MemTableSize:          uint64(s.memtable), MaxManifestFileSize: 1 << 20,
		// A write that Pebble has stalled cannot be interrupted, so Store.throttle does the waiting.
		MemTableStopWritesThreshold: math.MaxInt32, L0StopWritesThreshold: math.MaxInt32,
		EventListener: &pebble.EventListener{
			BackgroundError: s.backgroundError,
			DataCorruption:  func(info pebble.DataCorruptionInfo) { s.Fail(info.Details) },
			FlushBegin:      s.scheduler.noteFlushBegin,
			FlushEnd: func(info pebble.FlushInfo) {
				s.scheduler.noteFlushEnd(info)
				s.notify(info.Err)
			},
			CompactionBegin: s.scheduler.noteCompaction,
			CompactionEnd:   s.compactionEnded,
		},
	}
	o.Levels[0] = pebble.LevelOptions{
		FilterPolicy: bloom.FilterPolicy(bloomBitsPerKey),
		BlockSize:    s.blockBytes,
		Compression:  func() *sstable.CompressionProfile { return sstable.NoCompression },
	}
	if options.FewAbsent {
		o.Levels[len(o.Levels)-1].FilterPolicy = pebble.NoFilterPolicy
	}
	for level := range o.TargetFileSizes {
		o.TargetFileSizes[level] = s.tables.chosen
	}
	o.Experimental.ReadSamplingMultiplier = -1 // reads do not cause compactions
	// Pebble takes the further keys of a prefix for old versions that are seldom read, and would put their values in
	// blocks of their own. Here they are read together with the first.
	o.Experimental.SpanPolicyFunc = func([]byte) (pebble.SpanPolicy, []byte, error) {
		return pebble.SpanPolicy{DisableValueSeparationBySuffix: true}, nil, nil
	}
	o.Experimental.ValueSeparationPolicy = s.scheduler.valueSeparation
	o.Experimental.CompactionScheduler = s.scheduler
	o.EnsureDefaults()
	return o
}

// logger implements pebble.Logger.
type logger struct{ store *pebbleStore }

func (logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.store.folder.config.Logger.Debug(fmt.Sprintf(format, args...), "store", l.store.name)
}

// Fatalf returns, although Pebble expects it to end the process. A panic would do that in Pebble's own goroutines. What
// Pebble does afterwards has no effect, because it can no longer reach its files and its results are not used.
func (l logger) Fatalf(format string, args ...any) { l.store.Fail(fmt.Errorf(format, args...)) }
