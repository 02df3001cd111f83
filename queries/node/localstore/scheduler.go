package localstore

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"leat/internal/tick"
)

// Each write adds a new table, which usually spans all keys. A compaction of the new tables rewrites the whole first
// level, and so costs far less for each of 64 tables than for each of 8. But each seek has to look at all of them. So a
// store postpones that compaction for as long as it is seldom read: until the seeks have cost as much as the compaction
// will, or until the new tables take too much memory or disk space.

const (
	// Pebble asks for a compaction when so many new tables overlap.
	batchOverlap  = 4
	ingestOverlap = 8
	// No compaction is postponed beyond this overlap.
	postponedOverlap = 64
	// Writes wait at an overlap of stallOverlap, or of stallMargin more than when a compaction was last postponed.
	stallOverlap = 20
	stallMargin  = 12

	// Asking the Bloom filter of a table takes about as long as compacting probeBytes, and reading its blocks as long as
	// seekProbes of these probes.
	probeBytes = 100
	seekProbes = 32
	// laterRewrites is about how many bytes the lower levels rewrite for each byte that a large store gets.
	laterRewrites = 8
	// reviewProbes is the number of probes after which a postponed compaction is considered again.
	reviewProbes = 4096

	// A compaction that has found no space may have written much. The next one begins after backoffFactor times its
	// duration, but at most after maxBackoff.
	backoffFactor = 4
	maxBackoff    = 10 * time.Second
)

// backlog describes the new tables of a store.
type backlog struct {
	overlap int32
	// bytes is their size, firstLevel that of the level below them, and all that of all tables. The blob files are
	// counted apart, because a compaction does not usually rewrite them.
	bytes, firstLevel, all, blobs int64
	// The rest counts from when the last compaction of new tables began: the entries that have been written, the size of
	// the entries that have become obsolete, and the probes of each table.
	entries, obsolete, probes int64
	// garbage is the size of the unreferenced values in blob files, and pinned what it was after values were last moved.
	// That much is in files that rarely changed tables refer to, so another compaction would not free it.
	garbage, pinned int64
}

// isDue reports whether the new tables should be compacted now.
func (b *backlog) isDue(c *Config) bool {
	// The overlap has grown steadily, so the average probe has met half of it.
	readCost := b.probes * int64(b.overlap) / 2 * probeBytes
	return readCost >= min(b.all, b.firstLevel+laterRewrites*b.bytes) ||
		b.obsolete+max(0, b.garbage-b.pinned) >= (b.all+b.blobs)/3 ||
		int(b.overlap) >= min(postponedOverlap, c.OpenFiles/4) || // a cursor keeps each table open
		b.bytes > b.entries*minBlockBytes || // it also holds a block of each, and these are large
		b.entries*bloomBitsPerKey/8 >= c.MemoryBytes/4 // the filters have to stay in the cache
}

// scheduler starts the compactions of one pebble.DB, one at a time. It implements pebble.CompactionScheduler and
// pebble.CompactionGrantHandle. Pebble calls those methods with its own locks, so a goroutine makes the decisions.
type scheduler struct {
	store   *pebbleStore
	overlap int32 // at which Pebble asks for a compaction of the new tables

	woken, stopped chan struct{}
	running        sync.WaitGroup
	compacting     atomic.Bool
	movesValues    atomic.Bool  // the current or the last compaction writes its large values again
	shrinking      atomic.Int32 // calls of Store.Shrink, during which nothing is postponed
	backoff        atomic.Int64 // the time.Duration to wait before the next compaction
	pinned         int64        // see backlog; only the goroutine uses it

	// A write counts for the backlog only once it is in a table. Otherwise a deletion could start a compaction that does
	// not include it, and which would free nothing but reset the counts.
	inMemory, inFlush, inTables tally

	probes  atomic.Int64 // see backlog
	stallAt atomic.Int32 // the overlap at which writes wait
}

// tally counts the entries of some writes, and the bytes that they make obsolete.
type tally struct{ entries, obsolete atomic.Int64 }

func (t *tally) add(entries, obsolete int64) {
	t.entries.Add(entries)
	t.obsolete.Add(obsolete)
}

// take returns the counts and resets them.
func (t *tally) take() (entries, obsolete int64) { return t.entries.Swap(0), t.obsolete.Swap(0) }

func newScheduler(s *pebbleStore, options Options) *scheduler {
	c := &scheduler{store: s, overlap: batchOverlap, woken: make(chan struct{}, 1), stopped: make(chan struct{})}
	if options.FewBatches {
		c.overlap = ingestOverlap
	}
	c.stallAt.Store(stallOverlap)
	return c
}

// start starts the goroutine, which ends when db is closed.
func (c *scheduler) start(db *pebble.DB) {
	c.running.Go(func() {
		defer c.store.survive(nil)
		for {
			select {
			case <-c.stopped:
				return
			case <-c.woken:
			}
			if backoff := time.Duration(c.backoff.Swap(0)); backoff > 0 {
				select {
				case <-c.stopped:
					return
				case <-time.After(backoff):
				}
			}
			c.review(db)
		}
	})
}

func (c *scheduler) wake() {
	tick.Signal(c.woken)
}

// review starts the compaction that Pebble is waiting for, unless that is postponed.
func (c *scheduler) review(db *pebble.DB) {
	if c.compacting.Load() || c.store.Err() != nil {
		return
	}
	if waiting, _ := db.GetWaitingCompaction(); !waiting {
		c.stallAt.Store(stallOverlap)
		return
	}
	// Pebble does not say which level it has chosen. Below its threshold, it is not that of the new tables.
	b := c.measure(db)
	switch {
	case b.overlap < c.overlap:
		c.stallAt.Store(stallOverlap)
	case c.shrinking.Load() == 0 && !b.isDue(&c.store.folder.config):
		c.stallAt.Store(max(stallOverlap, b.overlap+stallMargin))
		c.store.wakeWriter()
		return
	}
	c.movesValues.Store(b.garbage > b.blobs/2)
	c.compacting.Store(true)
	if !db.Schedule(c) {
		c.compacting.Store(false)
	}
}

func (c *scheduler) measure(db *pebble.DB) backlog {
	m := db.Metrics()
	b := backlog{
		overlap: m.Levels[0].Sublevels, bytes: m.Levels[0].TablesSize, probes: c.probes.Load(),
		entries:  c.inTables.entries.Load(),
		obsolete: c.inTables.obsolete.Load() + int64(m.Table.Garbage.RangeDeletionsBytesEstimate),
	}
	for level := range m.Levels {
		b.all += m.Levels[level].TablesSize
		if b.firstLevel == 0 {
			b.firstLevel = b.all - b.bytes
		}
	}
	b.blobs, b.garbage = int64(m.BlobFiles.LiveSize), int64(m.BlobFiles.ValueSize-m.BlobFiles.ReferencedValueSize)
	if c.movesValues.Load() {
		c.pinned = b.garbage
	}
	b.pinned = c.pinned
	return b
}

// noteBatch is called before a batch is applied.
func (c *scheduler) noteBatch(entries, obsolete int64) { c.inMemory.add(entries, obsolete) }

func (c *scheduler) noteFlushBegin(pebble.FlushInfo) { c.inFlush.add(c.inMemory.take()) }

func (c *scheduler) noteFlushEnd(info pebble.FlushInfo) {
	if info.Err == nil {
		c.noteTable(c.inFlush.take())
	}
}

// noteTable is called after a new table has become part of the store.
func (c *scheduler) noteTable(entries, obsolete int64) {
	c.inTables.add(entries, obsolete)
	c.wake()
}

// noteSeek is called for each seek, with what it costs in each table.
func (c *scheduler) noteSeek(probes int64) {
	if c.probes.Add(probes)%reviewProbes < probes {
		c.wake()
	}
}

// noteCompaction is called when a compaction begins.
func (c *scheduler) noteCompaction(info pebble.CompactionInfo) {
	if len(info.Input) > 0 && info.Input[0].Level == 0 {
		c.inTables.take()
		c.probes.Store(0)
	}
}

// noteRefusal is called when a compaction has failed for lack of space.
func (c *scheduler) noteRefusal(took time.Duration) {
	c.backoff.Store(int64(min(backoffFactor*took, maxBackoff)))
}

// Register does not start the goroutine, because Pebble does not call Unregister if it then fails to open.
func (*scheduler) Register(int, pebble.DBForCompaction) {}

func (c *scheduler) Unregister() {
	close(c.stopped)
	c.running.Wait()
}

func (c *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	c.wake()
	return false, nil
}

// UpdateGetAllowedWithoutPermission is called after a flush.
func (c *scheduler) UpdateGetAllowedWithoutPermission() { c.wake() }

func (c *scheduler) Done() {
	c.compacting.Store(false)
	c.wake()
}

func (*scheduler) Started()                                          {}
func (*scheduler) MeasureCPU(pebble.CompactionGoroutineKind)         {}
func (*scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}
